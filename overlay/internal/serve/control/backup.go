package control

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"runtime/debug"
	"slices"
	"time"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/backupfmt"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/member/backup"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// homeFiles are the files of a home that go into a backup, as far as there are any. Whether they are
// enough is checked when a peer starts in a home that was restored.
var homeFiles = []string{
	bootstrap.RingFile, bootstrap.RingKeyFile, bootstrap.IdentityFile, bootstrap.PassFile, bootstrap.DecreesFile,
	bootstrap.SpentFile, bootstrap.GuestsFile, bootstrap.PeersFile, bootstrap.ConfigFile,
}

// BackedUp reports whether a backup may still need the plain keys to which an ordered namespace has referred. A guest asks a member.
// One of an older release knows of no backup.
func (s *Server) BackedUp(ctx context.Context, ns string) (held bool, err error) {
	payload, err := wire.AppendControl(nil, wire.ControlName{ID: ns}, nil)
	if err != nil {
		return false, err
	}
	answer, err := s.Conn().Call(ctx, rpc.Header{Method: wire.MethodCtlBackedUp}, payload)
	if e := (*rpc.Error)(nil); errors.As(err, &e) && e.Code == rpc.CodeUnknownMethod {
		return false, nil
	}
	if err == nil {
		_, err = wire.ParseControl(answer, &held)
	}
	return held, err
}

// backup begins a backup. It answers with what comes first in the file: the home's files, facts about
// the ring, and the shards to ask for.
func (d *Handlers) backup(ctx context.Context) (doc wire.ControlBackup, err error) {
	s := d.server
	about, err := s.mesh.Ring.Marshal()
	if err != nil {
		return doc, err
	}
	doc.Files, doc.Runs = map[string][]byte{bootstrap.RingFile: about}, true
	for _, name := range homeFiles {
		if s.mesh.Home == nil {
			break
		}
		switch b, err := os.ReadFile(s.mesh.Home.Path(name)); {
		case err == nil:
			doc.Files[name] = b
		case !errors.Is(err, fs.ErrNotExist):
			return doc, fmt.Errorf("backup: %w", err)
		}
	}
	if s.access.IsClosed() && !s.access.HasRingKey() {
		delete(doc.Files, bootstrap.RingKeyFile) // a rotation elsewhere has replaced it
	}
	info := client.BackupInfo{
		Ring: s.mesh.Ring.Name, RingID: s.mesh.Ring.ID.String(), Open: s.mesh.Ring.Open, Shards: s.mesh.Ring.Shards, Replicas: s.mesh.Ring.Replicas,
		Peer: s.mesh.ID(), PeerName: s.mesh.Name(), Addrs: s.mesh.Addrs(), Time: time.Now().UTC().Truncate(time.Millisecond),
	}
	_, info.RingKey = doc.Files[bootstrap.RingKeyFile]
	if build, ok := debug.ReadBuildInfo(); ok {
		info.Version = build.Main.Version
	}
	if doc.Info, err = json.Marshal(info); err != nil {
		return doc, err
	}
	shards, err := s.backups.ShardsOfBanks(ctx, 0, store.MaxN)
	if err != nil {
		return doc, fmt.Errorf("backup: %w", err)
	}
	for _, id := range shards {
		doc.Shards = append(doc.Shards, int(id))
	}
	doc.Groups = s.backups.Groups(shards)
	if doc.Ordered, doc.Logs, err = s.backups.Ordered(ctx); err != nil {
		return doc, fmt.Errorf("backup: %w", err)
	}
	return doc, nil
}

// gathered stands in place of a voter's ID if a page was put together from several voters.
const gathered = "*"

// backupPage answers with the next records of a shard. They come from the voter that had the page
// before, so that pages fit together, or else from the nearest one.
func (d *Handlers) backupPage(ctx context.Context, in wire.ControlBackupPage, _ []byte) (any, []byte, error) {
	s, id := d.server, store.ShardID(in.Shard)
	for _, shard := range append([]int{in.Shard}, in.Shards...) {
		if shard < 0 || shard >= store.MaxShards || !s.replica.Shards.Valid(store.ShardID(shard)) {
			return nil, nil, mesh.Usage("backup: there is no shard %d", shard)
		}
	}
	if len(in.Shards) > 0 {
		doc, body := s.backupPages(ctx, in)
		return doc, body, nil
	}
	var r wire.ExportReply
	var err error
	from := in.Part.From
	if len(in.Key) > 0 {
		r, err = s.backups.GatherKey(ctx, id, string(in.Key))
	} else {
		r, from, err = s.backupFrom(ctx, id, in)
		err = s.kv.BlameBank(err, id, "", "a backup cannot leave a namespace out")
	}
	if err != nil {
		return nil, nil, err
	}
	part := wire.ControlBackupPart{After: []byte(r.After), From: from, Whole: r.Config.Epoch, More: r.More}
	if len(in.Part.After) == 0 {
		part.Config = r.Config.AppendTo(nil)
	}
	return part, appendBlock(nil, id, r.Records), nil
}

// appendBlock appends the block of a backup file that has some records of a shard, or nothing if there are none.
func appendBlock(b []byte, id store.ShardID, records []byte) []byte {
	if len(records) == 0 {
		return b
	}
	return append(backupfmt.AppendShardNumber(slices.Grow(b, len(records)+2), uint16(id)), records...)
}

// backupPages answers with the first pages of several shards.
func (s *Server) backupPages(ctx context.Context, in wire.ControlBackupPage) (doc wire.ControlBackupPages, body []byte) {
	q := wire.ExportsRequest{Prefix: string(in.Prefix)}
	for _, shard := range in.Shards[:min(len(in.Shards), wire.MaxExports)] {
		q.Shards = append(q.Shards, store.ShardID(shard))
	}
	pages, from := s.backups.FirstPages(ctx, q)
	for i, r := range pages {
		var part wire.ControlBackupPart
		before := len(body)
		if r.Config.Epoch != 0 {
			part.Config, body = r.Config.AppendTo(nil), appendBlock(body, q.Shards[i], r.Records)
		}
		if r.Config.Epoch != 0 && r.More {
			part.After, part.From, part.Whole, part.More = []byte(r.After), []byte(from), r.Config.Epoch, true
		}
		doc.Parts, doc.Sizes = append(doc.Parts, part), append(doc.Sizes, len(body)-before)
	}
	return doc, body
}

// backupFrom reads a page of a shard. It asks one voter after the other, and first the one that the
// client names. Where none can serve the whole page, it merges what several have (GatherPage).
func (s *Server) backupFrom(ctx context.Context, id store.ShardID, in wire.ControlBackupPage) (r wire.ExportReply, from []byte, err error) {
	prefix, after := string(in.Prefix), string(in.Part.After)
	if string(in.Part.From) != gathered {
		for range backup.GatherTries {
			c, err := s.kv.ConfigOf(ctx, id)
			if err != nil {
				return r, nil, err
			}
			// The voter that had the page before comes first, and then the nearest.
			voters := slices.Clone(c.Voters)
			slices.SortStableFunc(voters, func(a, b store.Voter) int {
				if had := chord.PeerID(in.Part.From); had != "" && (a.Peer == had) != (b.Peer == had) {
					if a.Peer == had {
						return -1
					}
					return 1
				}
				return s.mesh.RankByRTT(a) - s.mesh.RankByRTT(b)
			})
			// This is the newest configuration that a voter has sent with its refusal.
			newer := store.Config{}
			for _, v := range voters {
				q := wire.ExportRequest{Prefix: prefix, After: after}
				if string(v.Peer) == string(in.Part.From) {
					q.Whole = in.Part.Whole
				}
				r, err := s.backups.AskExport(ctx, v, id, replica.CallOptions{Config: c, Push: true}, q)
				if err == nil && r.Status == store.StatusOK {
					return r, []byte(v.Peer), nil
				}
				if r.Config.Epoch > newer.Epoch {
					newer = r.Config
				}
				if ctx.Err() != nil {
					return r, nil, ctx.Err()
				}
			}
			// Voters refuse if the shard's configuration has changed. With a newer one it is worth
			// another try.
			if newer.Epoch <= c.Epoch {
				break
			}
			s.kv.LearnConfig(id, c, newer)
		}
	}
	r, err = s.backups.GatherPage(ctx, id, prefix, after)
	return r, []byte(gathered), err
}

// backupChunk answers with a chunk of a large value.
func (d *Handlers) backupChunk(ctx context.Context, in wire.ControlBackupChunk, _ []byte) (any, []byte, error) {
	return d.getChunk(ctx, wire.ControlChunk{Key: string(in.Key), Hash: in.Hash, Size: in.Size}, nil)
}

// backupOrdered answers with the next page of an ordered namespace.
func (d *Handlers) backupOrdered(ctx context.Context, in wire.ControlBackupOrdered, _ []byte) (any, []byte, error) {
	next, block, err := d.server.backups.OrderedPage(ctx, in)
	return next, block, err
}

package blob

import (
	"context"
	"errors"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"github.com/chorus-net/chorus/internal/chunk"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/kv"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
)

// chunkPage is how many chunks a shard lists at a time. It is small because a replica of an earlier release
// reads the chunks that it lists.
const chunkPage = 16

// collect goes through the shards until the context ends, about once in ChunkTimes.Sweep.
func (bl *Blobs) collect(ctx context.Context) {
	for mesh.Sleep(ctx, bl.ChunkTimes.Sweep/2+rand.N(bl.ChunkTimes.Sweep)) {
		for id := range bl.replica.Shards.All() {
			if err := bl.CollectShard(ctx, id); err != nil {
				bl.mesh.Log.Debug("collect chunks", "shard", id, "err", err)
			}
		}
	}
}

// CollectShard drops the chunks that no value needs, of the keys whose notes are in this shard. It
// does nothing unless this peer leads the shard.
func (bl *Blobs) CollectShard(ctx context.Context, id store.ShardID) error {
	for after := ""; bl.Leads(id) && ctx.Err() == nil; {
		page, more, _, err := bl.replica.Server.Page(id, disk.Query{Prefix: replica.LargeNamespace + "/", After: after})
		if err != nil {
			return err
		}
		for _, e := range page {
			if e.Deleted {
				continue
			}
			// A value that fails now gets its next try in the next sweep.
			if err := bl.collectValue(ctx, id, e); err != nil {
				bl.mesh.Log.Debug("collect chunks", "key", e.Key, "err", err)
			}
		}
		if !more {
			return nil
		}
		after = page[len(page)-1].Key
	}
	return ctx.Err()
}

// Leads reports whether this peer is the first live voter of a shard that is not being moved. Only
// that peer collects.
func (bl *Blobs) Leads(id store.ShardID) bool {
	c := bl.replica.Shards.Config(id)
	if !c.Stable() {
		return false
	}
	for _, v := range c.Voters {
		if v == bl.mesh.Self {
			return true
		}
		if bl.mesh.Present(v) && !bl.mesh.View().Suspect(v.Peer) {
			return false
		}
	}
	return false
}

// collectValue drops the chunks of one key that its manifest does not name. note is the record
// "_large/KEY".
//
// The value of the note saves work. It is the version of KEY for which nothing was left to drop, and
// while KEY still has that version, there is nothing to do. If KEY is gone, it says since when.
func (bl *Blobs) collectValue(ctx context.Context, id store.ShardID, note store.Entry) error {
	_, key := store.SplitKey(note.Key)
	// The note may have changed since it was listed. Then a later sweep looks at the new one.
	noted, found, err := bl.replica.Disk.Get(id, replica.LargeNamespace, key)
	if err != nil || !found || noted.Version != note.Version {
		return err
	}
	now, bank := time.Now(), id.Bank(bl.mesh.Ring.Shards) // a value, its chunks and its note are in shards of one bank
	ns, name := store.SplitKey(key)
	rec, err := bl.kv.LookUp(ctx, ns, name, store.LevelQuorum)
	if err != nil && !errors.Is(err, client.ErrNotFound) {
		return err
	}
	if err == nil {
		if v, err := store.ParseVersion(rec.Version); err != nil || now.Sub(v.Time()) < bl.ChunkTimes.Sweep {
			return err // a reader may still need the chunks of the previous value
		}
	} else {
		// A reader may still need the chunks of the deleted value. There may be no record that tells when KEY was
		// deleted, so the note says when the collector first missed it.
		since, ok := goneSince(noted.Value)
		if !ok || since.After(now.Add(store.DefaultSkew)) {
			noted.Value = appendGone(nil, now)
			return bl.replaceExactly(ctx, bank, noted)
		}
		if now.Sub(since) < bl.ChunkTimes.Sweep {
			return nil
		}
	}
	needed := make(map[string]bool) // the chunks that the manifest names
	if rec.Large {
		if string(noted.Value) == rec.Version {
			return nil // nothing has changed since the last chunk was dropped
		}
		m, err := chunk.ParseManifest(rec.Value)
		if err != nil {
			return err
		}
		for _, h := range m.Hashes {
			needed[store.JoinKey(replica.ChunkNamespace, ChunkName(key, h))] = true
		}
	}
	// If one voter missed the tombstone of a chunk, the chunk comes back once the others have dropped the
	// tombstone. So the note stays until all voters have listed no such chunk. Most of the time a quorum lists
	// some, and the others need not be asked.
	for _, level := range []store.Level{store.LevelQuorum, store.LevelAll} {
		met, err := bl.collectChunks(ctx, bl.kv.NewKeyIterator(replica.ChunkNamespace+"/"+chunkScope(key), "", chunkPage).InBank(bank).AtLevel(level), needed, now.Add(-bl.ChunkTimes.Keep))
		if err != nil || met > 0 {
			return err
		}
	}
	switch {
	case now.Sub(noted.Version.Time()) < bl.ChunkTimes.Keep:
		return nil // the upload that wrote this note may still store chunks
	case rec.Large:
		noted.Value = []byte(rec.Version)
	default:
		noted.Tombstone, noted.Value = true, nil
	}
	return bl.replaceExactly(ctx, bank, noted)
}

// goneMark begins the value of a note whose key is gone. The time follows, in Unix milliseconds. No version
// begins like that.
const goneMark = "gone "

// appendGone appends the value of a note whose key is gone since a time.
func appendGone(b []byte, since time.Time) []byte {
	return strconv.AppendInt(append(b, goneMark...), since.UnixMilli(), 10)
}

// goneSince reads the value of a note. ok is false if it does not say that the key is gone.
func goneSince(note []byte) (since time.Time, ok bool) {
	ms, ok := strings.CutPrefix(string(note), goneMark)
	if !ok {
		return time.Time{}, false
	}
	at, err := strconv.ParseInt(ms, 10, 64)
	return time.UnixMilli(at), err == nil
}

// collectChunks drops those of a key's chunks that are not in needed and were stored before a time. It
// returns how many chunks it met that are not in needed, dropped or not.
func (bl *Blobs) collectChunks(ctx context.Context, keys *kv.KeyIterator, needed map[string]bool, before time.Time) (met int, err error) {
	for {
		e, ok, err := keys.Next(ctx)
		switch {
		case err != nil || !ok:
			return met, err
		case needed[e.Key]:
			continue
		}
		met++
		if e.Version.Time().After(before) {
			continue
		}
		ns, name := store.SplitKey(e.Key)
		err = bl.replaceExactly(ctx, keys.Bank, store.Record{
			Namespace: ns, Key: name, Position: store.Route(ns, name), Version: e.Version, Tombstone: true,
		})
		if err != nil {
			return met, err
		}
	}
}

// replaceExactly writes a record in place of one version of its key, rec.Version, in a bank. The new
// record has the version right after that one. So whatever else was, or is, written later wins over
// it.
func (bl *Blobs) replaceExactly(ctx context.Context, bank int, rec store.Record) error {
	ctx, cancel := context.WithTimeout(ctx, mesh.OpTimeout)
	defer cancel()
	old := rec.Version
	if err := bl.kv.Stamp(ctx, &rec); err != nil { // gives the record a dot, by which replicas tell writes apart
		return err
	}
	rec.Version = replica.JustAfter(old)
	shard := store.Shard(rec.Position, bl.mesh.Ring.Shards).In(bank, bl.mesh.Ring.Shards)
	p, err := bl.kv.LocateIn(ctx, "replace", strings.ToValidUTF8(rec.Key, ""), shard)
	if err != nil {
		return err
	}
	p.Once = true // the next collection tries again
	if _, err = bl.kv.WriteAt(ctx, p, rec.AppendTo(nil), rec.Version); errors.Is(err, kv.ErrOvertaken) {
		return nil
	}
	return err
}

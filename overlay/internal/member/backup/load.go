package backup

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"strings"

	"github.com/chorus-net/chorus/internal/backupfmt"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/blob"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/overlay/internal/work/durable"
	"github.com/chorus-net/chorus/overlay/internal/work/job"
	"github.com/chorus-net/chorus/store"
)

// load passes the records of the backup for the new home to yield, and notes the configurations of the
// shards. Each call passes the same records.
func (h *homeRestore) load(ctx context.Context, r io.ReadSeeker, sum client.BackupSummary, yield func(store.ShardID, []byte) error) error {
	h.done, h.seats = client.Restored{}, make(map[store.ShardID]store.Config)
	h.ordered = make(map[string]backupfmt.Ordered)
	h.passes++
	return h.eachBlock(ctx, r, func(kind backupfmt.Kind, content []byte, offset int64) error {
		defer h.progress(h.passes-1, offset, sum)
		switch kind {
		case backupfmt.KindShard, backupfmt.KindLog:
			return h.seat(content)
		case backupfmt.KindOrderedDone:
			return h.noteOrdered(content)
		case backupfmt.KindRecords:
			return h.records(content, yield)
		case backupfmt.KindChunk:
			return h.chunk(content, yield)
		default:
			return nil
		}
	})
}

// progress tells how far the restore is. It has passes behind it, and so many bytes of the next one.
func (h *homeRestore) progress(passes int, offset int64, sum client.BackupSummary) {
	if h.spec.Progress != nil {
		part := float64(offset) / float64(max(sum.FileBytes, 1))
		h.spec.Progress(client.BackupProgress{Part: (float64(passes) + part) / maxPasses, Keys: h.done.Keys, Bytes: offset})
	}
}

// maxPasses is how often disk.Load calls for the records at most.
const maxPasses = 2

// seat notes the configuration that a shard had in the backup.
func (h *homeRestore) seat(content []byte) error {
	shard, rest, err := backupfmt.ShardNumber(content)
	if err != nil {
		return err
	}
	id := store.ShardID(shard)
	was, err := store.DecodeConfig(rest)
	if err == nil {
		err = store.CheckBank(id.Bank(h.ring.Shards), h.ring.Shards)
	}
	if err != nil {
		return fmt.Errorf("shard %d: %w", id, err)
	}
	h.seats[id] = was
	return nil
}

// sit makes this peer the only voter of all shards. Each shard continues in an epoch above any that the
// lost peers can have reached, see store.Config.Restore.
func (h *homeRestore) sit(ctx context.Context) error {
	first := 0 // shards of bank 0; a backup has all of them
	for id, was := range h.seats {
		c, ok := was.Restore(h.self)
		if !ok {
			return fmt.Errorf("shard %d was forced too often to go on", id)
		}
		if id.Bank(h.ring.Shards) == 0 {
			first++
		}
		// Clean keeps the peer from dropping what the old horizon covers: the backup has no deleted keys.
		state := store.State{Config: c, Clean: c.Epoch}
		if err := h.disk.SaveState(ctx, id, state.AppendTo(nil)); err != nil {
			return mesh.DiskError(err)
		}
	}
	if first != h.ring.Shards {
		return fmt.Errorf("%w: it has %d of %d shards", backupfmt.ErrDamaged, first, h.ring.Shards)
	}
	return nil
}

// records passes those records of a block to yield that belong into the home.
func (h *homeRestore) records(content []byte, yield func(store.ShardID, []byte) error) error {
	shard, items, err := backupfmt.ShardNumber(content)
	if err != nil {
		return err
	}
	for raw, err := range backupfmt.Items(items) {
		var v store.View
		if err == nil {
			v, err = store.OpenRecord(raw)
		}
		if err != nil {
			return err
		}
		if !h.wanted(string(v.Namespace()), string(v.Key())) {
			continue
		}
		// Registers whose keys begin with "_" belong to the system, and are not counted.
		if r, err := store.RegisterOf(v); err == nil && !r.State.Gone() && v.Key()[0] != '_' {
			h.done.Registers++
		}
		if err := yield(store.ShardID(shard), raw); err != nil {
			return err
		}
	}
	return nil
}

// wanted reports whether a record belongs into the home, and counts it.
func (h *homeRestore) wanted(ns, key string) bool {
	prefix := h.spec.Prefix
	switch {
	case ns == store.RegisterNamespace && strings.HasPrefix(key, durable.Namespace+"/"), ns == durable.Namespace, ns == job.CodeSpace:
		if prefix != "" || h.spec.NewRing != "" { // a job must not go on in two rings
			return false
		}
		if ns == store.RegisterNamespace {
			h.done.Jobs++
		}
		return true
	case ns == store.RegisterNamespace && !strings.HasPrefix(key, "_"):
		return strings.HasPrefix(key, prefix)
	case ns == replica.LargeNamespace:
		return h.plain(key)
	case strings.HasPrefix(ns, "_"):
		return true // settings, and the list of where the keys of namespaces are
	case !h.plain(store.JoinKey(ns, key)):
		return false
	case store.IsOwned(ns) && h.spec.NewRing != "": // signed for the old ring
		h.done.Refused++
		return false
	}
	h.done.Keys++
	return true
}

// plain reports whether a plain key is to be restored.
func (h *homeRestore) plain(key string) bool {
	if h.chosen == nil {
		return strings.HasPrefix(key, h.spec.Prefix)
	}
	return h.chosen.Plain(key)
}

// chunk passes the record of a chunk of a large value to yield.
func (h *homeRestore) chunk(content []byte, yield func(store.ShardID, []byte) error) error {
	c, err := backupfmt.ParseChunk(content)
	if err != nil {
		return err
	}
	key := string(c.Key)
	if ns, _ := store.SplitKey(key); !h.plain(key) || store.IsOwned(ns) && h.spec.NewRing != "" {
		return nil
	}
	version, err := store.ParseVersion(string(c.Version))
	if err != nil {
		return err
	}
	name := blob.ChunkName(key, sha256.Sum256(c.Data))
	rec := store.Record{
		Namespace: replica.ChunkNamespace, Key: name, Position: store.Route(replica.ChunkNamespace, name), Value: c.Data,
		Version: version, Dot: store.Dot{Actor: version.Writer, Counter: version.Clock},
	}
	if err := rec.Check(); err != nil {
		return err
	}
	bank := store.ShardID(c.Shard).Bank(h.ring.Shards)
	return yield(store.Shard(rec.Position, h.ring.Shards).In(bank, h.ring.Shards), rec.AppendTo(nil))
}

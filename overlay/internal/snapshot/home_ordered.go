package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/chorus-net/chorus/internal/backup"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/overlay/internal/ordered"
	"github.com/chorus-net/chorus/store"
)

// noteOrdered keeps the shard and the revision of an ordered namespace. content is the block by which the namespace ends
// in the backup. A namespace that was begun again, at a later revision, has its end after the last attempt.
func (h *homeRestore) noteOrdered(content []byte) error {
	o, err := backup.ParseOrdered(content)
	if err == nil {
		h.ordered[string(o.Namespace)] = backup.Ordered{Shard: o.Shard, Revision: o.Revision}
	}
	return err
}

// fillLogs makes the states of the shards that have ordered namespaces. It reads the backup once more.
func (h *homeRestore) fillLogs(ctx context.Context, r io.ReadSeeker, sum client.BackupSummary) error {
	if len(h.ordered) == 0 {
		return nil
	}
	homes, err := h.openLogs()
	if err != nil {
		return err
	}
	b, err := h.again(r)
	if err != nil {
		return err
	}
	for {
		kind, content, err := b.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err == nil {
			err = ctx.Err()
		}
		if err == nil && (kind == backup.KindOrdered || kind == backup.KindGuards) {
			err = h.fillLog(ctx, homes, kind, content)
		}
		if err != nil {
			return err
		}
		h.progress(maxPasses-1, b.Offset(), sum)
	}
	for _, id := range slices.Sorted(maps.Keys(homes)) {
		if err := homes[id].Close(ctx); err != nil {
			return mesh.DiskError(err)
		}
	}
	return nil
}

// openLogs begins the state of each shard that had ordered namespaces. Revisions go on above those that it had, also where
// the keys are not restored.
func (h *homeRestore) openLogs() (map[store.ShardID]*ordered.Home, error) {
	highest := make(map[store.ShardID]int64)
	for ns, o := range h.ordered {
		id := store.ShardID(o.Shard)
		if _, has := h.seats[id]; !has || !id.HasLog(h.ring.Shards) {
			return nil, fmt.Errorf("%w: ordered namespace %q is in shard %d, which has no log", backup.ErrDamaged, ns, id)
		}
		highest[id] = max(highest[id], o.Revision)
	}
	homes := make(map[store.ShardID]*ordered.Home)
	for id, revision := range highest {
		c, _ := h.seats[id].Restore(h.self) // as sit has it
		var err error
		if homes[id], err = ordered.NewHome(h.disk, id, c, revision); err != nil {
			return nil, mesh.DiskError(err)
		}
	}
	return homes, nil
}

// fillLog restores a block of an ordered namespace, unless it is of another revision than the namespace's end.
func (h *homeRestore) fillLog(ctx context.Context, homes map[store.ShardID]*ordered.Home, kind backup.Kind, content []byte) error {
	o, entries, err := orderedEntries(content, h.spec.Prefix)
	if err != nil {
		return err
	}
	ns := string(o.Namespace)
	whole, has := h.ordered[ns]
	if !has || whole.Revision != o.Revision || whole.Shard != o.Shard {
		return nil
	}
	home := homes[store.ShardID(o.Shard)]
	if kind == backup.KindGuards {
		return home.Guard(ns, entries)
	}
	h.done.Keys += int64(len(entries))
	return mesh.DiskError(home.Put(ctx, ns, entries))
}

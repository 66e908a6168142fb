package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/chorus-net/chorus/internal/backupfmt"
	"github.com/chorus-net/chorus/internal/backupfmt/contents"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/ordered"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// choose finds out which keys belong to the tables, trees and streams that are to be restored.
func (h *homeRestore) choose(ctx context.Context, r io.ReadSeeker, sum client.BackupSummary) error {
	if sum.Ordered.Namespaces == 0 && len(sum.Flaws) == 0 {
		return nil
	}
	var has contents.Contents
	err := h.eachBlock(ctx, r, func(kind backupfmt.Kind, content []byte, _ int64) error { return has.Add(kind, content) })
	has.Check() // the summary has the flaws
	h.chosen = has.Select(h.spec.Prefix)
	return err
}

// eachBlock reads the backup from its beginning. fn also gets how many bytes of it were read.
func (h *homeRestore) eachBlock(ctx context.Context, r io.ReadSeeker, fn func(kind backupfmt.Kind, content []byte, offset int64) error) error {
	b, err := h.again(r)
	for err == nil {
		var kind backupfmt.Kind
		var content []byte
		if kind, content, err = b.Next(); errors.Is(err, io.EOF) {
			return ctx.Err()
		}
		if err = cmp.Or(err, ctx.Err()); err == nil {
			err = fn(kind, content, b.Offset())
		}
	}
	return err
}

// noteOrdered keeps the shard and the revision of an ordered namespace. content is the block by which the namespace ends
// in the backup. A namespace that was begun again, at a later revision, has its end after the last attempt.
func (h *homeRestore) noteOrdered(content []byte) error {
	o, err := backupfmt.ParseOrdered(content)
	if err == nil {
		h.ordered[string(o.Namespace)] = backupfmt.Ordered{Shard: o.Shard, Revision: o.Revision}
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
	err = h.eachBlock(ctx, r, func(kind backupfmt.Kind, content []byte, offset int64) error {
		h.progress(maxPasses-1, offset, sum)
		if kind != backupfmt.KindOrdered && kind != backupfmt.KindKeys && kind != backupfmt.KindGuards {
			return nil
		}
		ns, keys, err := h.chosen.Keys(kind, content)
		switch {
		case len(keys) == 0:
			return err
		case kind == backupfmt.KindGuards:
			return homes[store.ShardID(h.ordered[ns.Name].Shard)].Guard(ns.Name, keys)
		}
		return h.put(ctx, homes, ns.Name, keys)
	})
	if err != nil {
		return err
	}
	for _, s := range h.chosen.Streams() {
		if err := h.put(ctx, homes, contents.StreamsNamespace, s.Keys); err != nil {
			return err
		}
		h.done.Streams++
	}
	for _, ns := range h.chosen.Namespaces() {
		if ns.Table != nil {
			h.done.Tables++
		}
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
			return nil, fmt.Errorf("%w: ordered namespace %q is in shard %d, which has no log", backupfmt.ErrDamaged, ns, id)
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

// put restores keys of an ordered namespace.
func (h *homeRestore) put(ctx context.Context, homes map[store.ShardID]*ordered.Home, ns string, keys []backupfmt.Key) error {
	done, err := homes[store.ShardID(h.ordered[ns].Shard)].Put(ctx, ns, keys)
	h.done.Add(done)
	return mesh.DiskError(err)
}

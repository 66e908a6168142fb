package table

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chorus-net/chorus/internal/tablefmt"
	"github.com/chorus-net/chorus/overlay/client"
)

const (
	// An appender compacts its table each time the head's weight has grown by compactWeight. A batch weighs 1, plus 1 for each
	// compactBytes of its size.
	compactWeight = 64
	compactBytes  = 8 << 10
	// An active appender compacts at least once in compactEvery, to delete expired events, and at most once in compactPause.
	compactEvery = time.Minute
	compactPause = time.Second
	// compactTimeout bounds one compaction.
	compactTimeout = 20 * time.Second
	// batchPage bounds the batches that one transaction replaces or deletes.
	batchPage = 100
	// minMerge is the least number of small batches worth merging.
	minMerge = 16
	// fullBatch bounds the bytes of a merged batch, and maxMergedLines those of its uncompressed lines.
	fullBatch      = 384 << 10
	maxMergedLines = 4 << 20
	// youngBatch is the age below which a batch is not merged. Its appender may have missed the reply, and still look for it.
	youngBatch = 10 * time.Second
)

// compact starts a compaction in the background if one is due. weight is that of the append just committed.
func (a *appender) compact(weight int64) {
	much := a.head.Weight/compactWeight != (a.head.Weight-weight)/compactWeight
	if since := time.Since(a.compacted); since < compactPause || !much && since < compactEvery || a.compacting.Swap(true) {
		return
	}
	a.compacted = time.Now()
	a.ts.mesh.Loop(func(ctx context.Context) {
		defer a.compacting.Store(false)
		_ = a.ts.compact(ctx, a.table) // it is counted and logged
	})
}

// compact applies a table's retention, then merges and moves the remaining batches. After an error the next pass resumes.
func (ts *Tables) compact(ctx context.Context, table string) error {
	bounded, cancel := context.WithTimeout(ctx, compactTimeout)
	defer cancel()
	err := ts.trimTable(bounded, table)
	if err == nil {
		err = ts.mergeTable(bounded, table)
	}
	ts.noteCompaction(table, err)
	return err
}

// changeKept writes kept and runs steps, if NAME/kept is still at version. It reports false if it lost a race, or if the table
// was dropped: a key written then would block the table's name.
func (ts *Tables) changeKept(ctx context.Context, table, version string, kept tablefmt.Kept, steps ...client.Step) (bool, error) {
	r, err := ts.keys.Txn(ctx, client.Txn{
		If:   []client.Condition{{Key: table + tablefmt.HeadKey, Exists: true}, atVersion(table+tablefmt.KeptKey, version)},
		Then: append(steps, putKept(table, kept)),
	})
	return r.Succeeded, err
}

// batches returns up to batchPage batches, starting at a position.
func (ts *Tables) batches(ctx context.Context, table string, from int64) ([]tablefmt.Batch, error) {
	keys, err := ts.keys.List(ctx, table+tablefmt.EventsKey, tablefmt.BatchesFrom(table, from), batchPage)
	list := make([]tablefmt.Batch, len(keys))
	for i, key := range keys {
		if err == nil {
			list[i], err = parseBatchKey(table, key)
		}
	}
	return list, err
}

// appendedBefore returns how many leading batches of a page were appended before limit, in Unix seconds. A batch dated in the
// future, by a wrong clock, counts as no younger than the next batch with a plausible date.
func (ts *Tables) appendedBefore(ctx context.Context, table string, page []tablefmt.Batch, limit int64) (n int, err error) {
	now, seen := time.Now().Unix(), 0
	for list := page; len(list) > 0 && n < len(page) && err == nil; list, err = ts.batches(ctx, table, list[len(list)-1].Next()) {
		for _, b := range list {
			seen++
			switch {
			case b.At > now:
			case b.At >= limit:
				return n, nil
			default:
				n = min(seen, len(page))
			}
		}
	}
	return n, err
}

// trimTable applies a table's retention. It first advances Kept.First, so that readers stop looking for the events, and then
// deletes them. After a crash in between, the next call finishes the deletion.
//
// Moved batches stay while a backup runs, since the backup may have seen the table when it still kept them.
func (ts *Tables) trimTable(ctx context.Context, table string) error {
	for held := false; ; {
		kept, version, err := ts.tableKept(ctx, table)
		if err != nil {
			return err
		}
		head, _, err := ts.tableHead(ctx, table)
		if err != nil {
			return err
		}
		from := int64(0)
		if held {
			from = kept.First
		}
		list, err := ts.batches(ctx, table, from)
		if err != nil {
			return err
		}
		dead := 0
		for dead < len(list) && list[dead].Next() <= kept.First {
			dead++
		}
		if dead > 0 {
			if list[0].First() < kept.Moved {
				held, err = ts.BackedUp(ctx, table)
			}
			if err == nil && !held {
				err = ts.deleteBatches(ctx, table, list[:dead], version, kept.Moved)
			}
			if err != nil {
				return err
			}
			continue
		}
		tooOld := 0
		if kept.Age > 0 {
			if tooOld, err = ts.appendedBefore(ctx, table, list, time.Now().Unix()-kept.Age); err != nil {
				return err
			}
		}
		old := kept
		kept.Moved = max(kept.Moved, kept.First) // nothing is left before the first event, see deleteBatches
		for i, b := range list {
			if large := kept.Size > 0 && head.Bytes-kept.Gone > kept.Size; !large && i >= tooOld {
				break
			}
			kept.First, kept.Gone = b.Next(), kept.Gone+b.Size
		}
		if kept.First == old.First {
			return nil
		}
		kept.Full = max(kept.Full, kept.First)
		if _, err := ts.changeKept(ctx, table, version, kept); err != nil {
			return err
		}
	}
}

// deleteBatches deletes expired batches. It deletes the moved copy first, since only the key in the log leads to it. moved is
// Kept.Moved. The batch that begins there may have a copy too, from a mover that crashed. Nothing is deleted unless NAME/kept
// is still at version, since the table may have been dropped and created again.
func (ts *Tables) deleteBatches(ctx context.Context, table string, list []tablefmt.Batch, version string, moved int64) error {
	t := client.Txn{If: []client.Condition{atVersion(table+tablefmt.KeptKey, version)}}
	var copies []string
	for _, b := range list {
		if b.First() <= moved {
			copies = append(copies, b.Moved(table))
		}
		t.Then = append(t.Then, client.Step{Do: "delete", Key: b.Key})
	}
	if len(copies) > 0 {
		// A table that is created again uses the same names for its copies, but has none until it is youngBatch old. So deletes
		// within that time of the check hit only the old table.
		ctx, cancel := context.WithTimeout(ctx, youngBatch)
		defer cancel()
		r, err := ts.keys.Txn(ctx, client.Txn{If: t.If, Then: []client.Step{{Do: "get", Key: table + tablefmt.KeptKey}}})
		if err != nil || !r.Succeeded {
			return err
		}
		if err := ts.deleteAll(ctx, copies); err != nil {
			return err
		}
	}
	_, err := ts.keys.Txn(ctx, t)
	return err
}

// mergeTable merges small batches into larger ones, and moves full ones out of the log.
func (ts *Tables) mergeTable(ctx context.Context, table string) error {
	for {
		kept, version, err := ts.tableKept(ctx, table)
		if err != nil {
			return err
		}
		if kept.Moved < kept.Full {
			if ok, err := ts.moveBatch(ctx, table, kept, version); err != nil || !ok {
				return err
			}
			continue
		}
		list, err := ts.batches(ctx, table, kept.Full)
		if err != nil {
			return err
		}
		old, err := ts.appendedBefore(ctx, table, list, time.Now().Add(-youngBatch).Unix())
		if err != nil {
			return err
		}
		part, full := mergeable(list[:old])
		if len(part) == 0 {
			return nil
		}
		steps, gone, err := ts.merged(ctx, table, &part, &full)
		if err != nil {
			return err
		}
		if kept.Gone += gone; full {
			kept.Full = part[len(part)-1].Next()
		}
		if ok, err := ts.changeKept(ctx, table, version, kept, steps...); err != nil || !ok {
			return err // another peer is compacting
		}
	}
}

// mergeable picks the batches to merge, and reports whether the result is full. If they do not fill a batch, it skips leading
// ones that are larger than all later ones together. So an event is rewritten only a few times.
func mergeable(list []tablefmt.Batch) (part []tablefmt.Batch, full bool) {
	n, size := 0, int64(0)
	for n < len(list) && (n == 0 || size+list[n].Size <= fullBatch) {
		size += list[n].Size
		n++
	}
	if n < len(list) {
		return list[:n], true
	}
	for len(list) > 0 && list[0].Size > size-list[0].Size {
		size -= list[0].Size
		list = list[1:]
	}
	if len(list) < minMerge {
		return nil, false
	}
	return list, false
}

// merged returns the steps that replace batches by one, and the bytes that this saves. If their lines do not fit into one
// batch, it shortens part and sets full.
func (ts *Tables) merged(ctx context.Context, table string, part *[]tablefmt.Batch, full *bool) (steps []client.Step, gone int64, err error) {
	list, asked := *part, len(*part)
	if len(list) == 1 {
		return nil, 0, nil
	}
	var events [][]byte
	size := 0
	for i, b := range list {
		rec, err := ts.keys.Get(ctx, b.Key)
		if err != nil {
			return nil, 0, err
		}
		more, err := batchEvents(table, b, rec.Value)
		if err != nil {
			return nil, 0, err
		}
		if i > 0 && b.First() != list[i-1].Next() { // a gap: merging would give events wrong positions
			list, *full = list[:i], true
			break
		}
		for _, e := range more {
			size += len(e) + 1
		}
		if i > 0 && size > maxMergedLines {
			list, *full = list[:i], true
			break
		}
		events = append(events, more...)
		gone += b.Size
	}
	if *part = list; len(list) == 1 {
		return nil, 0, nil
	}
	last := list[len(list)-1]
	value := tablefmt.PackBatch(0, events)
	whole := tablefmt.Batch{Last: last.Last, Count: int64(len(events)), Size: int64(len(value)), At: last.At, Merged: true}
	whole.SetKey(table)
	if whole.Size < fullBatch/2 && len(list) == asked { // it compressed well, so more will fit
		*full = false
	}
	for _, b := range list {
		steps = append(steps, client.Step{Do: "delete", Key: b.Key})
	}
	return append(steps, client.Step{Do: "put", Key: whole.Key, Value: value}), gone - whole.Size, nil
}

// moveBatch moves the oldest full batch that is still in the log out of it. The copy always has the same key and bytes, so
// concurrent or interrupted moves do no harm. It reports false if it lost a race.
func (ts *Tables) moveBatch(ctx context.Context, table string, kept tablefmt.Kept, version string) (bool, error) {
	list, err := ts.batches(ctx, table, max(kept.Moved, kept.First))
	if err != nil {
		return false, err
	}
	if len(list) == 0 || list[0].Next() > kept.Full { // the full batches were deleted
		kept.Moved = kept.Full
		return ts.changeKept(ctx, table, version, kept)
	}
	b := list[0]
	rec, err := ts.keys.Get(ctx, b.Key)
	if err != nil {
		return false, err
	}
	if bytes.Equal(rec.Value, tablefmt.MovedValue) { // another peer has moved it
		return false, nil
	}
	if _, err := ts.keys.Put(ctx, b.Moved(table), rec.Value, client.WithoutTTL()); err != nil {
		return false, err
	}
	kept.Moved = b.Next()
	ok, err := ts.changeKept(ctx, table, version, kept, client.Step{Do: "put", Key: b.Key, Value: tablefmt.MovedValue})
	if err == nil && !ok {
		if _, err := ts.keys.Get(ctx, b.Key); errors.Is(err, client.ErrNotFound) { // it expired meanwhile
			_, err = ts.keys.Delete(ctx, b.Moved(table))
			return false, err
		}
	}
	return ok, err
}

// getBatch reads the value of a batch, from the log or from its moved copy.
func (ts *Tables) getBatch(ctx context.Context, table, key string) ([]byte, error) {
	rec, err := ts.keys.Get(ctx, key)
	if err == nil && bytes.Equal(rec.Value, tablefmt.MovedValue) {
		if rec, err = ts.keys.Get(ctx, tablefmt.Batch{Key: key}.Moved(table)); errors.Is(err, client.ErrNotFound) {
			err = ts.whyMissing(ctx, table, key)
		}
	}
	if err != nil && !errors.Is(err, client.ErrNotFound) {
		err = fmt.Errorf("read %q: %w", table, err)
	}
	return rec.Value, err
}

// whyMissing returns the error for a moved batch whose copy is missing: ErrNotFound if it was deleted meanwhile, and otherwise
// that the replicas have lost it.
func (ts *Tables) whyMissing(ctx context.Context, table, key string) error {
	b, err := parseBatchKey(table, key)
	if err != nil {
		return err
	}
	kept, _, err := ts.tableKept(ctx, table)
	if err != nil {
		return err
	}
	if b.Next() <= kept.First {
		return client.ErrNotFound
	}
	if _, err := ts.keys.Get(ctx, key); err != nil {
		return err
	}
	return &client.Error{
		Code: client.CodeValueDamaged, Message: fmt.Sprintf("the events from %d to %d are at none of their replicas", b.First(), b.Last),
		Fix: fmt.Sprintf("peer table read %s --from %d (continues after them)", table, b.Next()),
	}
}

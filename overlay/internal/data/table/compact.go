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
	// compactWeight is how much is appended between two times that a table is compacted: so many small batches, or so many times
	// compactBytes.
	compactWeight = 64
	compactBytes  = 8 << 10
	// compactEvery is how often an appender compacts its table at least, for the sake of what has become too old, and compactPause how
	// often at most.
	compactEvery = time.Minute
	compactPause = time.Second
	// compactTimeout bounds one time.
	compactTimeout = 20 * time.Second
	// batchPage is how many batches one transaction replaces or deletes at most.
	batchPage = 100
	// minMerge is from how many small batches on they are merged.
	minMerge = 16
	// fullBatch is up to how many bytes a merged batch has, and maxMergedLines how many bytes its lines have.
	fullBatch      = 384 << 10
	maxMergedLines = 4 << 20
	// youngBatch is how long a batch is left alone. Who appended it may not know yet that it has arrived, and look for it.
	youngBatch = 10 * time.Second
)

// compact compacts the table beside the appends, if there is reason to after one that had this weight.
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

// compact deletes what a table is not to keep, and merges and moves the rest. After an error the next pass
// goes on.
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

// changeKept carries out steps that depend on what a table keeps. It reports false if somebody else was faster, or has deleted
// the table: a key of its own that is left then would keep its name from being used again.
func (ts *Tables) changeKept(ctx context.Context, table, version string, kept tablefmt.Kept, steps ...client.Step) (bool, error) {
	r, err := ts.keys.Txn(ctx, client.Txn{
		If:   []client.Condition{{Key: table + tablefmt.HeadKey, Exists: true}, atVersion(table+tablefmt.KeptKey, version)},
		Then: append(steps, putKept(table, kept)),
	})
	return r.Succeeded, err
}

// batches returns up to batchPage batches from a position on.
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

// appendedBefore returns how many batches of a page, from its first one on, were appended before a time in seconds since 1970.
// Those behind a batch were appended after it. So a batch that has a date in the future, from an appender whose clock was
// wrong, is at least as old as the next one that has none.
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

// trimTable deletes what a table is not to keep. First it says that it does not keep the events, so that nobody looks for
// them, and then it deletes them. Whoever comes next finds what a program left that died in between.
//
// Batches that were moved out of the log stay while a backup runs, which may have read the table when it still kept them.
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
		kept.Moved = max(kept.Moved, kept.First) // there is nothing before the first event, see deleteBatches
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

// deleteBatches deletes batches that are not kept any more. The key in the log goes last, since it alone tells of the other.
// moved is tablefmt.Kept.Moved. The batch that begins there may have been copied by a program that died before the log knew. It deletes
// nothing if what the table keeps is not at version any more: the table may have been deleted and made anew.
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
		// The copies of a table that is made anew have the same names. It has none before it is youngBatch old, so those that are
		// deleted within that time are of the table that the transaction has seen.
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
			return err // somebody else does this
		}
	}
}

// mergeable returns which of the batches to merge, and whether the result is full. Where they do not fill a batch yet, those
// are left alone that are larger than all behind them together. So an event is written again a few times only.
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

// merged returns the steps that replace batches by one, and how many bytes that saves. If their lines are too long for one,
// it takes fewer, and says that the result is full.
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
		if i > 0 && b.First() != list[i-1].Next() { // a merged batch would give its events wrong positions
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
	if whole.Size < fullBatch/2 && len(list) == asked { // it became much smaller, so that more will fit
		*full = false
	}
	for _, b := range list {
		steps = append(steps, client.Step{Do: "delete", Key: b.Key})
	}
	return append(steps, client.Step{Do: "put", Key: whole.Key, Value: value}), gone - whole.Size, nil
}

// moveBatch moves the first full batch out of the log that is still there. Its name and its bytes stay the same, so it does
// no harm if several do that, or if one dies before the end. It reports false if somebody else was faster.
func (ts *Tables) moveBatch(ctx context.Context, table string, kept tablefmt.Kept, version string) (bool, error) {
	list, err := ts.batches(ctx, table, max(kept.Moved, kept.First))
	if err != nil {
		return false, err
	}
	if len(list) == 0 || list[0].Next() > kept.Full { // those before were deleted
		kept.Moved = kept.Full
		return ts.changeKept(ctx, table, version, kept)
	}
	b := list[0]
	rec, err := ts.keys.Get(ctx, b.Key)
	if err != nil {
		return false, err
	}
	if bytes.Equal(rec.Value, tablefmt.MovedValue) { // by somebody else, meanwhile
		return false, nil
	}
	if _, err := ts.keys.Put(ctx, b.Moved(table), rec.Value, client.WithoutTTL()); err != nil {
		return false, err
	}
	kept.Moved = b.Next()
	ok, err := ts.changeKept(ctx, table, version, kept, client.Step{Do: "put", Key: b.Key, Value: tablefmt.MovedValue})
	if err == nil && !ok {
		if _, err := ts.keys.Get(ctx, b.Key); errors.Is(err, client.ErrNotFound) { // it became too old meanwhile
			_, err = ts.keys.Delete(ctx, b.Moved(table))
			return false, err
		}
	}
	return ok, err
}

// getBatch reads the value of a batch, wherever it lies.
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

// whyMissing returns the error about a batch that was moved and is not there: ErrNotFound if it was deleted meanwhile. Else the
// replicas have lost it.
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
		Fix: fmt.Sprintf("peer table read %s --from %d (goes on behind them)", table, b.Next()),
	}
}

package table

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/chorus-net/chorus/internal/tablefmt"
	"github.com/chorus-net/chorus/overlay/client"
)

// Drop deletes a table of either kind, even a damaged one. It returns [client.ErrConflict] while a stream reads or writes the
// table. After any other error some events may be gone, and calling Drop again finishes the job.
func (ts *Tables) Drop(ctx context.Context, name string) error {
	info, err := ts.Info(ctx, name)
	broken := errors.Is(err, client.ErrDamaged)
	switch {
	case errors.Is(err, client.ErrNotFound): // a run that died before it published a first version has left its rows
		if rows, _ := ts.rowsBeside(ctx, name, nil); len(rows) == 0 {
			return err
		}
		return ts.dropRows(ctx, name)
	case err != nil && !broken:
		return err
	case info.Made != nil:
		return ts.dropRows(ctx, name)
	}
	if err := ts.InUse(ctx, name); err != nil {
		return err
	}
	if err = nil; broken {
		err = ts.dropRows(ctx, name) // it may be of either kind
	}
	for done := false; !done && err == nil; {
		if !broken { // delete most events before taking the turn, which blocks appends
			err = ts.dropEvents(ctx, name)
		}
		if err == nil {
			done, err = ts.dropGrowing(ctx, name, broken)
		}
		if !broken && errors.Is(err, client.ErrDamaged) {
			broken, err = true, nil
		}
	}
	if err != nil {
		return fmt.Errorf("delete table %q: %w", name, err)
	}
	ts.forgetFailure(name)
	return ts.Dropped(ctx, name)
}

// dropEvents deletes all present events of a table.
func (ts *Tables) dropEvents(ctx context.Context, table string) error {
	for {
		head, _, err := ts.tableHead(ctx, table)
		if err != nil {
			return err
		}
		kept, version, err := ts.tableKept(ctx, table)
		if err != nil {
			return err
		}
		if kept.First < head.Next {
			kept.Moved, kept.Full = max(kept.Moved, kept.First), max(kept.Full, head.Next)
			kept.First, kept.Gone = head.Next, head.Bytes
			if ok, err := ts.changeKept(ctx, table, version, kept); err != nil {
				return err
			} else if !ok {
				continue // a compaction came first
			}
		}
		return ts.trimTable(ctx, table)
	}
}

// dropGrowing deletes a table of events that is almost empty. It holds the turn meanwhile, so that nobody appends. It reports
// false if another had the turn, or if the turn expired. It deletes the keys of a broken table without reading them.
func (ts *Tables) dropGrowing(ctx context.Context, table string, broken bool) (done bool, err error) {
	t := commit{a: &appender{ts: ts, table: table}, took: maxTurnTTL / turnTries}
	defer t.leaveTurn() // even after an error, which may hide that the turn was taken
	if err := t.takeTurn(ctx); err != nil {
		return false, err
	}
	if t.turn == "" {
		select {
		case <-ctx.Done():
			return false, ctx.Err()
		case <-time.After(appendPause):
			return false, nil
		}
	}
	if !broken {
		if err := ts.dropEvents(ctx, table); err != nil {
			return false, err
		}
	}
	if err := ts.dropKeys(ctx, table+tablefmt.MovedKey); err != nil { // copies left by movers that crashed
		return false, err
	}
	turn := table + tablefmt.TurnKey
	mine := []client.Condition{{Key: turn, Value: []byte(t.turn)}}
	for _, prefix := range []string{tablefmt.EventsKey, tablefmt.SenderKey} {
		if ok, err := ts.dropOrdered(ctx, table+prefix, mine); err != nil || !ok {
			return false, err
		}
	}
	r, err := ts.keys.Txn(ctx, client.Txn{If: mine, Then: []client.Step{
		{Do: "delete", Key: table + tablefmt.HeadKey}, {Do: "delete", Key: table + tablefmt.KeptKey}, {Do: "delete", Key: turn},
	}})
	if err == nil && r.Succeeded {
		t.turn = ""
	}
	return r.Succeeded, err
}

// dropOrdered deletes all keys with a prefix in an ordered namespace. It reports false if the conditions ceased to hold.
func (ts *Tables) dropOrdered(ctx context.Context, prefix string, while []client.Condition) (bool, error) {
	for {
		keys, err := ts.keys.List(ctx, prefix, "", batchPage)
		if err != nil || len(keys) == 0 {
			return err == nil, err
		}
		t := client.Txn{If: while}
		for _, key := range keys {
			t.Then = append(t.Then, client.Step{Do: "delete", Key: key})
		}
		if r, err := ts.keys.Txn(ctx, t); err != nil || !r.Succeeded {
			return false, err
		}
	}
}

// dropKeys deletes all keys with a prefix.
func (ts *Tables) dropKeys(ctx context.Context, prefix string) error {
	for after := ""; ; {
		keys, err := ts.keys.List(ctx, prefix, after, batchPage)
		if err != nil {
			return err
		}
		if err := ts.deleteAll(ctx, keys); err != nil || len(keys) < batchPage {
			return err
		}
		after = keys[len(keys)-1]
	}
}

// deleteAll deletes keys in parallel. Callers pass at most batchPage.
func (ts *Tables) deleteAll(ctx context.Context, keys []string) error {
	errs := make([]error, len(keys))
	var all sync.WaitGroup
	for i, key := range keys {
		all.Go(func() { _, errs[i] = ts.keys.Delete(ctx, key) })
	}
	all.Wait()
	return errors.Join(errs...)
}

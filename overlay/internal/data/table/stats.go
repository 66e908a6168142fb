package table

import (
	"errors"
	"sync/atomic"

	"github.com/chorus-net/chorus/overlay/client"
)

// Stats counts what a peer has done with tables since it started.
type Stats struct {
	Appends            int64 // calls that succeeded
	AppendFailures     int64 // calls that failed, other than for bad input
	Events             int64 // events that those calls added
	Transactions       int64 // transactions that this peer committed, each with one or more appends
	Compactions        int64 // passes over a table that ended without an error
	CompactionFailures int64
}

// counters are the fields of Stats while they change.
type counters struct {
	appends, appendFailures, events, transactions, compactions, compactionFailures atomic.Int64
}

// Stats returns the counters. It sends no message.
func (ts *Tables) Stats() Stats {
	c := &ts.counters
	return Stats{
		Appends: c.appends.Load(), AppendFailures: c.appendFailures.Load(), Events: c.events.Load(), Transactions: c.transactions.Load(),
		Compactions: c.compactions.Load(), CompactionFailures: c.compactionFailures.Load(),
	}
}

// noteCompaction counts a compaction. It logs the first failure of a table, and the first success after it.
func (ts *Tables) noteCompaction(table string, err error) {
	if ts.mesh.Ctx.Err() != nil {
		return
	}
	if errors.Is(err, client.ErrNotFound) { // another peer has merged a batch or dropped the table meanwhile
		err = nil
	}
	ts.mu.Lock()
	_, failed := ts.failures[table]
	if delete(ts.failures, table); err != nil {
		ts.failures[table] = err
	}
	ts.mu.Unlock()
	if err == nil {
		ts.counters.compactions.Add(1)
	} else {
		ts.counters.compactionFailures.Add(1)
	}
	switch {
	case err != nil && !failed:
		ts.mesh.Log.Warn("a table cannot be compacted, and keeps its old events for now", "table", table, "err", err)
	case err == nil && failed:
		ts.mesh.Log.Info("a table is compacted again", "table", table)
	}
}

// forgetFailure forgets the compaction error of a table that is gone.
func (ts *Tables) forgetFailure(table string) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	delete(ts.failures, table)
}

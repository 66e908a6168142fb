// Package acked judges what a read returned by what was acknowledged before it. All workloads that put faults into a ring use it:
// those of netsim/cluster (through package checker), `peer netsim sites`, the drills, and the tests that kill processes.
//
// A workload numbers the writes of a series from 1. A read must show all writes up to least, the last one that was acknowledged before
// the read began. It may show those up to most, the last one that had begun when the read ended.
//
//	least := acknowledged.Load()
//	r, err := node.Get(ctx, key)
//	err = acked.Counter(r.Value, err, least, begun.Load())
//	if acked.Wrong(err) { ... } // final; any other error says that there was no answer
//
// A function that takes the error of the read returns that error, unless it says that the data is gone. The package keeps no state, and
// makes no calls. Package netsim/cluster/history checks what several writers of one key are told.
package acked

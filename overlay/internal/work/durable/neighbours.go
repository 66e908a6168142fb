package durable

import (
	"context"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
)

// Keys is the store of the ring, where durable jobs are kept. Package kv implements it.
type Keys interface {
	// Write stores a record. The rule is empty: it is for writes with a condition.
	Write(ctx context.Context, rule string, rec store.Record, level store.Level) (client.Receipt, error)
	// LookUp reads a record. The error is client.ErrNotFound if there is none.
	LookUp(ctx context.Context, ns, name string, level store.Level) (client.Record, error)
	// CAS reads or changes a register.
	CAS(ctx context.Context, verb, key string, change store.Change) (store.Verdict, store.CASState, error)
	// HoldersOf returns for each key the peers that hold it.
	HoldersOf(ctx context.Context, keys [][]byte) [][]chord.PeerID
}

// Scheduler runs the tasks of the jobs that this peer owns. Package job implements it.
type Scheduler interface {
	// Submit starts an ordinary job, and returns its ID.
	Submit(ctx context.Context, spec compute.Spec) (compute.ID, error)
	// Look lets a function read the scheduler's state.
	Look(ctx context.Context, read func(*compute.Scheduler)) error
	// Drop cancels a job and forgets it. The error is compute.ErrNoJob if there is none.
	Drop(ctx context.Context, id compute.ID) error
}

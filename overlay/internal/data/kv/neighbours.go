package kv

import (
	"context"
	"time"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
)

// Learner tells the members of a shard about its configuration. Package repair implements it.
type Learner interface {
	AskLearn(ctx context.Context, to store.Voter, info store.ShardInfo) (store.ShardInfo, error)
}

// The methods below lead to what the Store makes in Open. Other parts are made before that, so they cannot be given these
// things themselves.

// CachedSettings returns the settings of a namespace, which this peer may have read a short time ago.
func (kv *Store) CachedSettings(ctx context.Context, name string) (client.Namespace, error) {
	return kv.Settings.Get(ctx, name)
}

// MayWrite returns an error if a namespace is owned, and the caller has no right to write in it.
func (kv *Store) MayWrite(ctx context.Context, ns string) error { return kv.Owned.MayWrite(ctx, ns) }

// Sign signs a record that is about to be written, if its namespace is an owned one.
func (kv *Store) Sign(ctx context.Context, rec *store.Record) error { return kv.Owned.Sign(ctx, rec) }

// BeginOp returns the start of an operation, for EndOp.
func (kv *Store) BeginOp() time.Time { return kv.Metrics.Begin() }

// EndOp counts an operation of another part in the metrics. It ends now, with the error *err.
func (kv *Store) EndOp(op string, began time.Time, err *error) { kv.Metrics.End(op, began, err) }

// CountHints returns how many writes this peer keeps for replicas that are out of reach.
func (kv *Store) CountHints() int { return kv.Hints.Count() }

// RefuseHints makes this peer refuse new hints, or take them again.
func (kv *Store) RefuseHints(refuse bool) { kv.Hints.SetLeaving(refuse) }

// DrainHints gives all hints to their voters or to other peers, and returns how many are left. It tries for some seconds,
// or only once.
func (kv *Store) DrainHints(ctx context.Context, once bool) (left int) {
	return kv.Hints.Drain(ctx, once)
}

// HintsNotDrained returns the error of a leave for which DrainHints has left hints.
func (kv *Store) HintsNotDrained(left int) error { return kv.Hints.NotDrained(left) }

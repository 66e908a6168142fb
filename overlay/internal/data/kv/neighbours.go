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
func (n *Store) CachedSettings(ctx context.Context, name string) (client.Namespace, error) {
	return n.Settings.Get(ctx, name)
}

// MayWrite returns an error if a namespace is owned, and the caller has no right to write in it.
func (n *Store) MayWrite(ctx context.Context, ns string) error { return n.Owned.MayWrite(ctx, ns) }

// Sign signs a record that is about to be written, if its namespace is an owned one.
func (n *Store) Sign(ctx context.Context, rec *store.Record) error { return n.Owned.Sign(ctx, rec) }

// BeginOp returns the start of an operation, for EndOp.
func (n *Store) BeginOp() time.Time { return n.Metrics.Begin() }

// EndOp counts an operation of another part in the metrics. It ends now, with the error *err.
func (n *Store) EndOp(op string, began time.Time, err *error) { n.Metrics.End(op, began, err) }

// CountHints returns how many writes this peer keeps for replicas that are out of reach.
func (n *Store) CountHints() int { return n.Hints.Count() }

// RefuseHints makes this peer refuse new hints, or take them again.
func (n *Store) RefuseHints(refuse bool) { n.Hints.SetLeaving(refuse) }

// DrainHints gives all hints to their voters or to other peers, and returns how many are left. It tries for some seconds,
// or only once.
func (n *Store) DrainHints(ctx context.Context, once bool) (left int) {
	return n.Hints.Drain(ctx, once)
}

// HintsNotDrained returns the error of a leave for which DrainHints has left hints.
func (n *Store) HintsNotDrained(left int) error { return n.Hints.NotDrained(left) }

package kv

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/repair"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// Location is the shard of a key, and the replicas that an operation on the key asks. It belongs to that
// one operation, which may move to a newer configuration or another shard.
type Location struct {
	verb, key string // of the operation, for errors
	placedBy  string // the namespace whose settings decide the number of replicas
	Shard     store.ShardID
	Config    store.Config // the newest known of the shard
	Once      bool         // do not retry when too few replicas answer
}

// bankFor returns the bank of the shards with that many voters. Bank 0 has the ring's number.
func (kv *Store) bankFor(copies int) int {
	if copies == kv.mesh.Ring.Replicas {
		return 0
	}
	return copies
}

// Replicas returns the number of voters that a shard is meant to have.
func (kv *Store) Replicas(id store.ShardID) int {
	return id.Copies(kv.mesh.Ring.Replicas, kv.mesh.Ring.Shards)
}

// ShardOf returns the shard of a position. The namespace placedBy decides how many replicas its keys
// have, and so the bank. This peer may know old settings, or none, and then name a wrong shard; the
// replicas there have a fence against the namespace and refuse, and the operation goes on elsewhere.
func (kv *Store) ShardOf(ctx context.Context, placedBy string, at chord.ID) store.ShardID {
	id := store.Shard(at, kv.mesh.Ring.Shards)
	if placedBy == "" {
		return id
	}
	ns, err := kv.Settings.cachedReplicas(ctx, placedBy)
	if ns.Class == client.ClassOrdered {
		return id // where the fence refuses the operation
	}
	if bank := kv.bankFor(ns.Replicas); err == nil && store.CheckBank(bank, kv.mesh.Ring.Shards) == nil {
		return id.In(bank, kv.mesh.Ring.Shards)
	}
	return id
}

// ShardLookup returns the shard of a position, like Store.ShardOf.
type ShardLookup func(placedBy string, at chord.ID) store.ShardID

// ShardLookup returns a function like ShardOf for many keys. It looks at the settings of each namespace
// once.
func (kv *Store) ShardLookup(ctx context.Context) ShardLookup {
	banks := make(map[string]int)
	return func(placedBy string, at chord.ID) store.ShardID {
		bank, known := banks[placedBy]
		if !known {
			bank = kv.ShardOf(ctx, placedBy, at).Bank(kv.mesh.Ring.Shards)
			banks[placedBy] = bank
		}
		return store.Shard(at, kv.mesh.Ring.Shards).In(bank, kv.mesh.Ring.Shards)
	}
}

// Locate finds the replicas of a key. Its position is given, because keys that belong together may share
// one. verb and key are for errors.
func (kv *Store) Locate(ctx context.Context, verb, placedBy, key string, at chord.ID) (*Location, error) {
	p, err := kv.LocateIn(ctx, verb, key, kv.ShardOf(ctx, placedBy, at))
	p.placedBy = placedBy
	return p, err
}

// LocateIn is Locate where the caller knows the shard.
func (kv *Store) LocateIn(ctx context.Context, verb, key string, id store.ShardID) (_ *Location, err error) {
	p := &Location{verb: verb, key: key, Shard: id}
	p.Config, err = kv.ConfigOf(ctx, id)
	return p, p.wrap(err)
}

// retry picks the configuration for the next attempt after too few replicas answered, or returns the
// final error. why is the failure of a replica.
//
// The next attempt goes by a newer configuration, if any peer knows one. Under the same configuration,
// replicas that were silent or are being restored are asked again for as long as the caller waits. Those that refused or are
// out of reach are not. A Location with Once gets no second attempt, and its error is replica.ErrFenced
// where a fence is the reason.
func (kv *Store) retry(ctx context.Context, p *Location, q *store.Quorum, why error) error {
	switch fenced := errors.Is(why, replica.ErrFenced); {
	case p.Once && fenced:
		return p.wrap(why)
	case p.Once, errors.Is(why, replica.ErrLost):
		return kv.quorumError(ctx, p.verb, p.key, q, why)
	case fenced:
		return kv.reroute(ctx, p)
	}
	newer, found := kv.NewerConfig(ctx, p.Shard, q.Config())
	restoring := !found && errors.Is(why, replica.ErrDamaged) && mesh.Sleep(ctx, repair.SettleFor)
	switch {
	case ctx.Err() != nil, !found && !restoring && !mesh.TimedOut(why) && !(onlyNewcomersFailed(q) && mesh.Sleep(ctx, givenUpPoll)):
		return kv.quorumError(ctx, p.verb, p.key, q, why)
	case found:
		p.Config = newer
	default:
		p.Config = q.Config()
	}
	return nil
}

// onlyNewcomersFailed reports whether the shard is moving and none but its future members failed, while a
// majority of the voters answered. The voters will then give the move up, after which the operation
// succeeds.
func onlyNewcomersFailed(q *store.Quorum) bool {
	c := q.Config()
	lost := 0
	for i := range q.Failed().All() {
		if c.IsVoter(q.Member(i)) {
			lost++
		}
	}
	return !c.Stable() && len(c.Voters)-lost >= store.Majority(len(c.Voters))
}

// reroute moves an operation to another shard, after replicas refused because of a fence: the namespace
// has a number of replicas of its own, and its keys are in another bank. While that is being decided,
// reroute waits. It finishes an attempt to make the namespace ordered that has stood still for abandonTime: peers
// make such attempts for new tables by themselves, so no person would repeat it.
func (kv *Store) reroute(ctx context.Context, p *Location) error {
	var seen uint64     // the clock of the attempt under way
	var since time.Time // when this operation first saw it
	for deciding := 0; ; {
		has, err := kv.Settings.readReplicas(ctx, p.placedBy)
		if err == nil {
			if has.Ordered {
				return orderedError(p.verb, p.key, p.placedBy)
			}
			if bank := kv.bankFor(has.N); bank != p.Shard.Bank(kv.mesh.Ring.Shards) {
				p.Shard = p.Shard.In(bank, kv.mesh.Ring.Shards)
				p.Config, err = kv.ConfigOf(ctx, p.Shard)
				return p.wrap(err)
			}
			if has.Want == 0 && !has.WantOrdered { // an attempt to change the number was given up, and left fences behind
				_, err := kv.GiveUp(ctx, p.placedBy, has, p.Shard)
				return p.wrap(err)
			}
			deciding = cmp.Or(has.Want, kv.mesh.Ring.Replicas)
			if has.At != seen {
				seen, since = has.At, time.Now()
			} else if has.WantOrdered && time.Since(since) > abandonTime {
				kv.finishOrdered(p.placedBy, has)
				since = time.Now()
			}
		}
		switch {
		case deciding == 0:
			return p.wrap(err)
		case !mesh.Sleep(ctx, fencePoll):
			return &client.Error{
				Code:    client.CodeNamespaceClosed,
				Message: fmt.Sprintf("%s %q: the namespace is being given %d replicas", p.verb, p.key, deciding),
				Fix:     fmt.Sprintf("peer ns set %s --n %d (which finishes that, or gives it up)", p.placedBy, deciding),
			}
		}
	}
}

// wrap adds the operation and its key to an error.
func (p *Location) wrap(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s %q: %w", p.verb, p.key, err)
}

// givenUpPoll is the pause before an operation looks whether the voters have given a move up.
const givenUpPoll = 50 * time.Millisecond

// fencePoll is how often an operation looks whether the replicas of a namespace are decided.
const fencePoll = 50 * time.Millisecond

// abandonTime is how long an attempt may take before another peer continues it. That is safe even if its own peer still works on it.
const abandonTime = 3 * time.Second

package placement

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

const (
	// moveTimeout bounds the work on one shard. A later sweep goes on where it stopped.
	moveTimeout = 15 * time.Second

	// While new voters synchronise, the leader asks them for their progress again and again: first
	// after pollFirst, then after twice as long each time, up to pollMax.
	pollFirst = 5 * time.Millisecond
	pollMax   = 500 * time.Millisecond

	// probeBackoff is how long a peer that did not answer is given no seat.
	probeBackoff = 10 * time.Second
)

// move takes one planned step after the other (store.Situation.Next), until the shard is in place, the
// rest is another peer's part, nobody answers, or moveTimeout is over. It returns the epoch of the
// last step, and whether that step got anywhere.
func (pl *Placement) move(whole context.Context, id store.ShardID) (epoch uint64, advanced bool) {
	ctx, cancel := context.WithTimeout(whole, moveTimeout)
	defer cancel()
	synced, silent := make(map[store.Voter][]store.Voter), make(map[store.Voter]bool)
	pause := time.Duration(0)
	begun := pl.replica.Shards.Config(id).Epoch
	defer func() {
		if pl.replica.Shards.Config(id).Epoch > begun {
			pl.tellMembers(id)
		}
	}()
	for ctx.Err() == nil {
		s := pl.situation(pl.mesh.View(), id, pl.replica.Shards.Snapshot(id))
		if s.State.Config.Epoch != epoch {
			// Each configuration has new voters to wait for, and they have to synchronise under it.
			clear(synced)
			epoch, pause = s.State.Config.Epoch, 0
		}
		// Only what peers answered during this move counts: one that answered earlier may be gone.
		s.Synced = func(v store.Voter) []store.Voter { return synced[v] }
		plan := pl.plan(id, s)
		switch plan.Action {
		case store.Rest: // in place, or another peer's turn
			return epoch, true
		case store.Propose:
			// A proposal that was accepted already has to be finished, whether its new voters answer or not.
			if !s.State.Pending() && (!pl.probe(ctx, id, s.State.Config, plan.Value) || !pl.reserve(ctx, id, s, plan.Value)) {
				continue // plan again, without the peers that did not answer or lack room
			}
			// A stalled peer has no snapshot to offer. New members then copy one from the others.
			if next := plan.Value; !next.Stable() && !s.State.Pending() && !pl.isStalled() {
				fresh := slices.DeleteFunc(slices.Clone(next.Next), s.State.Config.IsMember)
				err := pl.logs.Prepare(ctx, id, s.State.Config, fresh)
				if pl.waits.notePrepared(id, err); err != nil {
					pl.mesh.Log.Debug("prepare new members of a log", "shard", id, "err", err)
					return epoch, false
				}
			}
			pl.mesh.Log.Debug("move shard", "shard", id, "epoch", plan.Value.Epoch, "why", plan.Why)
			if !pl.decide(ctx, id, s.State.Config, plan.Value) {
				return epoch, false // a later sweep tries again
			}
			if plan.Why == beginAgain {
				pl.mesh.Log.Info("beginning the move of a shard again", "shard", id)
			}
		case store.Await: // until peers hold the configuration, or have synchronised
			if !slices.ContainsFunc(plan.Await, func(v store.Voter) bool { return !silent[v] }) {
				return epoch, false // none of them answers
			}
			if pause > 0 && !mesh.Sleep(ctx, pause) {
				return epoch, true
			}
			pause = min(max(2*pause, pollFirst), pollMax)
			pl.sendConfig(ctx, id, s.State.Config, plan.Await, synced, silent)
		case store.Salvage: // the majority is lost for good, and this peer is among the survivors
			if err := pl.recoverQuorum(whole, id, s.State.Config, plan); err != nil {
				pl.mesh.Log.Info("force shard", "shard", id, "err", err)
				return epoch, false
			}
		case store.Reopen: // all voters are lost for good
			if err := pl.reopen(whole, id, s.State.Config, plan.Value); err != nil {
				pl.mesh.Log.Info("reopen shard", "shard", id, "err", err)
				return epoch, false
			}
		}
	}
	return epoch, true
}

// sendConfig sends a configuration to some peers, to all at once. It adds to synced, for each peer
// that holds the configuration now, the voters from which that peer has synchronised. silent says of
// each peer whether it failed to answer.
func (pl *Placement) sendConfig(ctx context.Context, id store.ShardID, c store.Config, peers []store.Voter, synced map[store.Voter][]store.Voter, silent map[store.Voter]bool) {
	ctx, cancel := context.WithTimeout(ctx, mesh.ConfigTimeout)
	defer cancel()
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, v := range peers {
		wg.Go(func() {
			info, err := pl.repair.AskLearn(ctx, v, store.ShardInfo{Shard: id, Config: c})
			if err == nil {
				// The answer is the peer's own configuration, which may be newer.
				pl.kv.LearnConfig(id, c, info.Config)
				pl.noteConfirmed(id, v, info)
			}
			mu.Lock()
			defer mu.Unlock()
			if silent[v] = err != nil; silent[v] {
				pl.mesh.Log.Debug("tell configuration", "shard", id, "peer", pl.mesh.FormatID(v.Peer), "err", err)
			} else if info.Config.Epoch == c.Epoch {
				synced[v] = info.Synced
			}
		})
	}
	wg.Wait()
}

// confirmations says which peers hold a shard's configuration of one epoch.
type confirmations struct {
	epoch  uint64
	synced map[store.Voter][]store.Voter // for each peer, the voters from which it has synchronised
}

// noteConfirmed remembers the answer of a peer that was sent a configuration. Confirmations of older
// epochs are dropped.
func (pl *Placement) noteConfirmed(id store.ShardID, v store.Voter, info store.ShardInfo) {
	pl.mu.Lock()
	defer pl.mu.Unlock()
	c, epoch := pl.confirmed[id], info.Config.Epoch
	if c == nil || c.epoch < epoch {
		c = &confirmations{epoch: epoch, synced: make(map[store.Voter][]store.Voter)}
		pl.confirmed[id] = c
	}
	if c.epoch == epoch {
		c.synced[v] = info.Synced
	}
}

// confirmedBy reports whether a peer has confirmed that it holds a shard's configuration of an epoch.
// It returns the voters from which the peer had synchronised by then.
func (pl *Placement) confirmedBy(id store.ShardID, v store.Voter, epoch uint64) (synced []store.Voter, ok bool) {
	pl.mu.Lock()
	defer pl.mu.Unlock()
	if c := pl.confirmed[id]; c != nil && c.epoch == epoch {
		synced, ok = c.synced[v]
	}
	return synced, ok
}

// probe asks the peers that are to get a seat whether they are there, and reports whether all
// answered. A peer that did not gets no seat for probeBackoff: in a large ring the view also shows
// peers that others merely speak of, and they may not exist.
func (pl *Placement) probe(ctx context.Context, id store.ShardID, base, next store.Config) bool {
	// Members of the present configuration are known to exist.
	silent := pl.kv.Unresponsive(ctx, id, slices.DeleteFunc(slices.Clone(next.Next), base.IsMember))
	if ctx.Err() != nil || len(silent) == 0 {
		return ctx.Err() == nil
	}
	now := time.Now()
	pl.mu.Lock()
	defer pl.mu.Unlock()
	maps.DeleteFunc(pl.unreachable, func(_ store.Voter, until time.Time) bool { return now.After(until) })
	for _, v := range silent {
		pl.unreachable[v] = now.Add(probeBackoff)
	}
	return false
}

// isUnreachable reports whether a peer failed to answer a probe within the last probeBackoff.
func (pl *Placement) isUnreachable(v store.Voter) bool {
	pl.mu.Lock()
	defer pl.mu.Unlock()
	until, ok := pl.unreachable[v]
	return ok && time.Now().Before(until)
}

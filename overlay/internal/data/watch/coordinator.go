package watch

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

const (
	// reviewEvery is how often a watch looks whether the voters that it follows still are voters.
	reviewEvery = 30 * time.Second
	// widenEvery is how often a watch looks for namespaces that were given an N of their own. So late
	// the first changes there may show.
	widenEvery = 3 * time.Second
)

// shard is a shard that is to be followed.
type shard struct {
	id store.ShardID
	// scan says that changes may have been missed. So the follower begins with a scan, and shows all keys of the shard as
	// changed.
	scan bool
	// quiet says that the reader gets no event of kind EventResync before the scan: it has missed nothing, but has yet to
	// see the keys.
	quiet bool
	since time.Time // up to when the reader has seen all changes; zero: it has seen none
}

// coordinate finds a voter for each shard. Now and then it looks whether what is followed is still
// right.
func (w *Watcher) coordinate() {
	review, widen := time.NewTicker(reviewEvery), time.NewTicker(widenEvery)
	defer review.Stop()
	defer widen.Stop()
	for {
		w.mu.Lock()
		shards := w.unassigned
		w.unassigned = nil
		w.mu.Unlock()
		for _, s := range shards {
			if !w.assign(s) {
				w.unassign(s)
			}
		}
		select {
		case <-w.wake:
			if !mesh.Sleep(w.ctx, RetryEvery) {
				return
			}
		case <-widen.C:
			w.widen()
		case <-review.C:
			w.review()
		case <-w.ctx.Done():
			return
		}
	}
}

// unassign gives shards back to the coordinator: they need a voter.
func (w *Watcher) unassign(shards ...shard) {
	w.mu.Lock()
	w.unassigned = append(w.unassigned, shards...)
	w.mu.Unlock()
	mesh.Signal(w.wake)
}

// setBegun records that a shard is followed.
func (w *Watcher) setBegun(id store.ShardID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.begun[id] {
		w.begun[id] = true
		if len(w.begun) == w.shards {
			w.isReady.Do(func() { close(w.ready) })
		}
	}
}

// assign has a shard followed at one of its voters. It prefers those that have not failed this watch,
// or not lately, and among them this peer, and then the nearest. It reports whether it knows the voters.
func (w *Watcher) assign(s shard) bool {
	ctx, cancel := context.WithTimeout(w.ctx, mesh.ConfigTimeout)
	defer cancel()
	c, err := w.watches.kv.ConfigOf(ctx, s.id)
	if err != nil {
		return false
	}
	if !slices.ContainsFunc(c.Voters, func(v store.Voter) bool { return w.failedAt(v).IsZero() }) {
		// All have failed. Perhaps they are not the voters any more.
		if newer, found := w.watches.kv.NewerConfig(ctx, s.id, c); found {
			c = newer
		}
	}
	// The zero time is the earliest, so voters that never failed come first.
	best := slices.MinFunc(c.Voters, func(a, b store.Voter) int {
		if f := w.failedAt(a).Compare(w.failedAt(b)); f != 0 {
			return f
		}
		return w.watches.mesh.RankByRTT(a) - w.watches.mesh.RankByRTT(b)
	})
	w.followerOf(best, nil).add(s)
	return true
}

// failedAt returns when a voter last failed this watch; the zero time if it never did.
func (w *Watcher) failedAt(v store.Voter) time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	if f := w.followers[v]; f != nil {
		return f.failed
	}
	return time.Time{}
}

// followerOf returns the follower of a voter. If there is none, it starts one, which goes on from a
// position if that is not nil.
func (w *Watcher) followerOf(v store.Voter, from *position) *follower {
	w.mu.Lock()
	defer w.mu.Unlock()
	f := w.followers[v]
	if f == nil {
		f = newFollower(w, v, from)
		w.followers[v] = f
		w.start(f.run)
	}
	return f
}

// widen finds out whether a namespace has got an N of its own. Its keys are in the shards of another
// bank then, which the watch follows from their first key on. If the watched namespace has become ordered, the watch ends.
func (w *Watcher) widen() {
	ctx, cancel := context.WithTimeout(w.ctx, mesh.ConfigTimeout)
	defer cancel()
	prefix := replica.TrimRegisterPrefix(w.spec.Prefix)
	banks, err := w.watches.kv.BankMapOf(ctx, prefix)
	if err != nil {
		w.watches.mesh.Log.Debug("watch: look for namespaces", "prefix", w.spec.Prefix, "err", err)
		return
	}
	if ns, _, within := strings.Cut(prefix, "/"); within && w.watches.kv.IsOrdered(ctx, ns) {
		w.cancel(&client.Error{
			Code:    client.CodeLapsed,
			Message: fmt.Sprintf("watch %q: the namespace has become ordered since the watch began", prefix),
			Fix:     "peer watch --existing, without the cursor (remove its file)",
		})
		return
	}
	w.mu.Lock()
	known := w.banks.Banks()
	w.banks = banks
	w.mu.Unlock()
	for _, bank := range banks.Banks() {
		if slices.Contains(known, bank) {
			continue
		}
		for _, id := range w.watches.kv.ShardsOfBank(bank) {
			w.mu.Lock()
			w.shards++
			w.mu.Unlock()
			w.unassign(shard{id: id, scan: true, quiet: true})
		}
	}
}

// isStray reports whether a key does not belong into the shard that has it. When its namespace was
// given an N of its own, a write that was not acknowledged may have left it there.
func (w *Watcher) isStray(id store.ShardID, key string) bool {
	ns, _ := store.SplitKey(replica.TrimRegisterPrefix(key))
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.banks.Bank(ns) != id.Bank(w.watches.mesh.Ring.Shards)
}

// review looks for voters that are followed and were replaced. Such a voter may not know of that
// itself, so others are asked for the configurations of its shards.
func (w *Watcher) review() {
	w.mu.Lock()
	followers := maps.Clone(w.followers)
	w.mu.Unlock()
	ask := make(map[store.Voter][]store.ShardID)
	for v, f := range followers {
		for id := range f.following().All() {
			c := w.watches.replica.Shards.Config(id)
			if i := slices.IndexFunc(c.Voters, func(o store.Voter) bool { return o != v && o != w.watches.mesh.Self }); i >= 0 {
				ask[c.Voters[i]] = append(ask[c.Voters[i]], id)
			}
		}
	}
	for v, ids := range ask {
		for part := range slices.Chunk(ids, store.MaxInfos) {
			ctx, cancel := context.WithTimeout(w.ctx, mesh.ConfigTimeout)
			infos, err := w.watches.replica.AskConfigs(ctx, v.Peer, part)
			cancel()
			if err != nil {
				break
			}
			for _, info := range infos {
				if w.watches.replica.Shards.Valid(info.Shard) {
					w.watches.kv.LearnConfig(info.Shard, w.watches.replica.Shards.Config(info.Shard), info.Config)
				}
			}
		}
	}
	// By now this peer knows the newest configurations. Shards whose voter was replaced need another one.
	for _, f := range followers {
		for id := range f.following().All() {
			if !w.watches.replica.Shards.Config(id).IsVoter(f.voter) {
				f.remove(id)
			}
		}
	}
}

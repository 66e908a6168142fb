package kv

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// SetLeaving makes this peer refuse new hints, or take them again if leaving is false.
func (h *hints) SetLeaving(leaving bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.leaving = leaving
}

// Drain gets rid of all hints before this peer leaves the ring. It delivers them to their voters, and
// transfers those whose voters are out of reach to other peers. Voters may come back, so it tries for up
// to 10 seconds, or only once if once is set. It returns how many hints are left.
func (h *hints) Drain(ctx context.Context, once bool) (left int) {
	if h.Count() == 0 {
		return 0
	}
	ctx, cancel := rpc.WithPatience(ctx, drainTimeout)
	defer cancel()
	for {
		h.deliverAll(ctx)
		h.transferAll(ctx)
		if left = h.Count(); left == 0 || once || !mesh.Sleep(ctx, drainRetry) {
			return left
		}
	}
}

// transferAll has other peers keep the hints instead of this one. A peer that fails is not asked again.
func (h *hints) transferAll(ctx context.Context) {
	failed := make(map[chord.PeerID]bool)
	shardOf := h.store.ShardLookup(ctx)
	for _, name := range h.Names() {
		if ctx.Err() != nil {
			return
		}
		if err := h.transfer(ctx, name, shardOf, failed); err != nil {
			h.store.mesh.Log.Debug("transfer hint", "err", err)
		}
	}
}

// transfer has another peer keep a hint, and then drops it here. The other peer must not have the hint already: the receipt
// of the write counts each peer that keeps it, and two copies would become one. failed has the peers that did not take one
// in this pass.
func (h *hints) transfer(ctx context.Context, name string, shardOf ShardLookup, failed map[chord.PeerID]bool) error {
	v, shard, found, err := h.find(ctx, name, shardOf)
	if err != nil || !found {
		return err
	}
	for _, peer := range h.store.hintHolders(shard, h.store.replica.Shards.Config(shard)) {
		if peer == h.store.mesh.Self.Peer || failed[peer] {
			continue
		}
		had, err := h.store.SendHint(ctx, peer, shard, v.Raw())
		switch {
		case err != nil:
			failed[peer] = true
			h.store.mesh.Log.Debug("transfer hint", "peer", h.store.mesh.FormatID(peer), "err", err)
		case !had:
			h.transferred.Add(1)
			return h.drop(ctx, name)
		}
	}
	return nil
}

// missingVoters names the voters that hints are kept for and that are out of reach.
func (h *hints) missingVoters(ctx context.Context) []string {
	names, view := make(map[string]bool), h.store.mesh.View()
	shardOf := h.store.ShardLookup(ctx)
	for _, name := range h.Names() {
		_, shard, found, err := h.find(ctx, name, shardOf)
		if err != nil || !found {
			continue
		}
		for _, m := range h.store.replica.Shards.Config(shard).Members() {
			if !h.store.mesh.Present(m) || view.Suspect(m.Peer) {
				names[h.store.mesh.FormatID(m.Peer)] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(names))
}

// NotDrained is the error of a leave when no other peer takes the hints that are left.
func (h *hints) NotDrained(left int) error {
	ctx, cancel := context.WithTimeout(h.store.mesh.Ctx, mesh.ConfigTimeout)
	defer cancel()
	text := fmt.Sprintf("leave: no other peer can keep %d of the writes that this one keeps for replicas out of reach", left)
	if waits := h.missingVoters(ctx); len(waits) > 0 {
		text += ": " + mesh.JoinNames(waits)
	}
	return &client.Error{
		Code: client.CodeQuorumLost, Message: text,
		Fix: fmt.Sprintf("start those peers, or wait %v, then peer leave again; or peer leave --force, and the writes stay in this home alone",
			h.store.replica.Policy.ReclaimAfter.Round(time.Second)),
	}
}

// hintHolders returns the peers that may keep hints for a shard, in the order of the ring. Those come first whose zones have the
// fewest live members. Its own members may not, nor peers that are leaving or suspected to be down.
func (kv *Store) hintHolders(shard store.ShardID, c store.Config) (ids []chord.PeerID) {
	members := make(map[chord.PeerID]bool)
	view := kv.mesh.View()
	var order []store.Voter
	for _, v := range c.Members() {
		if members[v.Peer] = true; kv.mesh.Present(v) && !view.Suspect(v.Peer) {
			order = append(order, v)
		}
	}
	for _, p := range view.Successors(store.ShardStart(shard, kv.mesh.Ring.Shards), maxHintHolders+len(members)) {
		if !members[p.ID] && !view.Suspect(p.ID) && p.Weight > 0 {
			order = append(order, store.Voter{Peer: p.ID})
		}
	}
	for _, v := range store.Spread(order, len(order), func(v store.Voter) string { return kv.mesh.ZoneOf(v.Peer) }) {
		if !members[v.Peer] {
			ids = append(ids, v.Peer)
		}
	}
	return ids
}

// The Store passes these calls on, because it has no hints before Open, and package leave is given the Store earlier.

// RefuseHints makes this peer refuse new hints, or take them again.
func (kv *Store) RefuseHints(refuse bool) { kv.Hints.SetLeaving(refuse) }

// DrainHints gives all hints to their voters or to other peers, and returns how many are left. It tries for some seconds,
// or only once.
func (kv *Store) DrainHints(ctx context.Context, once bool) (left int) {
	return kv.Hints.Drain(ctx, once)
}

// HintsNotDrained returns the error of a leave for which DrainHints has left hints.
func (kv *Store) HintsNotDrained(left int) error { return kv.Hints.NotDrained(left) }

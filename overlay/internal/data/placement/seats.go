package placement

import (
	"context"
	"slices"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// seatTimeout is how long a new peer waits at its start for shards to take it in.
const seatTimeout = 5 * time.Second

// seatPoll is how often a peer that joins looks whether its shards count on it.
const seatPoll = 10 * time.Millisecond

// WaitSeated returns when this peer has its seats in the shards that the ring gives it, so that what
// is written next has all its replicas. If there is much to copy, it returns after
// seatTimeout, and the rest follows in the background. A peer that returns with seats does not wait: it may not
// have heard of all shards, and would take those for shards that lack it.
func (n *Placement) WaitSeated(ctx context.Context) {
	for id := range n.replica.Shards.All() {
		if n.mesh.Returning && n.replica.Shards.Config(id).IsVoter(n.mesh.Self) {
			return
		}
	}
	ctx, cancel := context.WithTimeout(ctx, seatTimeout)
	defer cancel()
	for n.Unseated() && mesh.Sleep(ctx, seatPoll) {
	}
}

// Unseated reports whether the ring gives this peer a shard in which it has no seat yet, and will get
// one soon. That is so if the shard has a seat free, or if newcomers get theirs without a wait
// (Config.SeatAfter). A shard with an absent voter does not count: it gives nobody a seat before
// Config.ReplaceAfter.
func (n *Placement) Unseated() bool {
	view := n.mesh.View()
	prompt := replica.KeepTrials*n.replica.Policy.SeatAfter < seatTimeout
	for id := range n.replica.Shards.All() {
		mine := slices.ContainsFunc(view.Successors(store.ShardStart(id, n.mesh.Ring.Shards), n.kv.Replicas(id)), func(p chord.Peer) bool {
			return p.ID == n.mesh.Self.Peer
		})
		c := n.replica.Shards.Config(id)
		missed := slices.ContainsFunc(c.Voters, func(v store.Voter) bool {
			_, ok := view.Peer(v.Peer)
			return !ok
		})
		// Where members are missing, one newcomer alone gets a seat beside a single member, or where it makes
		// the number odd. Otherwise it has to wait for a second newcomer.
		members := len(c.Members())
		free := members < n.kv.Replicas(id) && (members == 1 || members%2 == 0) && !c.IsMember(n.mesh.Self)
		if mine && !missed && (free || prompt && !c.IsVoter(n.mesh.Self)) {
			return true
		}
	}
	return false
}

// askRoom asks newcomers, which hold copies and have no votes yet, whether they have room for more.
// The leaders take the copies back from one that has none. Asking finds it out even where no write of
// this peer's is refused.
func (n *Placement) askRoom() {
	asked := make(map[store.Voter]bool)
	for id := range n.replica.Shards.All() {
		c := n.replica.Shards.Config(id)
		if !replica.IsGrowing(c) || !c.IsVoter(n.mesh.Self) {
			continue
		}
		for _, v := range c.Next {
			if !c.IsVoter(v) && !n.replica.Full.Has(v) {
				asked[v] = true
			}
		}
	}
	if len(asked) == 0 || !n.askingRoom.CompareAndSwap(false, true) {
		return
	}
	if !n.mesh.Group.Start(func() {
		defer n.askingRoom.Store(false)
		for v := range asked {
			if room, err := n.replica.AskRoom(n.mesh.Ctx, v.Peer); err == nil && room == 0 {
				n.replica.Full.Note(v)
			}
		}
	}) {
		n.askingRoom.Store(false)
	}
}

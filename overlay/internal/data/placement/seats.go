package placement

import (
	"context"
	"slices"
	"time"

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
func (pl *Placement) WaitSeated(ctx context.Context) {
	for id := range pl.replica.Shards.All() {
		if pl.mesh.Returning && pl.replica.Shards.Config(id).IsVoter(pl.mesh.Self) {
			return
		}
	}
	ctx, cancel := context.WithTimeout(ctx, seatTimeout)
	defer cancel()
	for pl.Unseated() && mesh.Sleep(ctx, seatPoll) {
	}
}

// Unseated reports whether the ring gives this peer a shard in which it has no seat yet, and will get
// one soon. That is so if the shard has a seat free, or if newcomers get theirs without a wait
// (Config.SeatAfter). A shard with an absent voter does not count: it gives nobody a seat before
// Config.ReplaceAfter.
func (pl *Placement) Unseated() bool {
	if pl.replica.Short.Load() {
		return false
	}
	view := pl.mesh.View()
	prompt := replica.KeepTrials*pl.replica.Policy.SeatAfter < seatTimeout
	for id := range pl.replica.Shards.All() {
		c := pl.replica.Shards.Config(id)
		missed := slices.ContainsFunc(c.Voters, func(v store.Voter) bool {
			_, ok := view.Peer(v.Peer)
			return !ok
		})
		// Where members are missing, one newcomer alone gets a seat beside a single member, or where it makes
		// the number odd. Otherwise it has to wait for a second newcomer.
		members := len(c.Members())
		free := members < pl.kv.Replicas(id) && (members == 1 || members%2 == 0) && !c.IsMember(pl.mesh.Self)
		if !missed && (free || prompt && !c.IsVoter(pl.mesh.Self)) && slices.Contains(pl.replica.Destined(view, id, pl.kv.Replicas(id)), pl.mesh.Self) {
			return true
		}
	}
	return false
}

// askRoom asks newcomers, which hold copies and have no votes yet, whether they have room for more.
// The leaders take the copies back from one that has none. Asking finds it out even where no write of
// this peer's is refused.
func (pl *Placement) askRoom() {
	asked := make(map[store.Voter]bool)
	for id := range pl.replica.Shards.All() {
		c := pl.replica.Shards.Config(id)
		if !replica.IsGrowing(c) || !c.IsVoter(pl.mesh.Self) {
			continue
		}
		for _, v := range c.Next {
			if !c.IsVoter(v) && !pl.replica.Full.Has(v) {
				asked[v] = true
			}
		}
	}
	if len(asked) == 0 || !pl.askingRoom.CompareAndSwap(false, true) {
		return
	}
	if !pl.mesh.Group.Start(func() {
		defer pl.askingRoom.Store(false)
		for v := range asked {
			if room, err := pl.replica.AskRoom(pl.mesh.Ctx, v.Peer); err == nil && room == 0 {
				pl.replica.Full.Note(v)
			}
		}
	}) {
		pl.askingRoom.Store(false)
	}
}

package replica

import (
	"slices"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/store"
)

// Propose completes a situation by what the view says of a shard: the zones and room of peers, and the peers that may keep it. These are
// the first ones from the shard's position onward and, behind them, those that bring the elders and zones that are
// lacking (store.Situation.Nearby).
func (l *Local) Propose(s *store.Situation, view *chord.View, id store.ShardID, first int) {
	s.Zone = func(v store.Voter) string { return l.mesh.ZoneOf(v.Peer) }
	s.Older = func(v store.Voter) bool { p, _ := view.Peer(v.Peer); return p.Level < wire.LevelSites }
	s.Room = func(v store.Voter) store.Fit {
		if p, _ := view.Peer(v.Peer); p.Short {
			return store.Tight
		}
		return store.Fits
	}
	s.Proposal = s.Nearby(first, func(count int) []store.Voter {
		peers := view.Successors(store.ShardStart(id, l.mesh.Ring.Shards), count)
		list := make([]store.Voter, len(peers))
		for i, p := range peers {
			list[i] = store.Voter{Peer: p.ID, Incarnation: p.Incarnation}
		}
		return list
	})
}

// Destined returns the n peers of a view that keep a shard once all of them are elders.
func (l *Local) Destined(view *chord.View, id store.ShardID, n int) []store.Voter {
	s := &store.Situation{N: n, Live: func(store.Voter) bool { return true }}
	l.Propose(s, view, id, 3*n)
	if slices.ContainsFunc(s.Proposal, s.Older) {
		s.Zone = nil
	}
	return store.Spread(s.Proposal, n, s.Zone)
}

// IsGrowing reports whether a shard is getting more voters than it has. That may take a day, since
// a new peer gets a vote only after it has stayed for a while (package store, Elders).
func IsGrowing(c store.Config) bool { return len(c.Next) > len(c.Voters) }

// Keepers returns the peers that hold a full copy of a shard: its voters and, while it grows, the
// members that may not vote yet.
func Keepers(c store.Config) []store.Voter {
	if IsGrowing(c) {
		return c.Members()
	}
	return c.Voters
}

package replica

import (
	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/store"
)

// Candidates returns the peers that may keep a shard: the first ones from the shard's position
// onward and, behind them, as many elders as lack for n voters (store.Stays.Nearby).
func Candidates(view *chord.View, at chord.ID, n, first int, tenure store.Stays) []store.Voter {
	return tenure.Nearby(n, first, func(count int) []store.Voter {
		peers := view.Successors(at, count)
		list := make([]store.Voter, len(peers))
		for i, p := range peers {
			list[i] = store.Voter{Peer: p.ID, Incarnation: p.Incarnation}
		}
		return list
	})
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

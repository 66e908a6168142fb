package ring

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/store"
)

// fullest returns how many of 256 shards with three replicas the fullest peer keeps, as a multiple of the mean.
func fullest(peers []chord.Peer) float64 {
	const shards, replicas = 256, 3
	view, seats := chord.NewView("", peers), make(map[store.Voter]int)
	zone := func(v store.Voter) string { p, _ := view.Peer(v.Peer); return p.Zone }
	for id := range store.ShardID(shards) {
		var order []store.Voter
		for _, p := range view.Successors(store.ShardStart(id, shards), len(peers)) {
			order = append(order, store.Voter{Peer: p.ID})
		}
		for _, v := range store.Spread(order, replicas, zone) {
			seats[v]++
		}
	}
	return float64(slices.Max(slices.Collect(maps.Values(seats)))) * float64(len(peers)) / (shards * replicas)
}

// Of 30 peers none keeps more than one and a half times the mean, though all start at once, and the contact sees none of them yet.
func TestPositionsEvenOutZones(t *testing.T) {
	const rings, size = 20, 30
	for _, zones := range []int{3, 5, size} {
		var shares []float64
		for ring := range rings {
			var contact joiners
			var peers []chord.Peer
			for i := range size {
				p := chord.Peer{ID: chord.PeerID(fmt.Sprint(ring, "/", i)), Zone: fmt.Sprint(i % zones)}
				if ring%2 == 1 {
					p.Zone = fmt.Sprint(i * zones / size) // one zone after the other
				}
				p.Indexes = contact.place(p.ID, wire.PositionsRequest{Count: 8, Zone: p.Zone}, nil, 3)
				peers = append(peers, p)
			}
			shares = append(shares, fullest(peers))
		}
		slices.Sort(shares)
		t.Logf("%d zones: the fullest peer has %.2f times the mean in the median ring, and %.2f in the worst", zones, shares[rings/2], shares[rings-1])
		if shares[rings/2] > 1.5 || zones == 3 && shares[rings-1] > 1.5 {
			t.Error("that is too much")
		}
	}
}

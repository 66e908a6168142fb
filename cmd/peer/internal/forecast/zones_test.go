package forecast

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/store"
)

// MostInZone agrees with the rule by which a ring places replicas.
func TestMostInZone(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 500 {
		var order []store.Voter
		zone := make(map[string]string)
		for i := range 1 + random.IntN(12) {
			order = append(order, store.Voter{Peer: chord.PeerID(fmt.Sprint(i))})
			if z := random.IntN(4); z > 0 {
				zone[fmt.Sprint(i)] = fmt.Sprint("zone", z)
			}
		}
		n, seats, want := 1+random.IntN(len(order)), make(map[string]int), 1
		for _, v := range store.Spread(order, n, func(v store.Voter) string { return zone[string(v.Peer)] }) {
			if z := zone[string(v.Peer)]; z != "" {
				seats[z]++
				want = max(want, seats[z])
			}
		}
		if got := MostInZone(ZoneSizes(zone, len(order)), n); got != want {
			t.Fatalf("%d replicas at %d peers with the zones %v: %d in one zone, want %d", n, len(order), zone, got, want)
		}
	}
}

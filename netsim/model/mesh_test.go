package model

import (
	"testing"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/dev/tier"
)

// TestHealingNeedsNoMesh splits a ring of 100 for a minute: it becomes one again without most of those
// that were apart talking with each other. On real hosts each pair that does makes a handshake.
func TestHealingNeedsNoMesh(t *testing.T) {
	tier.Long(t)
	const peers = 100
	x := stood(t, peers, 8, 0)
	x.let(t, 30*time.Second)
	x.Net.Side = func(p *Peer) int { return p.Number % 2 }
	x.let(t, time.Minute)
	for _, p := range x.Members() {
		if n, _ := p.Ring.Sees(); n > peers*6/10 {
			t.Fatalf("%v sees %d peers, the network is split", p, n)
		}
	}
	met := make(map[[2]int]bool)
	x.OnMessage = func(from *Peer, m *chord.Message) {
		if to := x.find(m.To); to != nil && (from.Number+to.Number)%2 == 1 {
			met[[2]int{min(from.Number, to.Number), max(from.Number, to.Number)}] = true
		}
	}
	x.Net.Side = nil
	x.await(t, "one ring", 30*time.Second, x.whole)
	t.Logf("%d of %d pairs that were apart have talked", len(met), peers*peers/4)
	if len(met) > peers*peers/8 {
		t.Errorf("%d of %d pairs that were apart have talked", len(met), peers*peers/4)
	}
}

package chord

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// A member takes more positions and fewer. Nobody is evicted, and all lists and predecessors become those of the new ring.
func TestReposition(t *testing.T) {
	for _, c := range []struct{ peers, table int }{{1, 0}, {2, 0}, {12, 0}, {40, 0}, {40, -1}} {
		t.Run(fmt.Sprintf("peers=%d/table=%d", c.peers, c.table), func(t *testing.T) {
			p := &pair{t: t, now: start, rings: map[PeerID]*Ring{}, mute: map[PeerID]bool{}, races: true}
			roster := NewRoster()
			for i := range c.peers {
				peer := testPeer(i, 0)
				peer.Indexes = roster.Choose(peer.ID, 4)
				roster.Add(peer)
				r, err := New(Config{TableSize: c.table}, peer, rand.New(rand.NewPCG(1, uint64(i))))
				if err != nil {
					t.Fatal(err)
				}
				p.rings[peer.ID] = r
			}
			for _, r := range p.rings {
				r.Stand(p.now, roster)
			}
			r := p.rings["p0"]
			for _, k := range []int{12, 1, 5} {
				self := r.self.Peer
				self.Seq, self.Indexes = self.Seq+1, ResizeIndexes(r.View(), self.ID, self.Indexes, k)
				out := r.Announce(p.now, self)
				if err := errors.Join(out.Refused, r.check()); err != nil || len(r.vnodes) != k {
					t.Fatalf("%d of %d positions: %v", len(r.vnodes), k, err)
				}
				p.carry(out)
				p.run(time.Minute)
				p.wantNeighbours()
			}
		})
	}
}

// wantNeighbours compares all vnodes with those of a ring at rest.
func (p *pair) wantNeighbours() {
	p.t.Helper()
	roster := NewRoster()
	for _, r := range p.rings {
		roster.Add(r.self.Peer)
	}
	for id, r := range p.rings {
		twin, err := New(r.cfg, r.self.Peer, rand.New(rand.NewPCG(1, 1)))
		if err != nil {
			p.t.Fatal(err)
		}
		twin.Stand(p.now, roster)
		for i, want := range twin.Neighbours() {
			if got := r.Neighbour(i); got.Pred != want.Pred || !slices.Equal(got.Successors, want.Successors) {
				p.t.Fatalf("%s has %v, want %v", id, got, want)
			}
		}
		if r.Stats().Evicted > 0 {
			p.t.Fatalf("%s has evicted a peer", id)
		}
	}
}

func TestAnchorStays(t *testing.T) {
	p := newPair(t)
	r := p.rings["p0"]
	self := r.self.Peer
	self.Seq, self.Indexes = 2, self.Indexes[1:]
	if out := r.Announce(p.now, self); !errors.Is(out.Refused, ErrMessage) || len(r.vnodes) != 4 {
		t.Errorf("%d positions, %v", len(r.vnodes), out.Refused)
	}
}

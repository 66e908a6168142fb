package model

import (
	"testing"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/dev/tier"
)

// TestSlander has one member of a ring in which others are believed tell a few that a
// tenth of the peers have died, and again in a minute. All live, all are told, and all look
// for themselves.
func TestSlander(t *testing.T) {
	tier.Long(t)
	const peers, victims, told = 320, 32, 8
	for _, c := range []struct {
		name string
		loss float64
	}{{"calm", 0}, {"loss", 0.02}} {
		t.Run(c.name, func(t *testing.T) {
			x := stood(t, peers, 4, 0)
			x.Net.Loss = c.loss
			x.let(t, 10*time.Second)
			liar := x.peers[0]
			heard := make(map[chord.PeerID]int)
			x.OnMessage = func(_ *Peer, m *chord.Message) {
				for _, n := range m.News {
					if n.Kind == chord.EventDead {
						heard[m.To]++
					}
				}
			}
			for range 2 {
				for _, to := range x.peers[1 : 1+told] {
					m := chord.Message{Kind: chord.KindAsk, From: liar.Record.ID, To: to.Record.ID, Req: 1 << 62, Member: true}
					for _, victim := range x.peers[100 : 100+victims] {
						m.News = append(m.News, chord.EndOf(victim.Record, liar.Record.Positions()[0]))
					}
					x.handle(to, to.Ring.Step(x.clock(), m))
				}
				x.let(t, 70*time.Second)
			}
			lies := 0
			for _, n := range heard {
				lies += n
			}
			s := x.sum()
			t.Logf("%d peers were told %d lies: %+v", len(heard), lies, s)
			if len(heard) < peers*3/4 {
				t.Errorf("only %d peers were told", len(heard))
			}
			if s.Evicted != 0 || !x.Agreed() {
				t.Errorf("%d of the living were evicted, all agree: %v", s.Evicted, x.Agreed())
			}
		})
	}
}

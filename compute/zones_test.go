package compute

import (
	"testing"
	"time"

	"github.com/chorus-net/chorus/chord"
)

// A thief asks a peer of its zone if one has work, however much the others have and however near they are.
func TestPickInZone(t *testing.T) {
	stale := news{queued: 9, age: maxAge + 1}
	for _, x := range []struct {
		own, other news
		want       chord.PeerID
	}{
		{news{queued: 1, rtt: time.Second}, news{queued: 1000, rtt: time.Millisecond}, "a"},
		{news{queued: 0}, news{queued: 1}, "b"},
		{stale, news{queued: 1}, "b"},
		{stale, stale, "a"},
		{news{queued: 0}, stale, "b"},
	} {
		s := informed(t, x.own, x.other)
		s.peers.get("a").sameZone = true
		for range 20 {
			if p := s.pick(); p == nil || p.id != x.want {
				t.Fatalf("%+v: picked %+v", x, p)
			}
		}
	}
}

// Old news of its own zone do not keep a thief from work elsewhere, and cost it a bounded number of steals.
func TestStealsGoOnBeyondZone(t *testing.T) {
	for _, x := range []struct{ inZone, steals, outside int }{{0, 1, 1}, {2, 3, 1}, {9, 1 + zoneTries, 0}} {
		known := make([]news, x.inZone+2)
		for i := range known {
			known[i].queued = 10
		}
		s := informed(t, known...)
		s.thief.rouse()
		for _, p := range s.peers.all[:x.inZone] {
			p.sameZone = true
		}
		steals, outside := 0, 0
		for s.seek(); s.thief.active && steals < 100; s.seek() {
			p := s.peers.get(s.thief.victim)
			if steals++; !p.sameZone {
				outside++
			}
			s.stealVain(p) // and it goes on claiming to have work
		}
		if steals != x.steals || outside != x.outside || !s.thief.asleep {
			t.Errorf("%d peers in the zone: %d steals, %d of them outside, asleep %v", x.inZone, steals, outside, s.thief.asleep)
		}
	}
}

// With zones fewer steals cross between them, although all round trips are alike. All peers get work, and the job is as quick.
func TestStealsStayInZones(t *testing.T) {
	zone := func(id chord.PeerID) int { return int(id[1]-'0')*10 + int(id[2]-'0') }
	var across, within [2]int
	var took [2]time.Duration
	for seed := range uint64(10) {
		for zoned := range 2 {
			m := newSim(t, seed)
			m.every = 0
			m.cost = func(t *Task) time.Duration { return time.Duration(5+t.Index*7919%90) * time.Millisecond }
			if zoned == 1 {
				m.zone = func(id chord.PeerID) int { return zone(id) % 3 }
			}
			m.spy = func(msg *Message) {
				switch {
				case msg.Kind != KindGive || len(msg.Tasks) == 0:
				case zone(msg.From)%3 == zone(msg.To)%3:
					within[zoned]++
				default:
					across[zoned]++
				}
			}
			m.addN(9, Config{})
			m.run(time.Second, nil)
			job, began := m.submit("p00", 600, "work/v1"), m.now
			m.run(time.Minute, m.finished("p00", job))
			if st := m.verify("p00", job); len(st.ByPeer) != 9 {
				t.Errorf("seed %d: tasks ran at %v", seed, st.ByPeer)
			}
			took[zoned] += m.now.Sub(began)
		}
	}
	t.Logf("without zones: %d steals across and %d within, %v; with zones: %d and %d, %v", across[0], within[0], took[0], across[1], within[1], took[1])
	if across[1]*4 > across[0]*3 || within[1] <= within[0] || took[1] > took[0]*11/10 {
		t.Error("zones should save a quarter of the steals across, and cost at most a tenth of the time")
	}
}

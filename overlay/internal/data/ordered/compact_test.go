package ordered

import (
	"maps"
	"math/rand/v2"
	"testing"
	"time"
)

// A history knows the revisions of the last time that is too long ago, as if it had all of them from each time.
func TestHistory(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	keep := Keep{Age: time.Minute, Written: 1000, Every: time.Second}
	var h history
	type all struct {
		at        time.Time
		written   uint64
		revisions map[string]int64
	}
	var list []all
	now, written, revisions := time.Now(), uint64(0), map[string]int64{"idle": 7}
	old := map[string]int64{}
	for range 500 {
		now = now.Add(time.Duration(random.IntN(20)) * time.Second)
		written += uint64(random.IntN(300))
		revisions[string(rune('a'+random.IntN(4)))]++
		for len(list) > 0 && (now.Sub(list[0].at) >= keep.Age || written-list[0].written >= keep.Written) {
			old, list = list[0].revisions, list[1:]
		}
		h.begin(now, written, keep)
		for ns, revision := range revisions {
			h.see(ns, revision)
		}
		list = append(list, all{now, written, maps.Clone(revisions)})
		if !maps.Equal(h.old, old) {
			t.Fatalf("old are %v, want %v", h.old, old)
		}
		if n := len(h.list[len(h.list)-1].revisions); n > 1 && len(list) > 1 {
			t.Fatalf("one namespace has changed, and %d are remembered", n)
		}
	}
}

// After the last write a leader compacts what is too old by then, and rests.
func TestCompactsAfterLastWrite(t *testing.T) {
	g := alone(t)
	g.logs.Keep = Keep{Age: time.Hour, Revisions: 10, Written: 1 << 30, Every: 50 * time.Millisecond}
	g.campaign(t)
	const puts = 100
	for range puts {
		g.put(t, "key", []byte("value"))
	}
	compacted := func() int64 {
		g.state.RLock()
		defer g.state.RUnlock()
		s, _ := g.machine.Status("bank")
		return s.Compacted
	}
	g.until(t, "old revisions are compacted", func() bool { return compacted() >= puts-10 })
	g.until(t, "it rests", func() bool { return g.pause() > time.Minute })
}

package ordered

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// A trail never compacts a revision early, is late by a few steps at most, and stays short however long it keeps revisions.
func TestTrail(t *testing.T) {
	for _, keep := range []Keep{
		{Age: 3 * time.Hour, Revisions: math.MaxInt64, Written: math.MaxInt64},
		{Age: math.MaxInt64, Revisions: math.MaxInt64, Written: 300_000},
		{Age: math.MaxInt64, Revisions: math.MaxInt64, Written: math.MaxInt64},
	} {
		random := rand.New(rand.NewPCG(1, 2))
		var sparse, all trail
		now := past{at: time.Now()}
		for range 3000 {
			now = past{now.at.Add(time.Duration(1+random.IntN(20)) * time.Second), now.written + uint64(1+random.IntN(400)), now.revision + 1}
			sparse.add(now, keep)
			all.samples = append(all.samples, now)
			got, want := max(sparse.horizon(now, keep), 0), max(all.horizon(now, keep), 0)
			if got > want || got < want-40 {
				t.Fatalf("%+v: compacts to %d of %d, want %d", keep, got, now.revision, want)
			}
			sparse.samples = slices.DeleteFunc(sparse.samples, func(p past) bool { return p.revision < got })
			if len(sparse.samples) > 3*trailSteps {
				t.Fatalf("%+v: %d samples", keep, len(sparse.samples))
			}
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
	g.until(t, "it rests", func() bool { return g.pause() > time.Minute && !g.history.reading })
}

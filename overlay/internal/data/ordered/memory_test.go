package ordered

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/chorus-net/chorus/store/mvcc"
)

func TestBudgetFollowsMemory(t *testing.T) {
	for _, tt := range []struct {
		memory          int64
		limited         bool
		caches, entries int
	}{{128 << 20, true, 8 << 20, 16 << 20}, {4 << 30, true, 256 << 20, 512 << 20}, {4 << 30, false, defaultCache, 512 << 20}} {
		var b budget
		if b.set(tt.memory, tt.limited); b.caches.size != tt.caches || b.entries.size != tt.entries {
			t.Errorf("%+v: %d and %d", tt, b.caches.size, b.entries.size)
		}
	}
}

// Shares never exceed their pool. After some rounds of claims each group has what it wants, or an equal part at least.
func TestPool(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 30 {
		p, shares := pool{size: 1 << 20}, make([]share, 1+r.IntN(100))
		for range 10 {
			wants := make([]int, len(shares))
			for i := range wants {
				wants[i] = r.IntN(1 << r.IntN(23))
			}
			for round := range 10 {
				for _, i := range r.Perm(len(shares)) {
					got, sum := p.claim(&shares[i], wants[i]), 0
					for _, s := range shares {
						sum += s.bytes
					}
					if sum > p.size || got > wants[i] || round == 9 && got < min(wants[i], p.size/len(shares)) {
						t.Fatalf("one of %d wants %d and gets %d; all have %d", len(shares), wants[i], got, sum)
					}
				}
			}
		}
	}
	p, light := pool{size: 1 << 20}, make([]share, 63)
	for i := range light {
		p.claim(&light[i], 100)
	}
	if got := p.claim(new(share), p.size); got < p.size*3/4 {
		t.Errorf("the only busy group gets %d", got)
	}
}

// pass makes the group's memory as old as if so much time had passed, and tends it.
func (g *group) pass(t *testing.T, d time.Duration) {
	t.Helper()
	m := &g.memory
	for _, at := range []*time.Time{&m.changed, &m.tended, &m.aged} {
		if !at.IsZero() {
			*at = at.Add(-d)
		}
	}
	g.tendMemory()
	if err := g.step(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// A busy log stays within a small budget. When it is idle it gives all of that back, and sets no more timers.
func TestIdleLogGivesMemoryBack(t *testing.T) {
	g := alone(t)
	b := g.logs.budget
	b.set(2<<20, true)
	g.campaign(t)
	cached, logged := 0, uint64(0)
	for i := range 40 {
		g.memory.noteRead("bank", nil)
		g.put(t, fmt.Sprint(i%10), make([]byte, 12<<10))
		if err := g.save(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
		g.rest(t)
		g.pass(t, tendEvery)
		cached, logged = max(cached, g.machine.CacheBytes()), max(logged, g.bytes)
	}
	if cached < b.caches.size/2 || cached > b.caches.size || int(logged) < b.entries.size/2 || int(logged) > b.entries.size {
		t.Errorf("the cache had %d bytes of %d, and the log %d of %d", cached, b.caches.size, logged, b.entries.size)
	}
	for range 3 {
		g.pass(t, idleAfter)
	}
	if b.caches.given != 0 || g.machine.CacheBytes() != 0 || g.bytes > 2*leastKeep || b.entries.isShort() || g.memory.due() < time.Hour {
		t.Errorf("an idle log has a cache of %d bytes and entries of %d, and wakes in %v", g.machine.CacheBytes(), g.bytes, g.memory.due())
	}
	if page, err := g.machine.Range("bank", mvcc.Range{Key: []byte("0")}); err != nil || len(page.KVs) != 1 {
		t.Errorf("%+v, %v", page, err)
	}
}

// A snapshot has the format that earlier releases read, although the state has blocks.
func TestCopyHasNoBlocks(t *testing.T) {
	g := alone(t)
	g.campaign(t)
	for i := range 20 {
		g.put(t, "key", fmt.Append(nil, i))
	}
	g.rest(t)
	if header, _, err := (machineStorage{g.storage.disk, g.id, 0}).Get([]byte("h")); err != nil || header[0] != 3 {
		t.Fatalf("the state begins with %x, %v", header, err)
	}
	var s spool
	if err := s.fill(g, 0, g.machine.Expander(), make(chan struct{})); err != nil {
		t.Fatal(err)
	}
	defer s.file.Close()
	data := make([]byte, s.size)
	if _, err := s.file.ReadAt(data, 0); err != nil {
		t.Fatal(err)
	}
	writes, rest, err := cutChanges(1, data)
	if err != nil || len(rest) > 0 {
		t.Fatalf("%d bytes are left, %v", len(rest), err)
	}
	if err := g.storage.write(t.Context(), writes); err != nil {
		t.Fatal(err)
	}
	copied := machineStorage{g.storage.disk, g.id, 1}
	if header, _, err := copied.Get([]byte("h")); err != nil || header[0] != 1 {
		t.Fatalf("the copy begins with %x, %v", header, err)
	}
	m, err := mvcc.Open(copied)
	if err != nil {
		t.Fatal(err)
	}
	if events, _, err := m.History("bank", 1, 100); err != nil || len(events) != 20 || string(events[19].Prev.Value) != "18" {
		t.Errorf("the copy has %d events, %v", len(events), err)
	}
}

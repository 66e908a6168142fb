package ordered

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/raftlog"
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

// One large entry behind many small ones does not stay beyond a small share.
func TestLargeEntryLeavesSmallShare(t *testing.T) {
	g := alone(t)
	g.logs.budget.set(1<<20, true)
	g.campaign(t)
	for range 20 {
		g.put(t, "small", nil)
	}
	g.put(t, "large", make([]byte, 256<<10))
	g.until(t, "the log is empty", func() bool { start, last := g.log.Span(); return start == last })
}

// A leader that is short of memory keeps entries for a member that is in the ring, up to a bound.
func TestLeaderWaitsToCut(t *testing.T) {
	voters := []store.Voter{{Peer: "a", Incarnation: 1}, {Peer: "b", Incarnation: 2}, {Peer: "c", Incarnation: 3}}
	members := make(trio)
	for _, v := range voters {
		var err error
		if members[v], err = raftlog.New(v, store.Config{Epoch: 1, Voters: voters}, raftlog.Saved{}, 0); err != nil {
			t.Fatal(err)
		}
	}
	g := &group{logs: alone(t).logs, log: members[voters[0]]}
	if err := g.log.Campaign(); err != nil {
		t.Fatal(err)
	}
	members.work(t, voters, true)
	if err := g.log.Propose([]byte("lost on its way")); err != nil {
		t.Fatal(err)
	}
	members.work(t, voters, false)
	_, last := g.log.Span()
	present := []chord.Peer{{ID: "b", Incarnation: 2, Indexes: []uint32{1}}}
	for _, tt := range []struct {
		name              string
		ring              []chord.Peer
		upTo, keep, bytes uint64
		waits             bool
	}{
		{"a member lacks the entry", present, last, leastKeep, 2 * leastKeep, true},
		{"it has the entry", present, last - 1, leastKeep, 2 * leastKeep, false},
		{"it is away", nil, last, leastKeep, 2 * leastKeep, false},
		{"it lacks too much", present, last, leastKeep, 2 * lagShares * leastKeep, false},
		{"memory is not short", present, last, keepBytes, 2 * keepBytes, false},
	} {
		g.logs.mesh.Current.Store(chord.NewView("a", tt.ring))
		if g.bytes = tt.bytes; g.waitsToCut(tt.upTo, tt.keep) != tt.waits {
			t.Errorf("%s: want %t", tt.name, tt.waits)
		}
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

package ordered

import (
	"bytes"
	"math"
	"sync"
	"time"

	"github.com/chorus-net/chorus/internal/machine"
)

const (
	// defaultCache bounds the caches of all logs together, in bytes, unless the peer has a limit for its memory.
	defaultCache = 16 << 20
	// firstCache is how many bytes a cache asks for beyond twice its size.
	firstCache = 256 << 10
	// tendEvery is how often a busy group adjusts its cache, and tells it of reads.
	tendEvery = 50 * time.Millisecond
	// sampledReads is how many reads a group notes in that time.
	sampledReads = 32
	// idleAfter is how long the cache keeps an unused item at least, and half of how long at most. A log without entries for so long
	// is idle.
	idleAfter = 10 * time.Second
	// leastKeep is how many bytes of entries a log keeps however short memory is, so that it is not cut after each entry.
	leastKeep = 16 << 10
	// lagShares is how many times its share a leader's log may take for a member that lags.
	lagShares = 4
)

// budget is the memory that all logs of a peer share.
type budget struct {
	caches  pool // of the state machines
	entries pool // that the logs keep for members that lag
}

// set gives the caches a sixteenth of a peer's memory, and the entries an eighth.
func (b *budget) set(memory int64, limited bool) {
	b.caches.size, b.entries.size = int(min(memory/16, math.MaxInt32)), int(min(memory/8, math.MaxInt32))
	if !limited {
		b.caches.size = min(b.caches.size, defaultCache)
	}
}

func newBudget() *budget {
	b := &budget{}
	b.set(machine.Usable())
	return b
}

// pool divides bytes among groups. Their shares never add up to more than size.
type pool struct {
	size int // does not change once the peer runs

	mu      sync.Mutex
	given   int // the sum of all shares
	claimed int // how many groups want a share
}

// share is what one group has of a pool.
type share struct {
	bytes   int
	claimed bool
}

// claim replaces a share by one of up to want bytes, and returns its size. Each group is entitled to an equal part, and may take more
// while an eighth of the pool stays free. One that finds too little gets the rest when the others have claimed again.
func (p *pool) claim(s *share, want int) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.given -= s.bytes; s.claimed {
		p.claimed--
	}
	free := p.size - p.given
	*s = share{min(want, free, max(p.size/(p.claimed+1), free-p.size/8)), want > 0}
	if p.given += s.bytes; s.claimed {
		p.claimed++
	}
	return s.bytes
}

// isShort reports whether more than half of the pool is given out.
func (p *pool) isShort() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.given > p.size/2
}

// memory is a group's use of the budget. The loop owns all but reads.
type memory struct {
	cache, entries share

	applied uint64    // the machine's index when tendMemory last looked
	changed time.Time // when that was new
	tended  time.Time // when the cache was last adjusted
	aged    time.Time // when it last aged, or came into use; zero: the group is idle, and has no cache

	mu    sync.Mutex
	reads []sampledRead
}

// sampledRead has the arguments of mvcc.Machine.NoteRead.
type sampledRead struct {
	ns  string
	key []byte
}

// noteRead samples a read of a key for the cache, or one of the history if key is nil. Any goroutine may call it.
func (m *memory) noteRead(ns string, key []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.reads) < sampledReads {
		m.reads = append(m.reads, sampledRead{ns, bytes.Clone(key)})
	}
}

func (m *memory) takeReads() (list []sampledRead) {
	m.mu.Lock()
	defer m.mu.Unlock()
	list, m.reads = m.reads, nil
	return list
}

// due returns the time until the cache must age.
func (m *memory) due() time.Duration {
	if m.aged.IsZero() {
		return time.Hour
	}
	return max(idleAfter-time.Since(m.aged), tendEvery)
}

// tendMemory lets the cache grow with its use, within the group's share, and empties it when the group is idle.
func (g *group) tendMemory() {
	m, b, now := &g.memory, g.logs.budget, time.Now()
	if g.machine == nil || now.Sub(m.tended) < tendEvery {
		return
	}
	if g.log == nil {
		b.entries.claim(&m.entries, 0)
	}
	reads := m.takeReads()
	if applied := g.machine.Applied(); applied != m.applied {
		m.applied, m.changed = applied, now
	} else if len(reads) == 0 && (m.aged.IsZero() || now.Sub(m.aged) < idleAfter) {
		return
	}
	if m.aged.IsZero() {
		m.aged = now
	}
	if !g.state.TryLock() { // a cache is not worth making the loop wait for readers
		return
	}
	defer g.state.Unlock()
	m.tended = now
	if now.Sub(m.aged) >= idleAfter {
		g.machine.AgeCache()
		if m.aged = now; g.machine.CacheBytes() == 0 && now.Sub(m.changed) >= idleAfter {
			m.aged = time.Time{}
		}
	}
	want := 2*g.machine.CacheBytes() + firstCache
	if m.aged.IsZero() {
		want = 0
	}
	g.machine.SetCacheLimit(b.caches.claim(&m.cache, want))
	for _, r := range reads {
		g.machine.NoteRead(r.ns, r.key)
	}
}

// bytesToKeep returns keepBytes, or less if the group's share does not allow twice as many. An idle log gives its entries up
// if memory is short, and the disk takes the write for that.
func (g *group) bytesToKeep() uint64 {
	m, p := &g.memory, &g.logs.budget.entries
	want := int(min(2*g.bytes, 2*keepBytes))
	if !m.changed.IsZero() && time.Since(m.changed) >= idleAfter && p.isShort() && g.logs.ownRoom().writes {
		want = 0
	}
	given := p.claim(&m.entries, want)
	if given == want && want > 0 {
		return keepBytes
	}
	return uint64(max(given/2, leastKeep))
}

// bytesAfter returns the size of the log after a cut through upTo. Unless memory is short it takes all entries for alike, and so
// may miss a large one that stays.
func (g *group) bytesAfter(upTo uint64, short bool) uint64 {
	start, last := g.log.Span()
	if short && upTo < last {
		if cut, err := g.log.Entries(upTo); err == nil {
			left := g.bytes
			for _, e := range cut {
				left -= min(entryBytes(e), left)
			}
			return left
		}
	}
	return g.bytes * (last - upTo) / (last - start)
}

// waitsToCut reports whether a leader that is short of memory puts off cutting its log through upTo, where it would keep so many
// bytes. It does so for a while if a member that is in the ring lacks these entries, since a snapshot would cost more.
func (g *group) waitsToCut(upTo, keep uint64) bool {
	if start, last := g.log.Span(); last-start >= 2*keepEntries || g.bytes >= 2*min(lagShares*keep, keepBytes) {
		return false
	}
	for _, v := range g.log.Lagging() {
		if g.log.Confirmed(v.Peer) < upTo && g.logs.mesh.Present(v) {
			return true
		}
	}
	return false
}

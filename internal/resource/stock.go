package resource

import (
	"context"
	"slices"
	"sync"

	"github.com/chorus-net/chorus/compute"
)

// Share is what a task was given.
type Share struct {
	Cores  int
	Memory int64 // bytes; 0: the task has declared none
	// Units has the numbers of the task's counted things by their name, such as "gpu": {0, 1}. They count from 0,
	// and ascend. No other task that runs at the peer has one of them.
	Units map[string][]int
}

// Stock knows who has which of a peer's memory and counted things.
type Stock struct {
	has map[string]int64

	mu      sync.Mutex
	changed *sync.Cond // something has become free, or idle
	memory  int64      // bytes that are free
	taken   map[string][]bool
	idle    []*Hold // the one that has waited longest is first
	ending  int     // idle workers that are being ended
}

// NewStock returns the stock of a peer at which nothing runs.
func NewStock(has compute.Resources) *Stock {
	s := &Stock{has: has.Amounts(), taken: make(map[string][]bool)}
	s.changed, s.memory = sync.NewCond(&s.mu), s.has[compute.Memory]
	for name, n := range s.has {
		if isCounted(name) {
			s.taken[name] = make([]bool, n)
		}
	}
	return s
}

// isCounted reports whether the things of a name have numbers.
func isCounted(name string) bool { return name != compute.Cores && name != compute.Memory }

// claim is the right of one run to its resources. The lock of the stock guards the fields below need.
type claim struct {
	stock *Stock
	needs compute.Resources
	need  map[string]int64

	share *Share // nil until the run asks for it
	kept  *Hold  // has the share once the run has ended
	ended bool
}

// claimKey is the key of the claim in a task's context.
type claimKey struct{}

// Begin returns the context for a task that the scheduler has started with these needs. end must be called before
// the scheduler hears that the run has ended. Further calls of it do nothing.
func (s *Stock) Begin(ctx context.Context, needs compute.Resources) (_ context.Context, end func()) {
	c := &claim{stock: s, needs: needs, need: needs.Amounts()}
	return context.WithValue(ctx, claimKey{}, c), c.end
}

// end gives the share back, or leaves it to the worker that keeps it.
func (c *claim) end() {
	s := c.stock
	s.mu.Lock()
	defer s.mu.Unlock()
	if c.ended {
		return
	}
	c.ended = true
	if c.share == nil {
		return
	}
	if c.kept == nil {
		s.put(c.share)
		return
	}
	c.kept.by = nil
	s.idle = append(s.idle, c.kept)
	s.changed.Broadcast()
}

// Of returns what the task of a context was given. The first call ends the idle workers that are in the way, and
// waits for that. Outside a task, and for a task without needs, the share is one core. The caller must not change
// its Units.
func Of(ctx context.Context) Share {
	c, _ := ctx.Value(claimKey{}).(*claim)
	if c == nil {
		return Share{Cores: 1}
	}
	s := c.stock
	s.mu.Lock()
	defer s.mu.Unlock()
	for c.share == nil {
		if c.ended {
			return Share{Cores: 1}
		}
		switch h := s.inTheWay(c.need); {
		case s.covers(c.need):
			c.share = s.take(c.need)
		case h != nil:
			s.evict(h)
		// The scheduler starts no more than fits. So what is missing is with a worker that another task is ending.
		case s.ending > 0:
			s.changed.Wait()
		default:
			panic("resource: a task was started that does not fit: " + c.needs)
		}
	}
	return *c.share
}

// free returns how much of an amount is free.
func (s *Stock) free(name string) int64 {
	if name == compute.Memory {
		return s.memory
	}
	var n int64
	for _, taken := range s.taken[name] {
		if !taken {
			n++
		}
	}
	return n
}

// covers reports whether all that is needed is free. Cores are the scheduler's matter.
func (s *Stock) covers(need map[string]int64) bool {
	for name, n := range need {
		if name != compute.Cores && s.free(name) < n {
			return false
		}
	}
	return true
}

// inTheWay returns the idle worker that has waited longest of those that have something which is missing for a
// need; nil if there is none. Counted things come first, since a worker that yields them yields memory too.
func (s *Stock) inTheWay(need map[string]int64) *Hold {
	for _, h := range s.idle {
		for name := range h.share.Units {
			if s.free(name) < need[name] {
				return h
			}
		}
	}
	for _, h := range s.idle {
		if h.share.Memory > 0 && s.memory < need[compute.Memory] {
			return h
		}
	}
	return nil
}

// take makes a share of what is free, with the lowest numbers.
func (s *Stock) take(need map[string]int64) *Share {
	share := &Share{Cores: int(max(need[compute.Cores], 1)), Memory: need[compute.Memory], Units: make(map[string][]int)}
	s.memory -= share.Memory
	for name := range need {
		for i, taken := range s.taken[name] {
			if !taken && int64(len(share.Units[name])) < need[name] {
				s.taken[name][i] = true
				share.Units[name] = append(share.Units[name], i)
			}
		}
	}
	return share
}

// put takes a share back.
func (s *Stock) put(share *Share) {
	s.memory += share.Memory
	for name, numbers := range share.Units {
		for _, i := range numbers {
			s.taken[name][i] = false
		}
	}
	s.changed.Broadcast()
}

// evict ends an idle worker and takes its share back. It gives up the lock meanwhile.
func (s *Stock) evict(h *Hold) {
	s.unlist(h)
	s.ending++
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		s.ending--
		s.put(h.share)
	}()
	h.yield()
}

// unlist takes a worker off the list of idle ones, and reports whether it was on it.
func (s *Stock) unlist(h *Hold) bool {
	i := slices.Index(s.idle, h)
	if i >= 0 {
		s.idle = slices.Delete(s.idle, i, i+1)
	}
	return i >= 0
}

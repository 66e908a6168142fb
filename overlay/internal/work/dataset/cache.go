package dataset

import (
	"container/list"
	"context"
	"reflect"
	"slices"
	"sync"

	"github.com/chorus-net/chorus/overlay/internal/work/blocks"
)

// Stats says what a peer holds decoded.
type Stats struct {
	Budget  int64 // bytes of memory for kept parts and broadcasts
	Bytes   int64 // of the budget that are in use
	Parts   int   // blocks that are decoded
	Hits    int64 // reads of a kept part that found it decoded
	Misses  int64 // reads of a kept part that went to its file
	Refused int64 // those of the Misses at which the part did not fit into the budget
	Changed int64 // parts and broadcasts that were dropped because a function had changed them
}

// cache holds decoded blocks within a budget. When it is full, the block that was used least recently goes first. But a block never
// replaces one of its own set: a loop over a set that does not fit would else drop each block just before it is needed again.
type cache struct {
	mu      sync.Mutex
	stats   Stats
	blocks  map[blocks.Key][]*slot // one slot for each type that the block is read as, and for each copy of a broadcast
	recent  list.List              // of *slot, the least recently used first
	changed chan struct{}          // is closed and replaced when a slot is filled or given back
}

type slotKey struct {
	block blocks.Key
	as    reflect.Type
}

// slot is the place of a decoded block.
type slot struct {
	key    slotKey
	set    uint64 // 0 for a broadcast
	value  any    // nil while the first task decodes it
	size   int64
	users  int           // tasks that have borrowed it; its bytes count until the last one gives it back
	listed *list.Element // nil once it is removed
}

func newCache(budget int64) *cache {
	return &cache{stats: Stats{Budget: budget}, blocks: make(map[blocks.Key][]*slot), changed: make(chan struct{})}
}

// borrow lends the slot of a kept part. If it is new, the caller fills or discards it. It returns nil if another task is decoding the
// part, or is using one that is not shared.
func (c *cache) borrow(key slotKey, set uint64, shared bool) (s *slot, isNew bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s, isNew = c.find(key, set)
	if !isNew && (s.value == nil || s.users > 0 && !shared) {
		c.stats.Misses++
		return nil, false
	}
	if isNew {
		c.stats.Misses++
	} else {
		c.stats.Hits++
	}
	s.users++
	return s, isNew
}

// await lends the slot of a broadcast, and waits if another task is decoding it. One that is not shared is lent to one task at a time. The
// cache then makes more slots for it as far as they fit, and the other tasks wait.
func (c *cache) await(ctx context.Context, key slotKey, shared bool) (s *slot, isNew bool, err error) {
	for {
		c.mu.Lock()
		s, isNew = c.lend(key, shared)
		changed := c.changed
		c.mu.Unlock()
		if s != nil {
			return s, isNew, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, false, ctx.Err()
		}
	}
}

// lend is one try of await.
func (c *cache) lend(key slotKey, shared bool) (s *slot, isNew bool) {
	var known bool
	var size int64 // of a copy; 0 until the first one is decoded
	for _, s := range c.blocks[key.block] {
		if s.key != key {
			continue
		}
		if s.value != nil && (shared || s.users == 0) {
			c.recent.MoveToBack(s.listed)
			s.users++
			return s, false
		}
		known, size = true, max(size, s.size)
	}
	if known && (shared || size == 0 || !c.makeRoom(new(slot), size)) {
		return nil, false
	}
	s = c.add(key, 0)
	s.users, s.size = 1, size
	c.stats.Bytes += size
	return s, true
}

// wake has those who wait in await look again.
func (c *cache) wake() {
	close(c.changed)
	c.changed = make(chan struct{})
}

func (c *cache) find(key slotKey, set uint64) (s *slot, isNew bool) {
	for _, s := range c.blocks[key.block] {
		if s.key == key {
			c.recent.MoveToBack(s.listed)
			return s, false
		}
	}
	return c.add(key, set), true
}

func (c *cache) add(key slotKey, set uint64) *slot {
	s := &slot{key: key, set: set}
	s.listed = c.recent.PushBack(s)
	c.blocks[key.block] = append(c.blocks[key.block], s)
	return s
}

// reserve adds bytes to a new slot, and reports whether there was room.
func (c *cache) reserve(s *slot, bytes int64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if bytes > c.stats.Budget-s.size || !c.makeRoom(s, bytes) {
		c.stats.Refused++
		return false
	}
	s.size += bytes
	c.stats.Bytes += bytes
	return true
}

// force sets the size of the slot of a broadcast. Its task cannot do without it, so the budget is exceeded if running tasks hold the rest.
func (c *cache) force(s *slot, size int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	bytes := size - s.size
	c.makeRoom(s, bytes)
	s.size += bytes
	c.stats.Bytes += bytes
}

func (c *cache) makeRoom(s *slot, bytes int64) bool {
	for e := c.recent.Front(); e != nil && c.stats.Bytes+bytes > c.stats.Budget; {
		other := e.Value.(*slot)
		if e = e.Next(); other.users == 0 && (other.set != s.set || s.set == 0) {
			c.remove(other)
		}
	}
	return c.stats.Bytes+bytes <= c.stats.Budget
}

// fill gives a new slot its value. The caller still has to give the slot back.
func (c *cache) fill(s *slot, value any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s.value = value
	c.wake()
}

// discard ends a new slot that gets no value.
func (c *cache) discard(s *slot) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s.users--
	c.remove(s)
	c.wake()
}

// giveBack ends a task's use of a slot.
func (c *cache) giveBack(s *slot, changed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if changed {
		c.stats.Changed++
	}
	if s.users--; changed || s.listed == nil || s.users == 0 && c.stats.Bytes > c.stats.Budget {
		c.remove(s)
	}
	c.wake()
}

// forget removes a block that has left the peer.
func (c *cache) forget(block blocks.Key) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range slices.Clone(c.blocks[block]) {
		c.remove(s)
	}
}

// remove makes a slot unknown, and frees its bytes unless a task is using it.
func (c *cache) remove(s *slot) {
	if s.listed != nil {
		c.recent.Remove(s.listed)
		s.listed = nil
		if rest := slices.DeleteFunc(c.blocks[s.key.block], func(o *slot) bool { return o == s }); len(rest) > 0 {
			c.blocks[s.key.block] = rest
		} else {
			delete(c.blocks, s.key.block)
		}
	}
	if s.users == 0 {
		c.stats.Bytes -= s.size
		s.size = 0
	}
}

package mvcc

import (
	"bytes"
	"slices"
	"sort"
)

// tableBlock is how many items a block of a table has at most. Inserting moves half of them on average.
const tableBlock = 64

// table is a sorted set of changes in memory. Its items are in blocks, which keeps insertion cheap without a tree's pointers.
// Only the first block can be empty.
type table struct {
	blocks [][]item
	bytes  int
	number uint64 // of the batch that it became
}

// item is a key with its value, or with nil if it was deleted.
type item struct{ key, value []byte }

// itemOverhead is what an item takes beside its bytes.
const itemOverhead = 64

// seek returns the position of the first item that is not below key. It may be just past the end of its block.
func (t *table) seek(key []byte) (block, at int) {
	if len(t.blocks) == 0 {
		return 0, 0
	}
	block = sort.Search(len(t.blocks)-1, func(i int) bool { return bytes.Compare(t.blocks[i+1][0].key, key) > 0 })
	items := t.blocks[block]
	return block, sort.Search(len(items), func(i int) bool { return bytes.Compare(items[i].key, key) >= 0 })
}

// get returns what t has of key: a nil value if that was deleted.
func (t *table) get(key []byte) (value []byte, found bool) {
	if len(t.blocks) == 0 {
		return nil, false
	}
	block, at := t.seek(key)
	if items := t.blocks[block]; at < len(items) && bytes.Equal(items[at].key, key) {
		return items[at].value, true
	}
	return nil, false
}

// put keeps key and value, which must not change any more.
func (t *table) put(key, value []byte) {
	if len(t.blocks) == 0 {
		t.blocks = append(t.blocks, make([]item, 0, 4))
	}
	block, at := t.seek(key)
	items := t.blocks[block]
	if at < len(items) && bytes.Equal(items[at].key, key) {
		t.bytes += len(value) - len(items[at].value)
		items[at].value = value
		return
	}
	t.bytes += len(key) + len(value) + itemOverhead
	if len(items) == tableBlock {
		half := tableBlock / 2
		if at == tableBlock { // ascending inserts leave full blocks
			half = tableBlock
		}
		upper := append(make([]item, 0, tableBlock), items[half:]...)
		clear(items[half:])
		t.blocks[block] = items[:half]
		t.blocks = slices.Insert(t.blocks, block+1, upper)
		if at >= half {
			block, at = block+1, at-half
		}
	}
	t.blocks[block] = slices.Insert(t.blocks[block], at, item{key, value})
}

// reset empties t, and keeps the memory of its first block.
func (t *table) reset() {
	if len(t.blocks) > 0 {
		clear(t.blocks[0])
		t.blocks[0] = t.blocks[0][:0]
		clear(t.blocks[1:])
		t.blocks = t.blocks[:1]
	}
	t.bytes = 0
}

// cursor goes through a table.
type cursor struct {
	t         *table
	block, at int
}

// item returns the item under the cursor, or nil at the end.
func (c *cursor) item() *item {
	for c.block < len(c.t.blocks) {
		if items := c.t.blocks[c.block]; c.at < len(items) {
			return &items[c.at]
		}
		c.block, c.at = c.block+1, 0
	}
	return nil
}

// slab is an arena for small slices, which saves allocations. Each slice keeps its whole block alive.
type slab struct {
	free []byte
	size int // of the last block
}

const maxSlab = 64 << 10

// take returns an empty slice with room for n bytes. The next take reuses that room, unless keep was called.
func (s *slab) take(n int) []byte {
	if n > len(s.free) {
		if n > maxSlab/4 {
			return make([]byte, 0, n)
		}
		s.size = min(max(2*s.size, 512, n), maxSlab)
		s.free = make([]byte, s.size)
	}
	return s.free[:0:n]
}

// keep reserves and returns b, which must be the filled result of the last take.
func (s *slab) keep(b []byte) []byte {
	if len(b) > 0 && len(s.free) > 0 && &b[0] == &s.free[0] {
		s.free = s.free[len(b):]
	}
	return b[:len(b):len(b)]
}

func (s *slab) copy(b []byte) []byte {
	if len(b) == 0 {
		return nil
	}
	return s.keep(append(s.take(len(b)), b...))
}

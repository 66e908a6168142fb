package disk

import (
	"bytes"
	"hash/maphash"
	"sync"

	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"
)

// keyFilter tells for most keys without a record that there is none, without asking the engine. Most writes are of
// new keys, and a search that finds nothing takes the engine longest.
//
// It is a Bloom filter, with blocks as long as a line of the processor's cache. Once complete is set, it has
// every key at which the engine has a record. It also has the keys of records that were removed, and some
// false positives.
//
// The committer adds the key of each record that it writes, and asks the filter before it asks the engine. The
// keys that were there before come from the tables, which are read when a store opens, see learnTable and countsRecords.
// After a crash some may not be in tables. Then another goroutine adds them all, see Store.learn, and complete is set when it
// has. It does the same when the filter is full, which begins anew (restart). Until then the filter answers for no
// key. A store with more than maxFilterRecords records does without it.
type keyFilter struct {
	seed maphash.Seed

	mu       sync.Mutex
	layers   [][]filterBlock // each is larger than the one before; keys are added to the last
	room     int             // how many more keys the last layer should take
	complete bool
	times    int  // how often the filter was made again
	off      bool // it is of no use, and stays empty
}

// filterBlock has the bits of some keys.
type filterBlock [8]uint64

const (
	// firstLayer is how many blocks the first layer has: 16 KiB. Each further layer has layerGrowth times as
	// many, up to lastLayer: 8 MiB. All six together have 13.3 MiB.
	firstLayer  = 1 << 8
	layerGrowth = 4
	lastLayer   = 1 << 17
	// keysPerBlock is how many keys are added for each block. They have 10.7 bits each, and one key in 50 to
	// 100 is a false positive.
	keysPerBlock = 48
	// bitsPerKey is how many bits of a block each key sets.
	bitsPerKey = 6
	// maxFilterRecords is how many records a store may have for the filter to be made again. All layers take 10.5 million
	// keys. So at least 6.5 million new ones pay for the search.
	maxFilterRecords = 4_000_000
)

// newKeyFilter returns a filter for a new store, or for one whose keys are still to be added. Only Badger 4 gains by it.
func newKeyFilter(e Engine) *keyFilter {
	return &keyFilter{seed: maphash.MakeSeed(), off: e != Badger4}
}

// newPointed returns a filter for the keys of plain values that lie in a value log, see splitEngine.pointed. It is complete from the
// begin, and never made again: with more keys than it has room for it only saves less.
func newPointed() *keyFilter { return &keyFilter{seed: maphash.MakeSeed(), complete: true} }

// has reports whether all bits of a hash are set.
func (b *filterBlock) has(h uint64) bool {
	for range bitsPerKey {
		if b[h>>6&7]&(1<<(h&63)) == 0 {
			return false
		}
		h >>= 9
	}
	return true
}

// set sets the bits of a hash.
func (b *filterBlock) set(h uint64) {
	for range bitsPerKey {
		b[h>>6&7] |= 1 << (h & 63)
		h >>= 9
	}
}

// blockOf returns the block of a layer for a hash. The length of a layer is a power of two. The hash is mixed
// again, because its bits choose those in the block.
func blockOf(layer []filterBlock, h uint64) *filterBlock {
	return &layer[h*0x9e3779b97f4a7c15>>32&uint64(len(layer)-1)]
}

// has reports whether a layer has a hash. The caller holds mu.
func (k *keyFilter) has(h uint64) bool {
	for i := len(k.layers) - 1; i >= 0; i-- {
		if blockOf(k.layers[i], h).has(h) {
			return true
		}
	}
	return false
}

// add notes that there may be a record at a key.
func (k *keyFilter) add(key string) { k.addHash(maphash.String(k.seed, key)) }

// addBytes does the same as add.
func (k *keyFilter) addBytes(key []byte) { k.addHash(maphash.Bytes(k.seed, key)) }

func (k *keyFilter) addHash(h uint64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.off || k.has(h) {
		return
	}
	if k.room <= 0 && !k.largest() {
		size := firstLayer
		if n := len(k.layers); n > 0 {
			size = min(len(k.layers[n-1])*layerGrowth, lastLayer)
		}
		k.layers = append(k.layers, make([]filterBlock, size))
		k.room = size * keysPerBlock
	}
	k.room--
	blockOf(k.layers[len(k.layers)-1], h).set(h)
}

// largest reports whether there may be no more layers. The caller holds mu.
func (k *keyFilter) largest() bool {
	return len(k.layers) > 0 && len(k.layers[len(k.layers)-1]) == lastLayer
}

// full reports whether the filter has to be made again.
func (k *keyFilter) full() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.room <= 0 && k.largest()
}

// closed reports whether more keys are of no use, since the filter is off or has to be made again.
func (k *keyFilter) closed() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.off || k.room <= 0 && k.largest()
}

// restart empties the filter for a store with so many records. It returns a number for learned.
func (k *keyFilter) restart(records int64) (times int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.layers, k.room, k.complete, k.off = nil, 0, false, records > maxFilterRecords
	k.times++
	return k.times
}

// wanted reports whether nothing was restarted since restart returned times, and the filter is of use.
func (k *keyFilter) wanted(times int) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.times == times && !k.off
}

// learned notes that all keys were added that the engine had when restart returned times.
func (k *keyFilter) learned(times int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.times == times {
		k.complete = !k.off
	}
}

// learnedAll notes that all keys of the engine were added. The caller is the only one who may restart the filter.
func (k *keyFilter) learnedAll() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.complete = !k.off
}

// wanting reports whether the keys of the engine are still to be added.
func (k *keyFilter) wanting() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return !k.complete && !k.off
}

// isComplete reports whether the filter has all keys of the engine.
func (k *keyFilter) isComplete() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.complete
}

// lacks reports whether there is certainly no record at a key.
func (k *keyFilter) lacks(key string) bool {
	h := maphash.String(k.seed, key)
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.complete && !k.has(h)
}

// learnTable adds the keys of the records in a table of Badger 4, whose checksums are right. It reports whether it saw
// all keys. It gives up at a pointer to the value log, which has to be counted.
func (k *keyFilter) learnTable(t *table.Table) bool {
	if k.closed() {
		return false
	}
	it, n := t.NewIterator(table.NOCACHE), uint32(0)
	defer it.Close()
	for it.Rewind(); it.Valid(); it.Next() {
		if key := y.ParseKey(it.Key()); bytes.HasPrefix(key, []byte(recordSpace)) {
			if len(it.Value().Value) == pointerSize { // each record is longer
				return false
			}
			k.addBytes(key)
		}
		n++
	}
	return n == t.KeyCount()
}

// learnPage is how many keys are learned while the engine is held open.
const learnPage = 8192

// startLearning makes the filter again, in the background. All that was committed can be read, and what is planned
// from now on is added. So the committer calls it between two commits, or nobody commits yet.
func (s *Store) startLearning() {
	sum := s.totals.sum()
	times := s.filter.restart(sum.Live + sum.Tombstones)
	s.learning.Go(func() { s.learn(times) })
}

// learn adds the keys of all records to the filter. If they cannot be read, the engine is asked each time.
func (s *Store) learn(times int) {
	for from, more := "", true; more; {
		err := s.read(func(e engine) error {
			n := 0
			more = false
			return e.walk(recordSpace, from, func(key []byte, _ func() ([]byte, error)) bool {
				if n++; n > learnPage {
					from, more = string(key), true
					return false
				}
				s.filter.add(string(key))
				return true
			})
		})
		if err != nil || !s.filter.wanted(times) {
			return
		}
	}
	s.filter.learned(times)
}

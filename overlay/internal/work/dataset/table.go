package dataset

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"hash/maphash"
	"math/bits"
	"slices"
)

// table holds one decoded value for each encoded key. Its entries are in the order in which the keys first came, so that nothing
// depends on the seed of the hash.
type table[V any] struct {
	slots   []uint32 // open addressing: the number of an entry plus 1, or 0
	entries []entry[V]
	long    []byte // the keys of more than 8 bytes
	short   [8]byte
	touched uint64 // keeps the compiler from dropping the reads of warm
}

type entry[V any] struct {
	word       uint64 // see wordOf
	at, keyLen uint32 // at is the place of a key in long
	value      V
}

var (
	tableSeed = maphash.MakeSeed()
	wordSeed  = maphash.String(tableSeed, "")
)

func hashOf(word uint64, key []byte) uint64 {
	if len(key) > 8 {
		return maphash.Bytes(tableSeed, key)
	}
	return hashWord(word)
}

func hashWord(word uint64) uint64 {
	hi, lo := bits.Mul64(word^wordSeed, 0x9e3779b97f4a7c15)
	hi, lo = bits.Mul64(hi^lo, 0xd6e8feb86659fd93)
	return hi ^ lo
}

// find returns the place of a key's value, which is valid until the next call. If the key is new, the value is zero.
func (t *table[V]) find(key []byte) (value *V, isNew bool) {
	if 4*len(t.entries) >= len(t.slots) { // few keys collide, so warm has mostly read the right entry
		t.grow()
	}
	word, mask := wordOf(key), uint64(len(t.slots)-1)
	hash := hashWord(word)
	if len(key) > 8 {
		hash = hashOf(word, key)
	}
	for i := hash & mask; ; i = (i + 1) & mask {
		n := t.slots[i]
		if n == 0 {
			t.entries = append(t.entries, entry[V]{word: word, at: uint32(len(t.long)), keyLen: uint32(len(key))})
			t.slots[i] = uint32(len(t.entries))
			if len(key) > 8 {
				t.long = append(t.long, key...)
			}
			return &t.entries[len(t.entries)-1].value, true
		}
		e := &t.entries[n-1]
		if e.word == word && int(e.keyLen) == len(key) && (len(key) <= 8 || bytes.Equal(t.long[e.at:e.at+e.keyLen], key)) {
			return &e.value, false
		}
	}
}

func (t *table[V]) grow() {
	t.slots = make([]uint32, max(2*len(t.slots), 256))
	mask := uint64(len(t.slots) - 1)
	for n := range t.entries {
		e := &t.entries[n]
		i := hashOf(e.word, t.key(e)) & mask
		for t.slots[i] != 0 {
			i = (i + 1) & mask
		}
		t.slots[i] = uint32(n + 1)
	}
}

// key returns the key of an entry. It is valid until the next call.
func (t *table[V]) key(e *entry[V]) Raw {
	if e.keyLen > 8 {
		return t.long[e.at : e.at+e.keyLen]
	}
	binary.BigEndian.PutUint64(t.short[:], e.word)
	return t.short[:e.keyLen]
}

// sort orders the entries by key. After that the table can only be drained.
func (t *table[V]) sort() {
	slices.SortFunc(t.entries, func(a, b entry[V]) int {
		switch {
		case a.word != b.word:
			return cmp.Compare(a.word, b.word)
		case a.keyLen <= 8 || b.keyLen <= 8:
			return cmp.Compare(a.keyLen, b.keyLen)
		}
		return bytes.Compare(t.long[a.at:a.at+a.keyLen], t.long[b.at:b.at+b.keyLen])
	})
}

// drain emits the entries, and empties the table.
func (t *table[V]) drain(emit func(Raw, V)) {
	for i := range t.entries {
		emit(t.key(&t.entries[i]), t.entries[i].value)
	}
	clear(t.entries)
	clear(t.slots)
	t.entries, t.long = t.entries[:0], t.long[:0]
}

// A table of more than coldEntries does not fit into the processor's near caches. Its rows come in batches of warmRows.
const (
	coldEntries = 8 << 10
	warmRows    = 64
)

// warmed passes on the same rows. If the table is large, it first reads the slots and entries of a batch of them. The processor waits for
// these reads side by side, while those of find come one after another.
func (t *table[V]) warmed(in Stream[Raw, V], emit func(Raw, V)) {
	var keys [warmRows][8]byte
	var lengths [warmRows]uint8
	values, n := make([]V, warmRows), 0
	flush := func() {
		t.warm(keys[:n])
		for i := range n {
			emit(keys[i][:lengths[i]], values[i])
		}
		n = 0
	}
	in(func(key Raw, v V) {
		if len(key) > 8 || len(t.entries) <= coldEntries {
			if n > 0 {
				flush()
			}
			emit(key, v)
			return
		}
		binary.BigEndian.PutUint64(keys[n][:], wordOf(key))
		lengths[n], values[n] = uint8(len(key)), v
		if n++; n == warmRows {
			flush()
		}
	})
	flush()
}

func (t *table[V]) warm(keys [][8]byte) {
	if len(t.entries) == 0 {
		return
	}
	var found [warmRows]uint32
	mask, touched := uint64(len(t.slots)-1), uint64(0)
	for i := range keys {
		found[i] = t.slots[hashWord(binary.BigEndian.Uint64(keys[i][:]))&mask]
	}
	for _, n := range found[:len(keys)] {
		touched += t.entries[max(n, 1)-1].word
	}
	t.touched = touched
}

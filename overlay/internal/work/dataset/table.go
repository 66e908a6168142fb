package dataset

import (
	"bytes"
	"cmp"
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
	hi, lo := bits.Mul64(word^wordSeed, 0x9e3779b97f4a7c15)
	hi, lo = bits.Mul64(hi^lo, 0xd6e8feb86659fd93)
	return hi ^ lo
}

// find returns the place of a key's value, which is valid until the next call. If the key is new, the value is zero.
func (t *table[V]) find(key []byte) (value *V, isNew bool) {
	if 2*len(t.entries) >= len(t.slots) {
		t.grow()
	}
	word, mask := wordOf(key), uint64(len(t.slots)-1)
	for i := hashOf(word, key) & mask; ; i = (i + 1) & mask {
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
	for i := range t.short {
		t.short[i] = byte(e.word >> (56 - 8*i))
	}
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

package dataset

import (
	"bytes"
	"cmp"
	"container/heap"
	"encoding/binary"
	"slices"
	"unsafe"
)

// sorter sorts rows by their encoded keys. Rows with the same key keep their order, so the result does not depend on when it spills.
//
// It is not shuffle.Sorter, which always goes through a compressed file, and whose largest record shrinks with its memory.
type sorter struct {
	spill
	byValue bool // rows with the same key are sorted by their values
	data    []byte
	items   []item
	runs    []extent // sorted, in the order in which they were added
}

// item is a row in the data of a sorter.
type item struct {
	word           uint64 // see wordOf
	at             uint32
	keyLen, length uint32
}

// wordOf returns the first 8 bytes of a key as a number, padded with zeros. Keys with different words sort as their words do.
func wordOf(key []byte) (word uint64) {
	if len(key) >= 8 {
		return binary.BigEndian.Uint64(key)
	}
	for i, b := range key {
		word |= uint64(b) << (56 - 8*i)
	}
	return word
}

func newSorter(t *Task, byValue bool) *sorter { return &sorter{spill: spill{t: t}, byValue: byValue} }

func (s *sorter) add(key, value Raw) {
	s.t.checkSize(key, value)
	s.items = append(s.items, item{wordOf(key), uint32(len(s.data)), uint32(len(key)), uint32(len(key) + len(value))})
	s.data = append(append(s.data, key...), value...)
	if len(s.data)+len(s.items)*int(unsafe.Sizeof(item{})) > s.t.work/2 { // growing slices may take twice what they hold
		s.writeRun()
	}
}

func (s *sorter) key(i item) Raw { return s.data[i.at : i.at+i.keyLen] }

func (s *sorter) value(i item) Raw { return s.data[i.at+i.keyLen : i.at+i.length] }

func (s *sorter) sort() {
	slices.SortFunc(s.items, func(a, b item) int {
		if a.word != b.word {
			return cmp.Compare(a.word, b.word)
		}
		c := bytes.Compare(s.key(a), s.key(b))
		if c == 0 && s.byValue {
			c = bytes.Compare(s.value(a), s.value(b))
		}
		return cmp.Or(c, cmp.Compare(a.at, b.at), cmp.Compare(a.length, b.length))
	})
}

// writeRun moves the rows in memory to the file.
func (s *sorter) writeRun() {
	s.sort()
	start := s.size
	var b []byte
	for n, i := range s.items {
		if b = appendRecord(b, s.key(i), s.value(i)); len(b) >= 8*readAhead || n == len(s.items)-1 {
			s.write(b)
			b = b[:0]
		}
	}
	s.runs = append(s.runs, extent{start, s.size - start})
	s.data, s.items = s.data[:0], s.items[:0]
}

// each emits all rows in order. Nothing can be added afterwards.
func (s *sorter) each(emit func(key, value Raw)) {
	if len(s.runs) == 0 {
		s.sort()
		for _, i := range s.items {
			s.t.poll()
			emit(s.key(i), s.value(i))
		}
		return
	}
	s.writeRun()
	s.data, s.items = nil, nil
	// Each run that is read takes a buffer. While there are too many, neighbours are merged, which keeps the order of equal keys.
	for most := max(s.t.work/(2*readAhead), 8); len(s.runs) > most; {
		var merged []extent
		for runs := range slices.Chunk(s.runs, most) {
			merged = append(merged, s.mergeToFile(runs))
		}
		s.runs = merged
	}
	s.merge(s.runs, emit)
}

func (s *sorter) mergeToFile(runs []extent) extent {
	start := s.size
	var b []byte
	s.merge(runs, func(key, value Raw) {
		if b = appendRecord(b, key, value); len(b) >= 8*readAhead {
			s.write(b)
			b = b[:0]
		}
	})
	s.write(b)
	return extent{start, s.size - start}
}

func (s *sorter) merge(runs []extent, emit func(key, value Raw)) {
	h := &heads{byValue: s.byValue}
	for i, run := range runs {
		r := &head{run: i}
		if r.reset(s.open(run)); r.next() {
			h.all = append(h.all, r)
		}
		s.t.must(r.err)
	}
	heap.Init(h)
	for len(h.all) > 0 {
		s.t.poll()
		r := h.all[0]
		if emit(r.key, r.value); r.next() {
			heap.Fix(h, 0)
		} else {
			s.t.must(r.err)
			heap.Pop(h)
		}
	}
}

// head is the next row of a run.
type head struct {
	recordReader
	run int
}

// heads is a heap of runs, with the least row first.
type heads struct {
	all     []*head
	byValue bool
}

func (h *heads) Len() int      { return len(h.all) }
func (h *heads) Swap(i, j int) { h.all[i], h.all[j] = h.all[j], h.all[i] }
func (h *heads) Push(x any)    { h.all = append(h.all, x.(*head)) }

func (h *heads) Pop() any {
	last := h.all[len(h.all)-1]
	h.all = h.all[:len(h.all)-1]
	return last
}

func (h *heads) Less(i, j int) bool {
	a, b := h.all[i], h.all[j]
	c := bytes.Compare(a.key, b.key)
	if c == 0 && h.byValue {
		c = bytes.Compare(a.value, b.value)
	}
	return c < 0 || c == 0 && a.run < b.run
}

package dataset

import (
	"iter"
	"reflect"
	"unsafe"

	"github.com/chorus-net/chorus/compute/shuffle"
	"github.com/chorus-net/chorus/overlay/internal/work/blocks"
	"github.com/chorus-net/chorus/overlay/internal/work/steps"
)

// Place says where a line begins.
type Place struct {
	Input  string // path of the file, or key
	Offset int64  // in bytes
}

// The coders of the sources. Their types cannot be refused.
var (
	placeKeys, _  = Keys[Place]()
	nameKeys, _   = Keys[string]()
	textValues, _ = Values[string]()
	fileValues, _ = Values[[]byte]()
)

// records calls emit with each record of the task's pieces of inputs.
func records(t *Task, emit func(input string, r shuffle.Record)) {
	t.must(t.step.Records(t.ctx, func(input string, all iter.Seq2[shuffle.Record, error]) (failed error) {
		defer func() { failed = t.err }() // so that the engine reads no further piece
		defer t.catch()                   // so that it closes the input
		t.line.count = -1
		for r, err := range all {
			t.must(err)
			t.poll()
			emit(input, r)
		}
		return nil
	}))
}

func lines(t *Task) views {
	return viewsOf(t, func(emit func(Place, string)) {
		records(t, func(input string, r shuffle.Record) {
			l := &t.line
			if l.count++; l.count == 0 {
				l.first = r.Offset
			}
			l.place, l.text = Place{input, r.Offset}, string(r.Data)
			emit(l.place, l.text)
		})
		t.line = lineCount{}
	}, placeKeys, textValues)
}

func files(t *Task) views {
	return viewsOf(t, func(emit func(string, []byte)) {
		records(t, func(input string, r shuffle.Record) { emit(input, append([]byte{}, r.Data...)) })
	}, nameKeys, fileValues)
}

func rowsOf(sections []*steps.Section) (n int64) {
	for _, s := range sections {
		n += s.Rows
	}
	return n
}

// each calls emit with the encoded rows of a section, until it returns false.
func (r *recordReader) each(t *Task, s *steps.Section, emit func(key, value Raw) bool) {
	from, err := s.Open()
	t.must(err)
	for r.reset(from); r.next() && emit(r.key, r.value); {
		t.poll()
	}
	t.must(r.err)
}

// read returns the rows that earlier steps have written for this task. Those of a kept set come from the peer's memory if they fit there.
func read[K, V any](t *Task, e *expr, keys *Coder[K], values *Coder[V]) Stream[K, V] {
	return func(emit func(K, V)) {
		var r recordReader
		emit = unchanged(t, e, values, emit)
		for _, s := range t.step.Reads[e.Read] {
			if e.Kept != 0 && !values.raw && s.Key != (blocks.Key{}) {
				if part := keptPart(t, e.Kept, s, keys, values); part != nil {
					for i := range part.keys {
						t.poll()
						emit(part.keys[i], part.values[i])
					}
					continue
				}
			}
			r.each(t, s, func(key, value Raw) bool {
				emit(keys.decode(t, key), values.decode(t, value))
				return true
			})
		}
	}
}

// part has the decoded rows of one block.
type part[K, V any] struct {
	keys   []K
	values []V
	sum    uint64 // of both, when they were decoded
}

// keptPart returns a block of a kept set, decoded. It returns nil if the block does not fit, or another task is using it.
//
// A function may change a value that holds a slice, a map or a pointer. So such a part is lent to one task at a time, and is dropped if it
// comes back changed. Each task thus sees what it would have read from the file.
func keptPart[K, V any](t *Task, set uint64, s *steps.Section, keys *Coder[K], values *Coder[V]) *part[K, V] {
	cache, flat := t.peer.cache, keys.flat && values.flat
	slot, isNew := cache.borrow(slotKey{s.Key, reflect.TypeFor[part[K, V]]()}, set, flat)
	if slot == nil {
		return nil
	}
	var p *part[K, V]
	sum := func() uint64 { return keys.sum(p.keys)*31 + values.sum(p.values) }
	if isNew {
		defer func() {
			if p == nil {
				cache.discard(slot)
			}
		}()
		if p = decodePart(t, slot, s, keys, values); p == nil {
			return nil
		}
		p.sum = sum()
		t.peer.fill(slot, p)
	} else {
		p = slot.value.(*part[K, V])
	}
	t.atEnd(func() { cache.giveBack(slot, sum() != p.sum) })
	return p
}

// decodePart decodes a block, and reserves memory for it as it goes. It returns nil if there is too little.
func decodePart[K, V any](t *Task, slot *slot, s *steps.Section, keys *Coder[K], values *Coder[V]) *part[K, V] {
	const every = 256 << 10 // bytes
	own := int(unsafe.Sizeof(*new(K)) + unsafe.Sizeof(*new(V)))
	rows := min(max(s.Rows, 0), s.Size/2) // a record has two bytes or more
	if !t.peer.cache.reserve(slot, rows*int64(own)) {
		return nil
	}
	p := &part[K, V]{keys: make([]K, 0, rows), values: make([]V, 0, rows)}
	owed, fits := 0, true
	new(recordReader).each(t, s, func(key, value Raw) bool {
		k, v := keys.own(t, key), values.own(t, value)
		p.keys, p.values = append(p.keys, k), append(p.values, v)
		if !keys.fixed || !values.fixed {
			owed += max(keys.size(k)+values.size(v)-own, 0)
		}
		if owed >= every {
			fits, owed = t.peer.cache.reserve(slot, int64(owed)), 0
		}
		return fits
	})
	if !fits || !t.peer.cache.reserve(slot, int64(owed)) {
		return nil
	}
	return p
}

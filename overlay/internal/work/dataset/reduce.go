package dataset

import (
	"bytes"
	"sync"
	"unsafe"
)

// Before a shuffle a task combines values until it has so many keys or bytes. It then writes them, and begins anew. These points decide
// how a sum of floats is grouped, so they are the same at all peers, whatever memory they have.
const (
	combineKeys  = 1 << 18
	combineBytes = 4 << 20 // of encoded keys and values
)

// reducer is a function that makes one value of two.
type reducer[V any] struct {
	name   string
	values *Coder[V]
	add    func(a, b V) V
	tables sync.Pool // of *table[V]; the next task does not have to grow its own
}

// NewReducer adds a function to a family that makes one value of two.
func NewReducer[V any](family *Family, name string, values *Coder[V], add func(a, b V) V) *Function {
	return family.add(&Function{name: name, types: shapeOf("reduce", values.shape), open: func(t *Task, e *expr) views {
		r := &reducer[V]{name: name, values: values, add: lawful(t, name, values, add)}
		switch e.Op {
		case opCombine:
			return viewsOf(t, r.combine(t, e), rawCoder, values)
		case opReduce:
			return viewsOf(t, r.reduce(t, e), rawCoder, values)
		default:
			return viewsOf(t, r.fold(t, e.In[0]), rawCoder, values)
		}
	}})
}

// input returns the rows of an expression with values of their own, so that add may change its arguments and return either.
func (r *reducer[V]) input(t *Task, e *expr) Stream[Raw, V] {
	in := open(t, e, rawCoder, r.values)
	if r.values.flat || e.Op == opRead && e.Kept == 0 {
		return in
	}
	return func(emit func(Raw, V)) { in(func(key Raw, v V) { emit(key, r.values.clone(t, v)) }) }
}

func (r *reducer[V]) newTable() *table[V] {
	if tab, ok := r.tables.Get().(*table[V]); ok {
		return tab
	}
	return new(table[V])
}

// gauge bounds the bytes of a table from above. Measuring the table after each call of add would take as long as its values are large, so
// the gauge adds up what has come in, and measures only when that reaches the limit.
type gauge[V any] struct {
	bytes, limit int
	entry        int         // bytes of each entry beside its key and value
	value        func(V) int // nil if entry includes the value
}

// full counts a row that is about to be added, and reports whether the table has no room for it.
func (g *gauge[V]) full(tab *table[V], key Raw, v V) bool {
	size := g.entry + len(key)
	if g.value != nil {
		size += g.value(v)
	}
	if g.bytes += size; g.bytes <= g.limit {
		return false
	}
	g.bytes = size + len(tab.entries)*g.entry + len(tab.long)
	for i := 0; g.value != nil && i < len(tab.entries); i++ {
		g.bytes += g.value(tab.entries[i].value)
	}
	if g.bytes <= g.limit*3/4 {
		return false
	}
	g.bytes = size
	return len(tab.entries) > 0
}

// combine returns fewer rows that reduce to the same.
func (r *reducer[V]) combine(t *Task, e *expr) Stream[Raw, V] {
	return func(emit func(Raw, V)) {
		tab, call := r.newTable(), call{name: r.name}
		defer t.blame(&call, func() string { return ", " + t.atEncoded(e, call.key) })
		g := gauge[V]{limit: combineBytes, value: func(v V) int {
			t.scratch = r.values.encode(t, t.scratch[:0], v)
			return len(t.scratch)
		}}
		most := t.combineKeys
		if r.values.fixed {
			most = min(most, combineBytes/max(r.values.bytes, 1)+1)
		}
		in := r.input(t, e.In[0])
		if r.values.fixed {
			direct := in
			in = func(emit func(Raw, V)) { tab.warmed(direct, emit) }
		}
		in(func(key Raw, v V) {
			if len(tab.entries) >= most || len(tab.long) > combineBytes || !r.values.fixed && g.full(tab, key, v) {
				tab.drain(emit)
			}
			r.put(tab, &call, key, v)
		})
		tab.drain(emit)
		r.tables.Put(tab)
	}
}

func (r *reducer[V]) put(tab *table[V], call *call, key Raw, v V) {
	if sum, isNew := tab.find(key); isNew {
		*sum = v
	} else {
		call.running, call.key = true, key
		*sum = r.add(*sum, v)
		call.running = false
	}
}

// reduce returns one row for each key, sorted. It adds a key's values strictly from first to last, so that its memory has no effect on the
// result: when the table is full, the sums so far go to a sorter, and all later values follow them there.
func (r *reducer[V]) reduce(t *Task, e *expr) Stream[Raw, V] {
	return func(emit func(Raw, V)) {
		tab, call := r.newTable(), call{name: r.name}
		defer t.blame(&call, func() string { return ", " + t.atEncoded(e, call.key) })
		g := gauge[V]{limit: t.work / 2, entry: int(unsafe.Sizeof(entry[V]{})) + 16}
		if !r.values.fixed {
			g.value = r.values.size
		}
		var rest *sorter
		var b []byte
		toSorter := func(key Raw, v V) {
			b = r.values.encode(t, b[:0], v)
			rest.add(key, b)
		}
		r.input(t, e.In[0])(func(key Raw, v V) {
			if rest == nil && g.full(tab, key, v) {
				rest = newSorter(t, false)
				tab.drain(toSorter)
				tab = nil
			}
			if rest != nil {
				toSorter(key, v)
			} else {
				r.put(tab, &call, key, v)
			}
		})
		if rest != nil {
			r.addSorted(decoded(t, rest.each, rawCoder, r.values), &call, emit)
			return
		}
		tab.sort()
		tab.drain(emit)
		r.tables.Put(tab)
	}
}

// fold returns one row with an empty key and the sum of all values, or no row if there are none.
func (r *reducer[V]) fold(t *Task, from *expr) Stream[Raw, V] {
	return func(emit func(Raw, V)) {
		in, call := r.input(t, from), call{name: r.name}
		defer t.blame(&call, nil)
		r.addSorted(func(emit func(Raw, V)) { in(func(_ Raw, v V) { emit(nil, v) }) }, &call, emit)
	}
}

// addSorted adds up the values of neighbouring rows with the same key.
func (r *reducer[V]) addSorted(in Stream[Raw, V], call *call, emit func(Raw, V)) {
	var last Raw
	var sum V
	begun := false
	in(func(key Raw, v V) {
		if begun && bytes.Equal(key, last) {
			call.running, call.key = true, key
			sum = r.add(sum, v)
			call.running = false
			return
		}
		if begun {
			emit(last, sum)
		}
		last, sum, begun = append(last[:0], key...), v, true
	})
	if begun {
		emit(last, sum)
	}
}

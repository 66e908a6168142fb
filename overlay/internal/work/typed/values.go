package typed

import "iter"

// values hands the values of one key after another to a function. It is made once, so that a key costs no closures.
type values[V any] struct {
	encoded iter.Seq[[]byte] // of the present key
	all     iter.Seq[V]      // the same, decoded
	err     error            // of the first value that could not be decoded; nothing follows it

	parse func([]byte) (V, error)
	yield func(V) bool // of the iteration that uses next; nil: none does
	next  func([]byte) bool
}

func newValues[V any](parse func([]byte) (V, error)) *values[V] {
	v := &values[V]{parse: parse}
	v.next = func(b []byte) bool { return v.give(b, v.yield) }
	v.all = func(yield func(V) bool) {
		if v.yield != nil {
			// Another iteration is under way, and with iter.Pull the two may take turns.
			v.encoded(func(b []byte) bool { return v.give(b, yield) })
			return
		}
		v.yield = yield
		v.encoded(v.next)
		v.yield = nil
	}
	return v
}

// give decodes a value for an iteration, and reports whether that wants another one.
func (v *values[V]) give(b []byte, yield func(V) bool) bool {
	value, err := v.parse(b)
	if err != nil {
		v.err = err
		return false
	}
	return yield(value)
}

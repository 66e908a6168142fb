package steps

import (
	"iter"
	"strings"
)

// shownKey is how many bytes of the heaviest key are reported.
const shownKey = 64

// tally counts the values that a reduce function takes. A reduce task has all values of its keys, so its heaviest key is exact.
type tally struct {
	sample   sampler
	heaviest []byte
	most     int64 // its values

	// These are for the present key. The functions are made once, so that a key costs no closure.
	values iter.Seq[[]byte]
	taken  int64
	yield  func([]byte) bool // of the iteration that is counted
	next   func([]byte) bool
	all    iter.Seq[[]byte]
}

func newTally() *tally {
	t := new(tally)
	t.next = func(value []byte) bool {
		t.taken++
		return t.yield(value)
	}
	t.all = func(yield func([]byte) bool) {
		if t.yield != nil { // another iteration is under way
			t.values(yield)
			return
		}
		t.yield = yield
		t.values(t.next)
		t.yield = nil
	}
	return t
}

// count begins a key, and returns its values.
func (t *tally) count(values iter.Seq[[]byte]) iter.Seq[[]byte] {
	t.values, t.taken = values, 0
	return t.all
}

// end ends a key.
func (t *tally) end(key []byte) {
	if n := t.sample.next(); n != nil {
		*n = t.taken
	}
	if t.taken > t.most {
		t.heaviest, t.most = append(t.heaviest[:0], key...), t.taken
	}
}

// report sets the figures about keys. text may be nil.
func (t *tally) report(f *figures, text func([]byte) []byte) {
	key := t.heaviest
	if text != nil && t.most > 0 {
		key = text(key)
	}
	f.Median, f.Most = t.sample.median(), t.most
	f.Heaviest = strings.ToValidUTF8(string(key[:min(len(key), shownKey)]), "\uFFFD")
}

package typed

import (
	"fmt"
	"iter"
	"runtime/debug"

	"github.com/chorus-net/chorus/compute/shuffle"
)

// recent holds values of keys that a map function emits often, and combines them before they are encoded and sorted. Most values of a text
// belong to few words.
//
// Each key has one place, by its hash, and shares it with others. One of them gets the place if two values in a row are not of the key that
// has it. The values of a key stay in order.
//
// Values have to be integers. Their sum is the same for each grouping, so that peers of other releases write the same blocks. That of
// floating-point numbers is not.
type recent[K, V any] struct {
	combine func(K, iter.Seq[V]) V
	parse   func([]byte) (K, error)
	places  []place[V]
	now     []V         // what the present call of combine gets
	all     iter.Seq[V] // the same
}

const (
	recentPlaces = 2048 // 256 KiB, which the cache of a processor holds
	recentValues = 12
	recentKey    = 29 // size of the longest key that is held
)

type place[V any] struct {
	key    [recentKey]byte
	size   uint8 // of the key
	count  uint8 // of its values
	again  bool  // the last value was of the key
	values [recentValues]V
}

// newRecent returns nil if the values are no integers.
func newRecent[K, V any](combine func(K, iter.Seq[V]) V, parse func([]byte) (K, error)) *recent[K, V] {
	switch any((*V)(nil)).(type) {
	case *int, *int64, *int32, *uint, *uint64, *uint32:
	default:
		return nil
	}
	r := &recent[K, V]{combine: combine, parse: parse}
	r.all = func(yield func(V) bool) {
		for _, v := range r.now {
			if !yield(v) {
				return
			}
		}
	}
	return r
}

// take takes a value, or reports that it has to be emitted. If another key has to leave its place, emit gets what that had.
func (r *recent[K, V]) take(key []byte, value V, emit func([]byte, V) error) (bool, error) {
	if len(key) > recentKey {
		return false, nil
	}
	if r.places == nil {
		r.places = make([]place[V], recentPlaces)
	}
	p := &r.places[shuffle.PartOf(key, recentPlaces)]
	if p.count == 0 || string(p.key[:p.size]) != string(key) {
		if p.again {
			p.again = false
			return false, nil
		}
		if err := r.leave(p, emit); err != nil {
			return false, err
		}
		p.size = uint8(copy(p.key[:], key))
	}
	if p.count == recentValues {
		sum, err := r.sum(p)
		if err != nil {
			return false, err
		}
		p.values[0], p.count = sum, 1
	}
	p.values[p.count] = value
	p.count++
	p.again = true
	return true, nil
}

// leave emits what a place has, and frees it.
func (r *recent[K, V]) leave(p *place[V], emit func([]byte, V) error) error {
	if p.count == 0 {
		return nil
	}
	sum, err := r.sum(p)
	if err != nil {
		return err
	}
	p.count = 0
	return emit(p.key[:p.size], sum)
}

// flush emits all that is held.
func (r *recent[K, V]) flush(emit func([]byte, V) error) error {
	for i := range r.places {
		if err := r.leave(&r.places[i], emit); err != nil {
			return err
		}
	}
	return nil
}

// sum combines the values of a place.
func (r *recent[K, V]) sum(p *place[V]) (sum V, err error) {
	if p.count == 1 {
		return p.values[0], nil
	}
	encoded := p.key[:p.size]
	key, err := r.parse(encoded)
	if err != nil {
		return sum, err
	}
	defer func() {
		if v := recover(); v != nil {
			failed := shuffle.NewFuncError(encoded, fmt.Errorf("%v", v))
			failed.Stack = debug.Stack()
			err = failed
		}
	}()
	r.now = p.values[:p.count]
	return r.combine(key, r.all), nil
}

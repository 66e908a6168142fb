package typed

import (
	"context"
	"iter"
	"slices"
	"testing"
)

// A function may read the values of a key in several ways at once, and each of them gets what it asked for.
func TestValuesReadInTurns(t *testing.T) {
	var got []string
	m := MapReduce[string, string, string]{Reduce: func(_ context.Context, _ string, values iter.Seq[string], emit func(string)) error {
		first, stopFirst := iter.Pull(values)
		defer stopFirst()
		second, stopSecond := iter.Pull(values)
		defer stopSecond()
		for _, next := range []func() (string, bool){first, second, first, second} {
			value, _ := next()
			emit(value)
		}
		for value := range values {
			emit(value)
			value, _ = first()
			emit(value)
		}
		return nil
	}}
	left := []string{"a", "b", "c", "d", "e", "f", "g", "h"}
	values := func(yield func([]byte) bool) { // as those of a merge: each value comes once, whoever asks
		for len(left) > 0 {
			value := left[0]
			left = left[1:]
			if !yield([]byte(value)) {
				return
			}
		}
	}
	reduce := m.With(t.Context()).Reduce
	err := reduce([]byte("key"), values, func(_, value []byte) error {
		got = append(got, string(value))
		return nil
	})
	if want := []string{"a", "b", "c", "d", "e", "f", "g", "h"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("%q %v, want %q", got, err, want)
	}
}

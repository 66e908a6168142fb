package dataset

import (
	"reflect"
	"slices"
	"testing"
)

func wantClone[T any](t *testing.T, v []T) {
	t.Helper()
	c, err := Values[[]T]()
	if err != nil || !c.numbers {
		t.Fatalf("%T is not taken for numbers: %v", v, err)
	}
	got, want := c.clone(new(Task), v), slices.Clone(v)
	if clear(v); !reflect.DeepEqual(got, want) || cap(got) != len(got) {
		t.Errorf("got %#v with room for %d, want %#v", got, cap(got), want)
	}
}

// The copy of a slice of numbers is equal, and shares nothing with it.
func TestCloneOfNumbers(t *testing.T) {
	wantClone(t, []int(nil))
	wantClone(t, []int{})
	wantClone(t, []int{1, -2, 1 << 30})
	wantClone(t, []byte("three"))
	wantClone(t, []int16{1, 2, 3})
	wantClone(t, []float64{0.5, -1})
}

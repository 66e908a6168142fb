package disk

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"testing"
)

// Values that a failed commit was to move are moved by a later one.
func TestValueLogMovesAgain(t *testing.T) {
	h := valueLogHome(t, Memory)
	o := h.o.withDefaults()
	opened, err := openSplitEngine(o.Memory.open(), filepath.Join(h.dir, valueLogDir), o)
	if err != nil {
		t.Fatal(err)
	}
	e := opened.(*splitEngine)
	defer e.Close()
	put := func(i int) error {
		name := fmt.Sprint(i)
		ops := []op{{key: recordKey(0, "k", name), value: []byte(largeValue(name, 1)), replacesLarge: true}}
		if i >= 5 {
			return e.tidy(ops)
		}
		return e.commit(ops)
	}
	for i := range 5 {
		if err := put(i); err != nil {
			t.Fatal(err)
		}
	}
	first := h.segments()[0]
	for i := 1; i < 5 && e.next() == nil; i++ { // until the first segment is to be collected
		if err := put(i); err != nil {
			t.Fatal(err)
		}
	}
	o.Memory.Fail(errors.New("refused"))
	if err := put(5); err == nil || len(e.ops) == 1 {
		t.Fatalf("%d changes, %v; want an error of a commit that moves values", len(e.ops), err)
	}
	o.Memory.Fail(nil)
	for i := range 4 {
		if err := put(5 + i); err != nil {
			t.Fatal(err)
		}
	}
	if slices.Contains(h.segments(), first) {
		t.Error("the segment is left")
	}
}

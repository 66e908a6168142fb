package steps

import (
	"slices"
	"testing"

	"github.com/chorus-net/chorus/compute/shuffle"
)

// A part with most of the bytes goes to several tasks. Together they read each block of the table that is spread once, and all blocks of
// the other one each.
func TestShareHeavy(t *testing.T) {
	// Tasks 0 to 5 read table a, and the others b.
	r := &Run{parts: 4, spec: &Spec{Spread: map[string]bool{"a": true, "b": false}, Heavy: 10}, reduces: make([]written, 4)}
	for i := range 8 {
		table := "a"
		if i > 5 {
			table = "b"
		}
		r.pieces = append(r.pieces, []piece{{Table: table}, {Table: table}})
		w := written{peer: "p", index: make(shuffle.Index, 4)}
		for p := range w.index {
			w.index[p].Records, w.index[p].Length = 1, 1
		}
		if i < 6 {
			w.index[2].Length = 9
		}
		r.maps = append(r.maps, w)
	}
	r.maps[3].index[2].Records = 0
	r.shareHeavy()
	r.shareHeavy() // does nothing
	var parts []int
	read := make(map[int]int) // how often the block of a task is read for part 2
	for i := range r.reduces {
		parts = append(parts, r.partOf(i))
		for _, b := range r.reduceTask(i).Blocks {
			if r.partOf(i) == 2 {
				read[b.Task]++
			}
		}
	}
	if !slices.Equal(parts, []int{0, 1, 2, 3, 2, 2, 2}) || r.stats.Reduces != 7 {
		t.Fatalf("the tasks read the parts %v", parts)
	}
	for i, want := range []int{1, 1, 1, 0, 1, 1, 4, 4} {
		if read[i] != want {
			t.Errorf("the block of task %d is read %d times, want %d", i, read[i], want)
		}
	}
	for i := range r.reduces {
		r.reduces[i].peer = "p"
	}
	if r.forgetPart(2); !slices.Equal(missing(r.reduces), []int{2, 4, 5, 6}) {
		t.Errorf("tasks %v run again", missing(r.reduces))
	}

	// No table may be spread, or a task has read both.
	for _, spoil := range []func(){func() { r.spec.Spread = nil }, func() { r.spec.Spread, r.pieces[7][0].Table = map[string]bool{"a": true}, "a" }} {
		spoil()
		r.shares, r.reduces = nil, make([]written, 4)
		if r.shareHeavy(); len(r.reduces) != 4 {
			t.Errorf("there are %d tasks, want 4", len(r.reduces))
		}
	}
}

package steps

import (
	"slices"
	"testing"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute/shuffle"
)

// A part with most of the bytes goes to several tasks. Together they read each block of the table that is spread once, and all blocks of
// the other one each.
func TestShareHeavy(t *testing.T) {
	// Tasks 0 to 5 read table a, and the others b.
	maps := &stage{Step: Step{Parts: 4, Sorted: true}, width: 8, space: new(space)}
	maps.link()
	for i := range maps.tasks {
		table := "a"
		if i > 5 {
			table = "b"
		}
		maps.pieces = append(maps.pieces, []piece{{Table: table}, {Table: table}})
		w := written{holders: []chord.PeerID{"p"}, index: make(shuffle.Index, 4)}
		for p := range w.index {
			w.index[p].Records, w.index[p].Length = 1, 1
		}
		if i < 6 {
			w.index[2].Length = 9
		}
		maps.tasks[i] = w
	}
	maps.tasks[3].index[2].Records = 0
	reducesOf := func(tables map[string]bool) *stage {
		s := &stage{Step: Step{Sorted: true}, width: 4, heavy: 10, reads: []edge{{from: maps, spread: true, tables: tables}}}
		s.link()
		s.shareHeavy()
		return s
	}
	s := reducesOf(map[string]bool{"a": true, "b": false})
	if s.shareHeavy() {
		t.Error("the parts were divided twice")
	}
	var parts []int
	read := make(map[int]int) // how often the block of a task is read for part 2
	for i := range s.tasks {
		if parts = append(parts, s.partOf(i)); s.partOf(i) == 2 {
			s.eachBlock(i, 0, func(from int, _ *written, _ *shuffle.Part) { read[from]++ })
		}
		s.tasks[i] = written{holders: []chord.PeerID{"p"}, index: make(shuffle.Index, 1)}
	}
	if !slices.Equal(parts, []int{0, 1, 2, 3, 2, 2, 2}) {
		t.Fatalf("the tasks read the parts %v", parts)
	}
	for i, want := range []int{1, 1, 1, 0, 1, 1, 4, 4} {
		if read[i] != want {
			t.Errorf("the block of task %d is read %d times, want %d", i, read[i], want)
		}
	}
	// A map task runs again, and gives other records for part 2.
	other := written{holders: []chord.PeerID{"p"}, index: slices.Clone(maps.tasks[0].index)}
	other.index[2].Sum[0]++
	if err := maps.accept(0, other, func(*stage, int) {}); err != nil {
		t.Fatal(err)
	}
	if again := s.missing(nil, func(chord.PeerID) bool { return false }); !slices.Equal(again, []int{2, 4, 5, 6}) {
		t.Errorf("tasks %v run again", again)
	}

	if s := reducesOf(map[string]bool{}); len(s.tasks) != 4 {
		t.Errorf("no table may be spread, and there are %d tasks", len(s.tasks))
	}
	maps.pieces[7][0].Table = "a"
	if s := reducesOf(map[string]bool{"a": true}); len(s.tasks) != 4 {
		t.Errorf("a task has read both tables, and there are %d tasks", len(s.tasks))
	}
}

package steps

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/compute/shuffle"
)

// Inputs of any sizes are cut into pieces that have each byte once, in order, and into as many tasks as there is work for.
func TestPlan(t *testing.T) {
	const mib, gib = 1 << 20, 1 << 30
	for _, c := range []struct {
		files int
		size  int64
		whole bool
		tasks int // at most, and half of it at least
		parts int
	}{
		{files: 0, parts: 1},
		{files: 3, size: 0, parts: 1},
		{files: 1, size: 10, tasks: 1, parts: 1},
		{files: 10_000, size: 100, tasks: 20, parts: 1}, // many small files are few tasks
		{files: 1, size: 8 * mib, tasks: 8, parts: 1},
		{files: 100, size: mib, tasks: 13, parts: 6},
		{files: 7, size: 20 * mib, whole: true, tasks: 7, parts: 8},
		{files: 1, size: 10 * gib, tasks: 1024, parts: 64},
		{files: 3, size: 1000 * gib, tasks: 1027, parts: 512},
	} {
		t.Run(fmt.Sprintf("%dx%d", c.files, c.size), func(t *testing.T) {
			inputs := make([]Input, c.files)
			for i := range inputs {
				inputs[i] = Input{Size: c.size, Format: shuffle.Format{Whole: c.whole}}
			}
			tasks, parts := DefaultSizes.cut(inputs, 0), DefaultSizes.Parts(int64(c.files)*c.size)
			if len(tasks) > c.tasks || len(tasks) < (c.tasks+1)/2 || parts != c.parts {
				t.Errorf("%d tasks and %d parts, want %d and %d", len(tasks), parts, c.tasks, c.parts)
			}
			input, at := 0, int64(0)
			for _, task := range tasks {
				if len(task) == 0 || len(task) > maxPieces {
					t.Errorf("a task of %d pieces", len(task))
				}
				for _, p := range task {
					if at == c.size {
						input, at = input+1, 0
					}
					if p.Input != input || p.Offset != at || p.Length <= 0 {
						t.Fatalf("%+v where byte %d of input %d is next", p, at, input)
					}
					at += p.Length
				}
			}
			if c.size > 0 && c.files > 0 && (input != c.files-1 || at != c.size) {
				t.Errorf("the pieces end at byte %d of input %d", at, input)
			}
		})
	}
}

// What tasks are told fits into their inputs, however long the names are and however many blocks there are.
func TestTasksFit(t *testing.T) {
	const most = 512 << 10
	inputs := make([]Input, 2000)
	for i := range inputs {
		inputs[i] = Input{Name: strings.Repeat("n", 4000), Size: 1, Version: strings.Repeat("v", 60)}
	}
	tasks := DefaultSizes.cut(inputs, 0)
	for i := range inputs {
		inputs[i].Name, inputs[i].Offer = "", inputs[i].Name
	}
	offered := DefaultSizes.cut(inputs, 0)
	tasks = append(tasks, offered...)
	for i := range tasks {
		if b, err := json.Marshal(&task{Run: make([]byte, 16), Owner: make([]byte, 40), Step: &stepTask{Pieces: tasks[i]}}); err != nil || len(b) > most {
			t.Fatalf("a map task of %d bytes, %v", len(b), err)
		}
	}
	blocks := make([]blockRange, maxMaps)
	reduce := stepTask{Peers: make([][]byte, 256), Reads: []taskRead{{Run: make([]byte, 16), Blocks: blocks}}}
	for i := range reduce.Peers {
		reduce.Peers[i] = make([]byte, 40)
	}
	for i := range blocks {
		blocks[i] = blockRange{Task: maxMaps, Peer: 255, Name: make([]byte, 16), At: 1 << 33, Size: 1 << 27, Sum: make([]byte, 32), Rows: 1 << 23}
	}
	if b, err := json.Marshal(&task{Run: make([]byte, 16), Owner: make([]byte, 40), Step: &reduce}); err != nil || len(b) > most {
		t.Errorf("a reduce task of %d bytes, %v", len(b), err)
	}
}

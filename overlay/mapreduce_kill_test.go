package overlay

import (
	"cmp"
	"context"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	gocmp "github.com/google/go-cmp/cmp"

	"github.com/chorus-net/chorus/compute/shuffle"
	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/overlay/client"
)

// victim is a peer that dies at a moment of a MapReduce.
type victim struct {
	at   string // "map", "between", "reduce" or "rows"
	node *Node
	kill sync.Once
	dead chan struct{}
}

// meet is called by each function with the step that it belongs to. The victim dies in its step, and the others wait until it
// has a task of that step.
func (v *victim) meet(ctx context.Context, step string) {
	if FromContext(ctx) == v.node {
		if v.at == step {
			v.die()
			<-ctx.Done()
		}
		return
	}
	if v.at == step {
		select {
		case <-v.dead:
		case <-time.After(giveUp): // the test says then what is missing
		}
	}
}

func (v *victim) die() {
	v.kill.Do(func() {
		go func() {
			v.node.Kill()
			close(v.dead)
		}()
	})
}

// A peer dies while it maps, between the steps, while it reduces, and when the rows are read. The rows are those of one machine.
func TestMapReduceSurvivesPeers(t *testing.T) {
	t.Parallel()
	pattern, want := books(t, 5, 60<<10)
	for _, at := range []string{"map", "between", "reduce", "rows"} {
		bubble.Sub(t, at, func(t *testing.T) {
			v := &victim{at: at, dead: make(chan struct{})}
			mapped := make(chan struct{}) // closed when the victim has mapped something
			noteMapped := sync.OnceFunc(func() { close(mapped) })
			words := MapReduce("words/v1", func(ctx context.Context, line Line, emit func(string, int)) error {
				if line.Offset == 0 {
					v.meet(ctx, "map")
				}
				if FromContext(ctx) == v.node {
					noteMapped()
				} else if at == "between" { // the others must not finish the step without it
					select {
					case <-mapped:
					case <-ctx.Done():
					}
				}
				for word := range strings.FieldsSeq(line.Text()) {
					emit(word, 1)
				}
				return nil
			}, func(ctx context.Context, _ string, counts iter.Seq[int], emit func(int)) error {
				v.meet(ctx, "reduce")
				emit(addUp(counts))
				return nil
			})
			cfg := Config{Workers: 1, Funcs: []AnyFunc{words}}
			a := joinTest(t, nil, cfg)
			makeSmall(a)
			joinTest(t, a, cfg)
			v.node = joinTest(t, a, cfg)
			var stats MapReduceStats
			in := Inputs{Files: []string{pattern}, Progress: func(s MapReduceStats) {
				stats = s
				if at == "between" && s.Step == "reduce" {
					v.die()
					<-v.dead
				}
			}}
			var rows []Pair[string, int]
			for row, err := range words.Run(t.Context(), a, in) {
				if err != nil {
					t.Fatal(err)
				}
				if rows = append(rows, row); len(rows) == 1 && at == "rows" {
					v.die()
					<-v.dead
				}
			}
			if d := gocmp.Diff(want, rows); d != "" {
				t.Error(d)
			}
			select {
			case <-v.dead:
			default:
				t.Error("the peer did not take part, so nothing was tested")
			}
			t.Logf("%+v", stats)
		})
	}
}

// A damaged block is noticed before its rows are, and the task that wrote it runs again.
func TestMapReduceDamagedBlocks(t *testing.T) { virtual(t, testMapReduceDamagedBlocks) }

func testMapReduceDamagedBlocks(t *testing.T) {
	pattern, want := books(t, 5, 60<<10)
	words := countWords("words/v1")
	a := joinTest(t, nil, Config{Workers: 1, Funcs: []AnyFunc{words}})
	makeSmall(a)
	damaged := make(map[string]bool)
	var again int
	in := Inputs{Files: []string{pattern}, Progress: func(s MapReduceStats) {
		again = s.Again
		if s.Done > 0 || s.Step == "map" || damaged[s.Step] {
			return
		}
		damaged[s.Step] = true
		dir, err := a.blocks.Dir()
		if err != nil {
			t.Fatal(err)
		}
		files, err := os.ReadDir(dir)
		if err != nil || len(files) == 0 {
			t.Fatalf("%d files, %v", len(files), err)
		}
		// Files are numbered, so the latest is of the last step.
		latest := slices.MaxFunc(files, func(x, y os.DirEntry) int {
			return cmp.Or(len(x.Name())-len(y.Name()), strings.Compare(x.Name(), y.Name()))
		})
		path := filepath.Join(dir, latest.Name())
		b, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		b[len(b)/2] ^= 1
		if err := os.WriteFile(path, b, 0o600); err != nil {
			t.Fatal(err)
		}
	}}
	if d := gocmp.Diff(want, rowsOf(t, words.Run(t.Context(), a, in))); d != "" {
		t.Error(d)
	}
	if !damaged["reduce"] || !damaged["rows"] || again < 2 {
		t.Errorf("damaged in %v, and %d tasks ran again", damaged, again)
	}
}

// With Verify three peers run each task, and what a single one answers falsely is outvoted.
func TestMapReduceVerified(t *testing.T) {
	if testing.Short() {
		t.Skip("takes ten seconds or more under the race detector")
	}
	virtual(t, testMapReduceVerified)
}

func testMapReduceVerified(t *testing.T) {
	pattern, want := books(t, 3, 20<<10)
	var liar *Node
	honest := countWords("words/v1")
	words := countWords("words/v1")
	words.functions.Map = func(ctx context.Context, input string, r shuffle.Record, emit func(string, int)) error {
		if FromContext(ctx) == liar {
			emit("lie", 1)
		}
		return honest.functions.Map(ctx, input, r, emit)
	}
	cfg := Config{Workers: 1, Funcs: []AnyFunc{words}}
	a := joinTest(t, nil, cfg)
	joinTest(t, a, cfg)
	liar = joinTest(t, a, cfg)
	files, err := client.OpenInputs(pattern)
	if err != nil {
		t.Fatal(err)
	}
	run, err := a.calls.MapReduce(t.Context(), client.MapReduceSpec{Func: words.Name(), Files: files, Verify: 3})
	if err != nil {
		t.Fatal(err)
	}
	defer run.Close()
	var rows []Pair[string, int]
	for row, err := range run.Rows(t.Context()) {
		if err != nil {
			t.Fatal(err)
		}
		n, err := strconv.Atoi(string(row.Value))
		if err != nil {
			t.Fatal(err)
		}
		rows = append(rows, Pair[string, int]{string(row.Key), n})
	}
	if d := gocmp.Diff(want, rows); d != "" {
		t.Error(d)
	}
}

package overlay

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/chorus-net/chorus/compute/worker"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/work/steps"
)

// countWords counts how often each word occurs.
func countWords(name string) *MapReducer[string, int, int] {
	return MapReduce(name, func(_ context.Context, line Line, emit func(string, int)) error {
		for word := range strings.FieldsSeq(line.Text()) {
			emit(word, 1)
		}
		return nil
	}, func(_ context.Context, _ string, counts iter.Seq[int], emit func(int)) error {
		emit(addUp(counts))
		return nil
	}).Combine(func(_ string, counts iter.Seq[int]) int { return addUp(counts) })
}

func addUp(counts iter.Seq[int]) (sum int) {
	for n := range counts {
		sum += n
	}
	return sum
}

// smallSizes make many tasks of small inputs.
var smallSizes = steps.Sizes{Piece: 16 << 10, Least: 16 << 10, Part: 64 << 10}

// makeSmall makes a peer divide small inputs, and use files as it does for large ones.
func makeSmall(n *Node) {
	n.steps.Sizes, n.steps.Bounds = smallSizes, steps.Bounds{Sort: 4 << 20, Part: 4 << 10, Sources: 3}
}

// books writes text files of about so many bytes, and returns a pattern for them with the rows that one machine gets.
func books(t testing.TB, files, size int) (pattern string, want []Pair[string, int]) {
	dir := t.TempDir()
	random := rand.New(rand.NewPCG(1, 2))
	counts := make(map[string]int)
	for i := range files {
		var text strings.Builder
		for text.Len() < size {
			word := fmt.Sprintf("w%d", int(random.ExpFloat64()*300))
			counts[word]++
			text.WriteString(word)
			text.WriteByte(" \n"[random.IntN(8)/7])
		}
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprintf("%03d.txt", i)), []byte(text.String()), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for word, n := range counts {
		want = append(want, Pair[string, int]{word, n})
	}
	slices.SortFunc(want, func(a, b Pair[string, int]) int { return strings.Compare(a.Key, b.Key) })
	return filepath.Join(dir, "*.txt"), want
}

// rowsOf reads all rows.
func rowsOf[K, V any](t testing.TB, rows iter.Seq2[Pair[K, V], error]) (list []Pair[K, V]) {
	t.Helper()
	for row, err := range rows {
		if err != nil {
			t.Fatal(err)
		}
		list = append(list, row)
	}
	return list
}

// One peer and three give the rows of one machine, in the same order.
func TestMapReduce(t *testing.T) { virtual(t, testMapReduce) }

func testMapReduce(t *testing.T) {
	words := countWords("words/v1")
	pattern, want := books(t, 7, 50<<10)
	cfg := Config{Workers: 1, Funcs: []AnyFunc{words}}
	a := joinTest(t, nil, cfg)
	makeSmall(a)
	in := Inputs{Files: []string{pattern}}
	if d := cmp.Diff(want, rowsOf(t, words.Run(t.Context(), a, in))); d != "" {
		t.Errorf("one peer: %s", d)
	}
	joinTest(t, a, cfg)
	c := joinTest(t, a, cfg)
	makeSmall(c)
	if d := cmp.Diff(want, rowsOf(t, words.Run(t.Context(), c, in))); d != "" {
		t.Errorf("three peers: %s", d)
	}
}

// forgetful runs a MapReduce, but loses the result of each first attempt after its block was written.
type forgetful struct {
	*MapReducer[string, int, int]
	attempts sync.Map // counts them, by input
}

func (f *forgetful) register(r *worker.Registry) error {
	return f.functions.Register(r, f.name, func(ctx context.Context, input []byte, open steps.Open) ([]byte, error) {
		out, err := FromContext(ctx).steps.Task(ctx, input, open)
		if _, again := f.attempts.LoadOrStore(string(input), true); !again && err == nil {
			return nil, &worker.Elsewhere{Err: errors.New("the result is lost")}
		}
		return out, err
	})
}

// Blocks of attempts that did not count are never read, though they lie beside those that did.
func TestMapReduceReadsWhatCounted(t *testing.T) { virtual(t, testMapReduceReadsWhatCounted) }

func testMapReduceReadsWhatCounted(t *testing.T) {
	var calls atomic.Int32
	tags := &forgetful{MapReducer: MapReduce("tags/v1", func(_ context.Context, _ Line, emit func(string, int)) error {
		emit(fmt.Sprintf("call %d", calls.Add(1)), 1)
		return nil
	}, func(_ context.Context, _ string, counts iter.Seq[int], emit func(int)) error {
		emit(int(calls.Add(1)))
		return nil
	})}
	a := joinTest(t, nil, Config{Workers: 1, Funcs: []AnyFunc{tags}})
	rows := rowsOf(t, tags.Run(t.Context(), a, Inputs{Files: []string{file(t, "a", []byte("one line"))}}))
	// Calls 1 and 3 were those of attempts whose results were lost.
	if want := []Pair[string, int]{{"call 2", 4}}; !cmp.Equal(rows, want) {
		t.Errorf("got %v, want %v", rows, want)
	}
}

// A guest has a member run its MapReduce, and reads the files itself.
func TestMapReduceOfGuest(t *testing.T) { virtual(t, testMapReduceOfGuest) }

func testMapReduceOfGuest(t *testing.T) {
	words := countWords("words/v1")
	nodes := closedRing(t, 2, func(c *Config) {
		gossiping(c)
		c.Funcs = []AnyFunc{words}
	})
	for _, n := range nodes {
		makeSmall(n)
	}
	g := asGuest(t, nodes[0], "submit", nil)
	pattern, want := books(t, 4, 50<<10)
	if d := cmp.Diff(want, rowsOf(t, words.Run(t.Context(), g, Inputs{Files: []string{pattern}}))); d != "" {
		t.Error(d)
	}
	if jobs, err := g.Jobs(t.Context()); err != nil || len(jobs) != 1 || jobs[0].Done != jobs[0].Tasks {
		t.Errorf("the guest sees %+v, %v; want the run as one job", jobs, err)
	}
	reader := asGuest(t, nodes[0], "read", nil)
	for _, err := range words.Run(t.Context(), reader, Inputs{Files: []string{pattern}}) {
		wantCode(t, err, client.CodeRefused)
	}
}

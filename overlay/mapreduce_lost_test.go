package overlay

import (
	"context"
	"flag"
	"iter"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	gocmp "github.com/google/go-cmp/cmp"
)

var mapReduceKills = flag.Int("mapreduce.kills", 3, "number of runs of a MapReduce in which one of five peers dies")

// work counts the calls of the functions of a MapReduce, by the peers that made them.
type work struct {
	mu     sync.Mutex
	all    int
	of     map[*Node]int
	killAt int // so many calls of all peers after which the victim dies; 0: never
	victim *Node
	lost   int // calls of the victim until then
}

func (w *work) done(n *Node) {
	time.Sleep(100 * time.Microsecond) // so that all peers take part
	w.mu.Lock()
	defer w.mu.Unlock()
	w.all++
	w.of[n]++
	if w.all == w.killAt {
		w.lost = w.of[w.victim]
		go w.victim.Kill()
	}
}

// One of five peers dies at any moment. The rows are those of one machine, and little more than what the peer had done is done again.
func TestMapReduceLostWork(t *testing.T) {
	if testing.Short() {
		t.Skip("starts many rings")
	}
	virtual(t, testMapReduceLostWork)
}

func testMapReduceLostWork(t *testing.T) {
	pattern, want := books(t, 5, 60<<10)
	random := rand.New(rand.NewPCG(1, 2))
	// run returns what was done, with a peer that dies after so many calls.
	run := func(killAt int) *work {
		w := &work{killAt: killAt, of: make(map[*Node]int)}
		words := MapReduce("words/v1", func(ctx context.Context, line Line, emit func(string, int)) error {
			w.done(FromContext(ctx))
			for word := range strings.FieldsSeq(line.Text()) {
				emit(word, 1)
			}
			return nil
		}, func(ctx context.Context, _ string, counts iter.Seq[int], emit func(int)) error {
			w.done(FromContext(ctx))
			emit(addUp(counts))
			return nil
		})
		cfg := Config{Workers: 1, Funcs: []AnyFunc{words}}
		a := joinTest(t, nil, cfg)
		makeSmall(a)
		for range 4 {
			w.victim = joinTest(t, a, cfg)
		}
		if d := gocmp.Diff(want, rowsOf(t, words.Run(t.Context(), a, Inputs{Files: []string{pattern}}))); d != "" {
			t.Error(d)
		}
		return w
	}
	needed := run(0).all
	lost, again := 0, 0
	for range *mapReduceKills {
		w := run(1 + random.IntN(needed*9/10))
		lost, again = lost+w.lost, again+w.all-needed
		t.Logf("of %d calls, the dead peer had made %d after %d, and %d were made again", needed, w.lost, w.killAt, w.all-needed)
	}
	if 4*again > 5*lost {
		t.Errorf("%d calls were lost, and %d made again", lost, again)
	}
}

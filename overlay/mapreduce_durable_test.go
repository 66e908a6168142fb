package overlay

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// gate counts calls of functions, and holds one of them back until it is open. So a job gets far, and does not end.
type gate struct {
	calls atomic.Int64
	open  atomic.Bool
}

func (g *gate) pass(ctx context.Context, held bool) error {
	g.calls.Add(1)
	for held && !g.open.Load() {
		if !mesh.Sleep(ctx, 5*time.Millisecond) {
			return ctx.Err()
		}
	}
	return nil
}

// countGated counts the words of books. The gates hold back the first line of the first file, and one of the words. Each line takes
// a moment, so that all peers get some.
func countGated(maps, reduces *gate) *MapReducer[string, int, int] {
	return MapReduce("gated/v1", func(ctx context.Context, line Line, emit func(string, int)) error {
		for word := range strings.FieldsSeq(line.Text()) {
			emit(word, 1)
		}
		time.Sleep(200 * time.Microsecond)
		return maps.pass(ctx, line.Offset == 0 && strings.HasSuffix(line.Input, "000.txt"))
	}, func(ctx context.Context, word string, counts iter.Seq[int], emit func(int)) error {
		emit(addUp(counts))
		return reduces.pass(ctx, word == "w0")
	})
}

// linesOf counts the lines of some files.
func linesOf(t *testing.T, pattern string) (lines int) {
	t.Helper()
	files, err := client.OpenInputs(pattern)
	if err != nil {
		t.Fatal(err)
	}
	for i := range files {
		text := make([]byte, files[i].Size)
		if err := files[i].ReadRange(t.Context(), text, 0); err != nil {
			t.Fatal(err)
		}
		lines += len(bytes.Split(bytes.TrimSuffix(text, []byte("\n")), []byte("\n")))
	}
	return lines
}

// durableRing starts nodes that divide small inputs.
func durableRing(t *testing.T, size int, f AnyFunc) []*Node {
	cfg := Config{Workers: 1, Funcs: []AnyFunc{f}, ReplaceAfter: time.Second}
	nodes := ringOf(t, size, cfg)
	for _, n := range nodes {
		makeSmall(n)
	}
	wait.Until(t, "all peers", func() error { return alike(nodes, min(size, 3)) })
	return nodes
}

// awaitStep waits until a durable run has saved that so many tasks of a step are done.
func awaitStep(t *testing.T, n *Node, job, step string, done int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), giveUp)
	defer cancel()
	reached := false
	_, err := n.calls.MapReduce(ctx, client.MapReduceSpec{Job: job, Progress: func(s MapReduceStats) {
		if s.Step == step && s.Done >= done {
			reached = true
			cancel()
		}
	}})
	if !reached {
		t.Fatalf("%d tasks of step %s were not reached: %v", done, step, err)
	}
}

// killOwner kills the node that owns a durable job, and returns the others.
func killOwner(t *testing.T, nodes []*Node, job string) []*Node {
	t.Helper()
	j, err := nodes[len(nodes)-1].Job(t.Context(), job)
	if err != nil {
		t.Fatal(err)
	}
	at := slices.IndexFunc(nodes, func(n *Node) bool { return n.mesh.FormatID(n.mesh.Self.Peer) == j.Owner })
	if at < 0 {
		t.Fatalf("the owner is %s, of epoch %d", j.Owner, j.Epoch)
	}
	nodes[at].Kill()
	rest := slices.Delete(slices.Clone(nodes), at, at+1)
	wait.Until(t, "the others have its seats", func() error { return alike(rest, 3) })
	return rest
}

// The owner dies while others map, and the next one while they reduce. The rows are those of one machine, and each time only a part of
// the work is done again.
func TestDurableMapReduceOutlivesOwners(t *testing.T) {
	if testing.Short() {
		t.Skip("takes ten seconds or more under the race detector")
	}
	virtual(t, testDurableMapReduceOutlivesOwners)
}

func testDurableMapReduceOutlivesOwners(t *testing.T) {
	pattern, want := books(t, 5, 60<<10)
	lines := int64(linesOf(t, pattern))
	var maps, reduces gate
	words := countGated(&maps, &reduces)
	nodes := durableRing(t, 5, words)
	job, err := words.Start(t.Context(), nodes[0], Inputs{Files: []string{pattern}})
	if err != nil {
		t.Fatal(err)
	}
	awaitStep(t, nodes[1], job, "map", 10)
	nodes = killOwner(t, nodes, job)
	maps.open.Store(true)
	awaitStep(t, nodes[1], job, "reduce", 1)
	first := maps.calls.Load() - lines
	nodes = killOwner(t, nodes, job)
	reduces.open.Store(true)
	for _, n := range nodes[:2] {
		if d := cmp.Diff(want, rowsOf(t, words.Result(t.Context(), n, job))); d != "" {
			t.Error(d)
		}
	}
	second := maps.calls.Load() - lines - first
	j, err := nodes[0].Job(t.Context(), job)
	if err != nil || j.Epoch < 3 || j.State != "done" {
		t.Errorf("the job: %+v, %v; want one that a third owner has ended", j, err)
	}
	t.Logf("of %d lines %d were mapped again, then %d; %d owners", lines, first, second, j.Epoch)
	// On a busy machine an owner may be taken for dead, which costs more work.
	if j.Epoch == 3 && (first >= lines || second >= lines) {
		t.Errorf("%d lines were mapped again, then %d, of %d", first, second, lines)
	}
}

// The owner dies as soon as the run is under way, or when it is about to write the rows.
func TestDurableMapReduceOwnerDies(t *testing.T) {
	t.Parallel()
	pattern, want := books(t, 3, 30<<10)
	for name, calls := range map[string]int{"at the beginning": 0, "at the end": len(want)} {
		bubble.Sub(t, name, func(t *testing.T) {
			withDelay(t, 2*time.Millisecond) // or the run would end before the test looks
			var maps, reduces gate
			maps.open.Store(true)
			reduces.open.Store(true)
			words := countGated(&maps, &reduces)
			nodes := durableRing(t, 4, words)
			job, err := words.Start(t.Context(), nodes[0], Inputs{Files: []string{pattern}})
			if err != nil {
				t.Fatal(err)
			}
			wait.Until(t, "enough of the work is done", func() error {
				if done := reduces.calls.Load(); done < int64(calls) {
					return fmt.Errorf("%d calls", done)
				}
				return nil
			})
			nodes[0].Kill()
			if d := cmp.Diff(want, rowsOf(t, words.Result(t.Context(), nodes[1], job))); d != "" {
				t.Error(d)
			}
		})
	}
}

// An owner is taken for dead and goes on. The next one has its blocks, and only the rows of the next one count.
func TestDurableMapReduceDeposed(t *testing.T) {
	if testing.Short() {
		t.Skip("takes ten seconds or more under the race detector")
	}
	virtual(t, testDurableMapReduceDeposed)
}

func testDurableMapReduceDeposed(t *testing.T) {
	pattern, want := books(t, 3, 30<<10)
	var maps, reduces gate
	words := countGated(&maps, &reduces)
	nodes := durableRing(t, 3, words)
	job, err := words.Start(t.Context(), nodes[0], Inputs{Files: []string{pattern}})
	if err != nil {
		t.Fatal(err)
	}
	awaitStep(t, nodes[1], job, "map", 1)
	id, err := compute.ParseID(job)
	if err != nil {
		t.Fatal(err)
	}
	nodes[1].job.Durable.TakeOver(id)
	wait.Until(t, "another owner", func() error {
		if nodes[1].job.Durable.Owned(id) == nil {
			return errors.New("not yet")
		}
		return nil
	})
	maps.open.Store(true)
	reduces.open.Store(true)
	for _, n := range nodes {
		if d := cmp.Diff(want, rowsOf(t, words.Result(t.Context(), n, job))); d != "" {
			t.Errorf("at %s: %s", n.Name(), d)
		}
	}
	wait.Until(t, "only the rows are left", func() error { return onlyLeft(t, nodes, job, "rows") })
}

// onlyLeft returns an error if there is more of a durable run than the records of its job and those that are named.
func onlyLeft(t *testing.T, nodes []*Node, job string, allowed ...string) error {
	keys := nodes[0].kv.NewKeyIterator("_job/"+job+"/", "", 100).InBank(0)
	for {
		e, ok, err := keys.Next(t.Context())
		if err != nil {
			return err
		}
		if !ok {
			break
		}
		if name := strings.Split(e.Key, "/")[2]; !slices.Contains(append(allowed, "spec", "in", "out", "deaths"), name) {
			return fmt.Errorf("%s is left", e.Key)
		}
	}
	for _, n := range nodes {
		if runs, size := n.blocks.Size(); runs+int(size) != 0 {
			return fmt.Errorf("%s has %d bytes of %d runs", n.Name(), size, runs)
		}
	}
	return nil
}

// Who cancels a durable run leaves nothing of it, neither in the ring nor at its peers. Of one that has ended only the rows are left.
func TestDurableMapReduceLeavesNothing(t *testing.T) { virtual(t, testDurableMapReduceLeavesNothing) }

func testDurableMapReduceLeavesNothing(t *testing.T) {
	pattern, want := books(t, 3, 30<<10)
	var maps, reduces gate
	words := countGated(&maps, &reduces)
	nodes := durableRing(t, 2, words)
	job, err := words.Start(t.Context(), nodes[0], Inputs{Files: []string{pattern}})
	if err != nil {
		t.Fatal(err)
	}
	if err := onlyLeft(t, nodes, job); err == nil || !strings.Contains(err.Error(), "/file/") {
		t.Errorf("the ring has no copies of the files while the run goes on: %v", err)
	}
	if err := nodes[1].CancelJob(t.Context(), job); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "a cancelled run is gone", func() error { return onlyLeft(t, nodes, job) })
	for _, err := range words.Result(t.Context(), nodes[1], job) {
		if err == nil || !strings.Contains(err.Error(), "was cancelled") {
			t.Errorf("its rows: %v", err)
		}
	}
	maps.open.Store(true)
	reduces.open.Store(true)
	in := Inputs{Files: []string{pattern}, Durable: true, Progress: func(s MapReduceStats) { job = s.Job }}
	if d := cmp.Diff(want, rowsOf(t, words.Run(t.Context(), nodes[0], in))); d != "" {
		t.Error(d)
	}
	wait.Until(t, "only the rows are left", func() error { return onlyLeft(t, nodes, job, "rows") })
	if d := cmp.Diff(want, rowsOf(t, words.Result(t.Context(), nodes[1], job))); d != "" {
		t.Error(d)
	}
}

// What cannot be a durable run is refused with its reason, and a function that fails ends it.
func TestDurableMapReduceErrors(t *testing.T) { virtual(t, testDurableMapReduceErrors) }

func testDurableMapReduceErrors(t *testing.T) {
	failing := MapReduce("failing/v1", func(context.Context, Line, func(string, int)) error { return errors.New("it is bad") },
		func(context.Context, string, iter.Seq[int], func(int)) error { return nil })
	n := joinTest(t, nil, Config{Workers: 1, Funcs: []AnyFunc{failing, Func("echo2/v1", func(_ context.Context, in string) (string, error) { return in, nil })}})
	path := file(t, "a", []byte("one line"))
	for _, err := range failing.Run(t.Context(), n, Inputs{Files: []string{path}, Durable: true}) {
		if err == nil || !strings.Contains(err.Error(), "at byte 0: it is bad") {
			t.Errorf("a function that fails: %v", err)
		}
		wantCode(t, err, client.CodeTaskFailed)
	}
	unknown := countWords("unknown/v1")
	_, err := unknown.Start(t.Context(), n, Inputs{Files: []string{path}})
	wantCode(t, err, client.CodeUnknownFunction)
	plain, err := n.Submit(t.Context(), JobSpec{Code: Code{Func: "echo2"}, Inputs: [][]byte{[]byte(`"x"`)}, Durable: true})
	if err != nil {
		t.Fatal(err)
	}
	for job, code := range map[string]client.ErrorCode{strings.Repeat("0", 32): client.CodeNotFound, "x": client.CodeUsage, plain: client.CodeUsage} {
		for _, err := range failing.Result(t.Context(), n, job) {
			wantCode(t, err, code)
		}
	}
	for _, input := range []string{"x", `{"size":0}`, `{"size":1000000000000000}`} {
		led, err := n.Submit(t.Context(), JobSpec{Code: Code{Func: "mapreduce-durable"}, Inputs: [][]byte{[]byte(input)}, Durable: true})
		if err != nil {
			t.Fatal(err)
		}
		if j, err := n.Wait(t.Context(), led); err != nil || j.State != "failed" || !strings.Contains(j.Results[0].Error, "peer mapreduce --durable") {
			t.Errorf("a job that is no run, with %s: %+v, %v", input, j, err)
		}
	}
}

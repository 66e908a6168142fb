package overlay

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// holding is a function whose runs last until they are stopped; it counts those under
// way.
func holding(running *atomic.Int64) AnyFunc {
	return Func("hold/v1", func(ctx context.Context, in []byte) ([]byte, error) {
		if len(in) > 0 {
			return in, nil
		}
		running.Add(1)
		defer running.Add(-1)
		<-ctx.Done()
		return nil, ctx.Err()
	})
}

// A job that is not done by its deadline ends as expired, whether durable or not, and
// nothing of it runs on anywhere.
func TestDeadlineStopsTasksEverywhere(t *testing.T) { virtual(t, testDeadlineStopsTasksEverywhere) }

func testDeadlineStopsTasksEverywhere(t *testing.T) {
	var running atomic.Int64
	cfg := Config{Workers: 2, Funcs: []AnyFunc{holding(&running)}}
	a := joinTest(t, nil, cfg)
	joinTest(t, a, cfg)
	for _, durable := range []bool{false, true} {
		inputs := make([][]byte, 6)
		inputs[0] = []byte("brief")
		id, err := a.Submit(t.Context(), JobSpec{
			Code: Code{Func: "hold"}, Inputs: inputs, Durable: durable, Priority: 3, Deadline: 1500 * time.Millisecond,
		})
		if err != nil {
			t.Fatal(err)
		}
		job, err := a.Wait(t.Context(), id)
		if err != nil || job.State != "expired" || !strings.Contains(job.Why, "deadline") || job.Done > 1 || job.Priority != 3 || job.Deadline.IsZero() {
			t.Errorf("durable %t: %+v, %v", durable, job, err)
		}
		if e := job.Results[5].Error; !strings.Contains(e, "deadline") {
			t.Errorf("durable %t: the error of a task: %q", durable, e)
		}
		wait.Until(t, "its tasks stop", func() error {
			if n := running.Load(); n > 0 {
				return fmt.Errorf("%d tasks run on", n)
			}
			return nil
		})
	}
	for _, spec := range []JobSpec{{Priority: 10}, {Priority: -10}, {Priority: 256}, {Deadline: -1}} {
		spec.Code, spec.Inputs = Code{Func: "hold"}, make([][]byte, 1)
		if id, err := a.Submit(t.Context(), spec); codeOf(err) != string(client.CodeUsage) {
			t.Errorf("%+v: %s, %v", spec, id, err)
		}
	}
}

// Who waits for the outputs of a cancelled job gets an error, beside the outputs of the tasks that are done.
func TestWaitForCancelledJob(t *testing.T) { virtual(t, testWaitForCancelledJob) }

func testWaitForCancelledJob(t *testing.T) {
	var running atomic.Int64
	hold := holding(&running).(*Function[[]byte, []byte])
	a := joinTest(t, nil, Config{Workers: 2, Funcs: []AnyFunc{hold}})
	job, err := hold.Submit(t.Context(), a, []byte("brief"), nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "the tasks run", func() error {
		if j, err := a.Job(t.Context(), job.ID()); err != nil || j.Done != 1 || running.Load() != 2 {
			return fmt.Errorf("%+v, %w", j, err)
		}
		return nil
	})
	if err := a.CancelJob(t.Context(), job.ID()); err != nil {
		t.Fatal(err)
	}
	if outs, err := job.WaitAll(t.Context()); len(outs) != 3 || string(outs[0]) != "brief" || codeOf(err) != string(client.CodeJobCancelled) {
		t.Errorf("got %q, %v", outs, err)
	}
	if out, err := job.Wait(t.Context()); out != nil || codeOf(err) != string(client.CodeJobCancelled) {
		t.Errorf("the first task: got %q, %v", out, err)
	}
}

// A job that waits for busy workers says so, and how many tasks go before its own.
func TestWaitingJobTellsQueue(t *testing.T) { virtual(t, testWaitingJobTellsQueue) }

func testWaitingJobTellsQueue(t *testing.T) {
	var running atomic.Int64
	a := joinTest(t, nil, Config{Workers: 2, Funcs: []AnyFunc{holding(&running)}})
	submit := func(n, priority int) string {
		t.Helper()
		id, err := a.Submit(t.Context(), JobSpec{Code: Code{Func: "hold"}, Inputs: make([][]byte, n), Priority: priority})
		if err != nil {
			t.Fatal(err)
		}
		return id
	}
	jobs := []string{submit(5, 0), submit(1, 0), submit(4, 2), submit(1, 2), submit(1, 0)}
	for i, want := range []string{
		"", // it has the workers
		"all 2 workers of this peer are busy; 8 ahead in its queue, 5 of them with a higher priority",
		"all 2 workers of this peer are busy",
		"all 2 workers of this peer are busy; 4 ahead in its queue",
		"all 2 workers of this peer are busy; 9 ahead in its queue, 5 of them with a higher priority",
	} {
		if job, err := a.Job(t.Context(), jobs[i]); err != nil || job.Why != want || (job.State == "waiting") != (want != "") {
			t.Errorf("job %d is %s: %q, %v, want %q", i, job.State, job.Why, err, want)
		}
	}
}

// A job tells when and where the parts ran into which its tasks divided themselves.
func TestJobTellsRunsOfParts(t *testing.T) { virtual(t, testJobTellsRunsOfParts) }

func testJobTellsRunsOfParts(t *testing.T) {
	count := Divide("count/v1", func(_ context.Context, n int) (int, []int, error) {
		if n == 1 {
			return 1, nil, nil
		}
		return 0, []int{n / 2, n - n/2}, nil
	}, func(_ context.Context, sum int, parts []int) (int, error) {
		return sum + parts[0] + parts[1], nil
	})
	cfg := Config{Workers: 1, Funcs: []AnyFunc{count}}
	a := joinTest(t, nil, cfg)
	joinTest(t, a, cfg)
	h, err := count.Submit(t.Context(), a, 64)
	if err != nil {
		t.Fatal(err)
	}
	if n, err := h.Wait(t.Context()); n != 64 || err != nil {
		t.Fatalf("counted %d, %v", n, err)
	}
	job, err := a.Job(t.Context(), h.ID())
	if err != nil || job.Tasks != 127 || job.PartRuns < len(job.Parts) {
		t.Fatalf("%+v, %v", job, err)
	}
	ended := map[string]int{}
	for _, p := range job.Parts {
		if ended[p.Outcome]++; p.Peer == "" || p.Started.IsZero() || p.Task != 0 || p.Try < 1 {
			t.Errorf("a run of a part: %+v", p)
		}
	}
	if ended["ok"] != 126 || ended["forked"] < 62 {
		t.Errorf("runs of 126 parts, 62 of them divided: %v", ended)
	}
}

// A task that several peers run has the answer of most of them, and the job says who
// answered otherwise.
func TestVerifiedJobNamesLiars(t *testing.T) { virtual(t, testVerifiedJobNamesLiars) }

func testVerifiedJobNamesLiars(t *testing.T) {
	answer := func(prefix string) AnyFunc {
		return Func("say/v1", func(_ context.Context, in []byte) ([]byte, error) { return append([]byte(prefix), in...), nil })
	}
	a := joinTest(t, nil, Config{Workers: 1, Funcs: []AnyFunc{answer("so ")}})
	joinTest(t, a, Config{Workers: 1, Funcs: []AnyFunc{answer("so ")}})
	liar := joinTest(t, a, Config{Workers: 1, Funcs: []AnyFunc{answer("not so ")}})
	for _, durable := range []bool{false, true} {
		id, err := a.Submit(t.Context(), JobSpec{Code: Code{Func: "say"}, Inputs: numbered(8), Verify: 3, Durable: durable})
		if err != nil {
			t.Fatal(err)
		}
		job, err := a.Wait(t.Context(), id)
		if err != nil || job.State != "done" || job.Done != 8 || job.Verify != 3 {
			t.Fatalf("durable %t: %+v, %v", durable, job, err)
		}
		for i, r := range job.Results {
			if want := fmt.Sprintf("so input %d", i); string(r.Output) != want || len(r.Votes) != 3 || r.Peer == liar.ID() {
				t.Errorf("durable %t: %+v", durable, r)
			}
			peers := make(map[string]bool)
			for _, v := range r.Votes {
				if peers[v.Peer] = true; v.Agrees == (v.Peer == liar.ID()) {
					t.Errorf("durable %t, task %d: votes %+v", durable, i, r.Votes)
				}
			}
			if len(peers) != 3 {
				t.Errorf("durable %t, task %d: votes %+v", durable, i, r.Votes)
			}
		}
	}
	id, err := a.Submit(t.Context(), JobSpec{Code: Code{Func: "say"}, Inputs: numbered(1), Verify: 4})
	if err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "it says that it waits for a fourth peer", func() error {
		if job, err := a.Job(t.Context(), id); err != nil || job.State != "waiting" || job.Able != 3 || !strings.Contains(job.Why, "4 different peers") {
			return fmt.Errorf("%+v, %w", job, err)
		}
		return nil
	})
}

// A job tells when its tasks were stolen, durable or not.
func TestJobTellsSteals(t *testing.T) { virtual(t, testJobTellsSteals) }

func testJobTellsSteals(t *testing.T) {
	var bound, runs atomic.Int64
	bound.Store(4)
	a := joinTest(t, nil, Config{})
	joinTest(t, a, Config{Funcs: []AnyFunc{answering(&bound, &runs)}})
	for _, durable := range []bool{false, true} {
		submitted := time.Now().Truncate(time.Microsecond)
		id, err := a.Submit(t.Context(), JobSpec{Code: Code{Func: "answer"}, Inputs: append(numbered(3), []byte("bad 3")), Durable: durable})
		if err != nil {
			t.Fatal(err)
		}
		job, err := a.Wait(t.Context(), id)
		if err != nil || len(job.Results) != 4 || job.Failed != 1 {
			t.Fatalf("durable %t: %+v, %v", durable, job, err)
		}
		for _, r := range job.Results {
			if n := len(r.History); n == 0 || r.History[n-1].Left.Before(submitted) {
				t.Errorf("durable %t: %+v", durable, r)
			}
		}
	}
}

// A job does not wait for a task that hangs at one peer: another runs it, and the
// first run is stopped.
func TestStragglerIsOvertaken(t *testing.T) {
	t.Parallel()
	for _, durable := range []bool{false, true} {
		bubble.Sub(t, fmt.Sprintf("durable=%t", durable), func(t *testing.T) { stragglerIsOvertaken(t, durable) })
	}
}

func stragglerIsOvertaken(t *testing.T, durable bool) {
	var stuck, running atomic.Int64
	hang := Func("work/v1", func(ctx context.Context, _ []byte) ([]byte, error) {
		stuck.Add(1)
		running.Add(1)
		defer running.Add(-1)
		<-ctx.Done()
		return nil, ctx.Err()
	})
	work := Func("work/v1", func(ctx context.Context, in []byte) ([]byte, error) {
		for stuck.Load() == 0 { // the other one takes one, too
			if !mesh.Sleep(ctx, 5*time.Millisecond) {
				return nil, ctx.Err()
			}
		}
		return append([]byte("got "), in...), nil
	})
	a := joinTest(t, nil, Config{})
	joinTest(t, a, Config{Workers: 1, Funcs: []AnyFunc{work}})
	slow := joinTest(t, a, Config{Workers: 1, Funcs: []AnyFunc{hang}})
	id, err := a.Submit(t.Context(), JobSpec{Code: Code{Func: "work"}, Inputs: numbered(100), Durable: durable})
	if err != nil {
		t.Fatal(err)
	}
	job, err := a.Wait(t.Context(), id)
	if err != nil {
		t.Fatal(err)
	}
	if err := complete(job, 100); err != nil || job.Backups == 0 || job.Overtook == 0 || job.ByPeer[slow.ID()] > 0 {
		t.Errorf("%v; %d backups, %d first, %v", err, job.Backups, job.Overtook, job.ByPeer)
	}
	wait.Until(t, "the task that hangs is stopped", func() error {
		if n := running.Load(); n > 0 {
			return fmt.Errorf("%d run on", n)
		}
		return nil
	})
}

// A job of a prefix has a task for each key under it, and most run where their key is.
func TestEachKeyAtItsReplicas(t *testing.T) { virtual(t, testEachKeyAtItsReplicas) }

func testEachKeyAtItsReplicas(t *testing.T) {
	say := Func("say/v1", func(ctx context.Context, in []byte) ([]byte, error) {
		mesh.Sleep(ctx, time.Millisecond)
		return append([]byte("got "), in...), nil
	})
	cfg := Config{Workers: 1, Funcs: []AnyFunc{say}}
	nodes := settledRing(t, 5, cfg) // where keys are is to be the same before and after
	a := nodes[0]
	const keys = 60
	for i := range keys {
		// A peer sends tasks where it last heard that a key is. After a put it knows the present replicas.
		for _, n := range nodes {
			if _, err := n.Put(t.Context(), fmt.Sprintf("photos/%03d", i), []byte("x")); err != nil {
				t.Fatal(err)
			}
		}
	}
	if _, err := a.Put(t.Context(), "other", []byte("x")); err != nil {
		t.Fatal(err)
	}
	for _, durable := range []bool{false, true} {
		id, err := nodes[1].Submit(t.Context(), JobSpec{Code: Code{Func: "say"}, Each: "photos/", Durable: durable})
		if err != nil {
			t.Fatal(err)
		}
		job, err := nodes[1].Wait(t.Context(), id)
		if err != nil || job.State != "done" || job.Done != keys {
			t.Fatalf("durable %t: %+v, %v", durable, job, err)
		}
		near := 0
		for i, r := range job.Results {
			key := fmt.Sprintf("photos/%03d", i)
			if string(r.Output) != "got "+key {
				t.Errorf("task %d: %q", i, r.Output)
			}
			for _, p := range a.kv.HoldersOf(t.Context(), [][]byte{[]byte(key)})[0] {
				if a.mesh.FormatID(p) == r.Peer {
					near++
				}
			}
		}
		t.Logf("%d of %d ran where their key is", near, keys)
		if !durable && job.Near != near {
			t.Errorf("%d ran where their key is, %d are counted", near, job.Near)
		}
	}
	// Where nobody is busy, a task goes to its key.
	key := []byte("photos/000")
	replicas := a.kv.HoldersOf(t.Context(), [][]byte{key})[0]
	for _, n := range nodes {
		if slices.Contains(replicas, n.mesh.Self.Peer) {
			continue
		}
		wait.Until(t, "a task of a key runs at a replica", func() error {
			id, err := n.Submit(t.Context(), JobSpec{Code: Code{Func: "say"}, Inputs: [][]byte{key}, Keys: true})
			if err != nil {
				return err
			}
			if job, err := n.Wait(t.Context(), id); err != nil || job.Near != 1 || job.Results[0].Peer == n.ID() {
				return fmt.Errorf("%+v, %w", job, err)
			}
			return nil
		})
	}
	for code, spec := range map[string]JobSpec{
		string(client.CodeNotFound): {Each: "nothing/"},
		string(client.CodeUsage):    {Each: "photos/", Inputs: numbered(1)},
	} {
		spec.Code.Func = "say"
		if id, err := a.Submit(t.Context(), spec); codeOf(err) != code {
			t.Errorf("%+v: %s, %v", spec, id, err)
		}
	}
}

// A task that panics wherever it runs is tried at another peer, and then given up with the
// peer and the reason of each attempt; the others of its job go on.
func TestPoisonIsGivenUp(t *testing.T) { virtual(t, testPoisonIsGivenUp) }

func testPoisonIsGivenUp(t *testing.T) {
	poison := Func("poison/v1", func(_ context.Context, in []byte) ([]byte, error) {
		if len(in) == 0 {
			panic("it is poison")
		}
		return in, nil
	})
	cfg := Config{Workers: 1, Funcs: []AnyFunc{poison}}
	a := joinTest(t, nil, cfg)
	nodes := map[string]bool{a.ID(): true, joinTest(t, a, cfg).ID(): true, joinTest(t, a, cfg).ID(): true}
	for _, durable := range []bool{false, true} {
		id, err := a.Submit(t.Context(), JobSpec{Code: Code{Func: "poison"}, Inputs: [][]byte{nil, []byte("food")}, Durable: durable})
		if err != nil {
			t.Fatal(err)
		}
		job, err := a.Wait(t.Context(), id)
		if err != nil || job.State != "failed" || job.Done != 1 || job.Failed != 1 || len(job.Results) != 2 {
			t.Fatalf("durable %t: %+v, %v", durable, job, err)
		}
		bad := job.Results[0]
		if bad.State != "failed" || !strings.Contains(bad.Error, "it is poison") || string(job.Results[1].Output) != "food" {
			t.Errorf("durable %t: %+v", durable, job.Results)
		}
		crashed := 0
		for _, h := range bad.History {
			if h.Outcome == "crashed" {
				if crashed++; !strings.Contains(h.Error, "it is poison") || !nodes[h.Peer] {
					t.Errorf("durable %t: an attempt %+v", durable, h)
				}
			}
		}
		if crashed != 2 { // it panics everywhere in the same way
			t.Errorf("durable %t: %d attempts crashed: %+v", durable, crashed, bad.History)
		}
	}
}

// A task whose code returns an error runs again as often as its job allows, at another
// peer, and all attempts are known with their reasons.
func TestRetries(t *testing.T) {
	t.Parallel()
	for _, durable := range []bool{false, true} {
		bubble.Sub(t, fmt.Sprintf("durable=%t", durable), func(t *testing.T) { retries(t, durable) })
	}
}

func retries(t *testing.T, durable bool) {
	var met sync.Map // inputs that failed once
	cfg := Config{Workers: 1, Funcs: []AnyFunc{Func("moody/v1", func(_ context.Context, in []byte) ([]byte, error) {
		if _, again := met.LoadOrStore(string(in), true); !again || len(in) == 0 {
			return nil, fmt.Errorf("not in the mood for %q", in)
		}
		return in, nil
	})}}
	a := joinTest(t, nil, cfg)
	joinTest(t, a, cfg)
	run := func(input string, retries int) client.TaskResult {
		t.Helper()
		id, err := a.Submit(t.Context(), JobSpec{Code: Code{Func: "moody"}, Inputs: [][]byte{[]byte(input)}, Retries: retries, Durable: durable})
		if err != nil {
			t.Fatal(err)
		}
		job, err := a.Wait(t.Context(), id)
		if err != nil || len(job.Results) != 1 || job.State != job.Results[0].State {
			t.Fatalf("%+v, %v", job, err)
		}
		return job.Results[0]
	}
	failures := func(r client.TaskResult) (at []string) {
		for _, h := range r.History {
			if h.Outcome == "error" {
				if at = append(at, h.Peer); !strings.Contains(h.Error, "not in the mood") {
					t.Errorf("an attempt %+v", h)
				}
			}
		}
		return at
	}

	// A run may be lost with what it said, and a peer that is slow leaves the task to the
	// one it failed at: then another job shows it.
	n := 0
	wait.Until(t, "a task fails at one peer and ends at another", func() error {
		n++
		input := fmt.Sprintf("walk %d", n)
		r := run(input, 1)
		if r.State != "done" || string(r.Output) != input {
			t.Fatalf("with a retry: %+v", r)
		}
		last := r.History[len(r.History)-1]
		if at := failures(r); len(at) != 1 || last.Outcome != "ok" || last.Peer != r.Peer || at[0] == r.Peer {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
	for retries := range 2 {
		if r := run("", retries); r.State != "failed" || len(failures(r)) != 1+retries || !strings.Contains(r.Error, "not in the mood") {
			t.Errorf("%d retries used up: %+v", retries, r)
		}
	}
	for _, retries := range []int{-1, 9} {
		id, err := a.Submit(t.Context(), JobSpec{Code: Code{Func: "moody"}, Inputs: numbered(1), Retries: retries, Durable: durable})
		if codeOf(err) != string(client.CodeUsage) || !strings.Contains(err.Error(), "up to 8") {
			t.Errorf("%d retries: %s, %v", retries, id, err)
		}
	}
}

// Whoever submits thousands of jobs and then waits for one after the other finds them all.
func TestManyJobsAreKept(t *testing.T) { virtual(t, testManyJobsAreKept) }

func testManyJobsAreKept(t *testing.T) {
	double := Func("double/v1", func(_ context.Context, n int) (int, error) { return 2 * n, nil })
	n := joinTest(t, nil, Config{Workers: 2, Funcs: []AnyFunc{double}})
	jobs := make([]*Handle[int], 3000)
	for i := range jobs {
		var err error
		if jobs[i], err = double.Submit(t.Context(), n, i); err != nil {
			t.Fatal(err)
		}
	}
	for i, job := range jobs {
		if out, err := job.Wait(t.Context()); err != nil || out != 2*i {
			t.Fatalf("job %d: %d, %v", i, out, err)
		}
	}
}

// More callers than the scheduler's inbox has room for wait for their turn.
func TestJobsOfThousands(t *testing.T) { virtual(t, testJobsOfThousands) }

func testJobsOfThousands(t *testing.T) {
	n := joinTest(t, nil, Config{})
	held, release := make(chan struct{}), make(chan struct{})
	go n.job.Scheduler.Look(t.Context(), func(*compute.Scheduler) { close(held); <-release })
	<-held
	const callers = 20_000
	errs := make(chan error, callers)
	for range callers {
		go func() { errs <- n.job.Scheduler.Look(t.Context(), func(*compute.Scheduler) {}) }()
	}
	wait.Until(t, "there is no room", func() error {
		if s := n.job.Scheduler.Loop.Stats(); s.Refused == 0 {
			return fmt.Errorf("%+v", s)
		}
		return nil
	})
	close(release)
	for range callers {
		if err := <-errs; err != nil {
			t.Fatal(err)
		}
	}
}

func TestTaskForEachOrderedKey(t *testing.T) { virtual(t, testTaskForEachOrderedKey) }

func testTaskForEachOrderedKey(t *testing.T) {
	n, ctx := orderedRing(t, 1)[0], t.Context()
	for _, key := range []string{"bank/a/1", "bank/a/2", "bank/b"} {
		if _, err := n.Put(ctx, key, nil); err != nil {
			t.Fatal(err)
		}
	}
	id, err := n.Submit(ctx, JobSpec{Code: Code{Func: "echo"}, Each: "bank/a/"})
	if err != nil {
		t.Fatal(err)
	}
	job, err := n.Wait(ctx, id)
	if err != nil || job.Done != 2 || string(job.Results[0].Output) != "bank/a/1" || string(job.Results[1].Output) != "bank/a/2" {
		t.Errorf("%+v, %v", job, err)
	}
}

package overlay

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/overlay/internal/work/durable"
	"github.com/chorus-net/chorus/store"
)

// answering is a function whose runs wait until their number is below a bound, and
// are counted. Runs at a peer that was killed go on: they must not use anything up.
func answering(bound, runs *atomic.Int64) AnyFunc {
	return Func("answer/v1", func(ctx context.Context, in []byte) ([]byte, error) {
		runs.Add(1)
		n, err := strconv.ParseInt(string(in[bytes.LastIndexByte(in, ' ')+1:]), 10, 64)
		for err == nil && n >= bound.Load() {
			if !mesh.Sleep(ctx, 5*time.Millisecond) {
				return nil, ctx.Err()
			}
		}
		if bytes.HasPrefix(in, []byte("bad")) {
			return nil, errors.New("bad input")
		}
		return append([]byte("got "), in...), nil
	})
}

// numbered makes n inputs.
func numbered(n int) [][]byte {
	inputs := make([][]byte, n)
	for i := range inputs {
		inputs[i] = fmt.Appendf(nil, "input %d", i)
	}
	return inputs
}

// complete reports what is wrong with the results of a job of numbered inputs.
func complete(j Job, n int) error {
	if j.State != "done" || j.Done != n || len(j.Results) != n {
		return fmt.Errorf("job %+v", j)
	}
	for i, r := range j.Results {
		if want := fmt.Sprintf("got input %d", i); string(r.Output) != want || r.Index != i || r.State != "done" || r.Peer == "" {
			return fmt.Errorf("result %d: %+v", i, r)
		}
	}
	return nil
}

// A durable job outlives the peer that it was submitted at, and the one that continued
// it; any peer shows its results, each of them once.
func TestDurableOutlives(t *testing.T) { virtual(t, testDurableOutlives) }

func testDurableOutlives(t *testing.T) {
	const tasks = 40
	var bound, runs atomic.Int64
	cfg := Config{Workers: tasks, Funcs: []AnyFunc{answering(&bound, &runs)}, ReplaceAfter: time.Second}
	nodes := settledRing(t, 5, cfg)
	ctx := t.Context()
	id, err := nodes[0].Submit(ctx, JobSpec{Code: Code{Func: "answer"}, Inputs: numbered(tasks), Durable: true})
	if err != nil {
		t.Fatal(err)
	}
	live := nodes
	for done := int64(10); done < 30; done += 10 {
		bound.Store(done)
		var job Job
		wait.Until(t, fmt.Sprintf("%d results", done), func() error {
			var err error
			if job, err = live[len(live)-1].Job(t.Context(), id); err == nil && int64(job.Done) < done {
				err = fmt.Errorf("%d done at %s, epoch %d", job.Done, job.Owner, job.Epoch)
			}
			return err
		})
		at := slices.IndexFunc(live, func(n *Node) bool { return n.mesh.FormatID(n.mesh.Self.Peer) == job.Owner })
		if at < 0 {
			t.Fatalf("the owner is %s, of epoch %d", job.Owner, job.Epoch)
		}
		live[at].Kill()
		live = slices.Delete(slices.Clone(live), at, at+1)
		wait.Until(t, "the others have its seats", func() error { return alike(live, 3) })
	}
	bound.Store(tasks)
	for _, n := range live {
		job, err := n.Wait(ctx, id)
		if err == nil {
			err = complete(job, tasks)
		}
		if err != nil || job.Epoch < 3 {
			t.Errorf("at %s, epoch %d: %v", n.Name(), job.Epoch, err)
		}
	}
	t.Logf("%d runs of %d tasks", runs.Load(), tasks)
}

// Who is deposed, in the belief that it owns the job, commits nothing and stops.
func TestDurableDeposed(t *testing.T) { virtual(t, testDurableDeposed) }

func testDurableDeposed(t *testing.T) {
	var bound, runs atomic.Int64
	cfg := Config{Workers: 8, Funcs: []AnyFunc{answering(&bound, &runs)}}
	a := joinTest(t, nil, cfg)
	b := joinTest(t, a, cfg)
	ctx := t.Context()
	text, err := a.Submit(ctx, JobSpec{Code: Code{Func: "answer"}, Inputs: numbered(6), Durable: true})
	if err != nil {
		t.Fatal(err)
	}
	id, err := compute.ParseID(text)
	if err != nil {
		t.Fatal(err)
	}
	old := a.job.Durable.Owned(id)
	b.job.Durable.TakeOver(id)
	wait.Until(t, "another owner", func() error {
		if j := b.job.Durable.Owned(id); j == nil {
			return errors.New("not yet")
		}
		return nil
	})
	bound.Store(6) // both have results, and want to commit them
	for _, n := range []*Node{a, b} {
		job, err := n.Wait(ctx, text)
		if err == nil {
			err = complete(job, 6)
		}
		if err != nil || job.Owner != b.mesh.FormatID(b.mesh.Self.Peer) || job.Epoch < 2 {
			t.Errorf("at %s: %v, owner %s of epoch %d", n.Name(), err, job.Owner, job.Epoch)
		}
	}
	wait.Until(t, "the first owner stops", func() error {
		if j := a.job.Durable.Owned(id); j == old {
			return errors.New("it goes on")
		}
		return nil
	})
}

func TestDurableEnds(t *testing.T) { virtual(t, testDurableEnds) }

func testDurableEnds(t *testing.T) {
	var bound, runs atomic.Int64
	cfg := Config{Workers: 8, Funcs: []AnyFunc{answering(&bound, &runs)}}
	a := joinTest(t, nil, cfg)
	b := joinTest(t, a, cfg)
	ctx := t.Context()
	submit := func(inputs ...[]byte) string {
		t.Helper()
		id, err := a.Submit(ctx, JobSpec{Code: Code{Func: "answer"}, Inputs: inputs, Durable: true})
		if err != nil {
			t.Fatal(err)
		}
		return id
	}
	cancelled := submit(numbered(3)...)
	if err := b.CancelJob(t.Context(), cancelled); err != nil {
		t.Fatal(err)
	}
	if job, err := a.Wait(ctx, cancelled); err != nil || job.State != "cancelled" || job.Results[0].State != "cancelled" {
		t.Errorf("cancelled at another peer: %+v, %v", job, err)
	}
	wait.Until(t, "its tasks stop", func() error {
		if s, err := a.Jobs(t.Context()); err == nil && len(s) > 0 && s[0].State == "running" {
			return fmt.Errorf("%+v", s)
		}
		return nil
	})
	bound.Store(3)
	failed := submit([]byte("bad 0"), []byte("good 1"))
	if job, err := b.Wait(ctx, failed); err != nil || job.State != "failed" || job.Failed != 1 || job.Done != 1 ||
		!strings.Contains(job.Results[0].Error, "bad input") || string(job.Results[1].Output) != "got good 1" {
		t.Errorf("one of two failed: %+v, %v", job, err)
	}
	if job, err := b.Job(t.Context(), strings.Repeat("0", 32)); !errors.Is(err, ErrNotFound) {
		t.Errorf("a job that is none: %+v, %v", job, err)
	}
	if err := b.CancelJob(t.Context(), strings.Repeat("0", 32)); !errors.Is(err, ErrNotFound) {
		t.Errorf("cancel a job that is none: %v", err)
	}
	for _, inputs := range [][][]byte{nil, make([][]byte, compute.MaxDurable+1), {make([]byte, durable.MaxBlob+1)}} {
		if id, err := a.Submit(ctx, JobSpec{Code: Code{Func: "answer"}, Inputs: inputs, Durable: true}); err == nil {
			t.Errorf("a job of %d inputs was taken: %s", len(inputs), id)
		}
	}
}

// A wait for a durable job outlasts the silence of its register's keepers, as the job does.
func TestDurableWaitOutlastsSilence(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for longer than a read does")
	}
	virtual(t, testDurableWaitOutlastsSilence)
}

func testDurableWaitOutlastsSilence(t *testing.T) {
	var bound, runs atomic.Int64
	cfg := Config{Workers: 2, Funcs: []AnyFunc{answering(&bound, &runs)}}
	a := joinTest(t, nil, cfg)
	b := joinTest(t, a, cfg)
	wait.Until(t, "two voters", func() error { return alike([]*Node{a, b}, 2) })
	id, err := a.Submit(t.Context(), JobSpec{Code: Code{Func: "answer"}, Inputs: numbered(2), Durable: true})
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() {
		job, err := a.Wait(t.Context(), id)
		if err == nil {
			err = complete(job, 2)
		}
		ended <- err
	}()
	speak := mute(t, b)
	brief, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if _, err := a.Wait(brief, id); !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "goes on") {
		t.Errorf("a wait that ends before its job: %v", err)
	}
	select {
	case err := <-ended:
		t.Fatalf("the wait ended with the silence: %v", err)
	case <-time.After(mesh.OpTimeout + 2*time.Second):
	}
	speak()
	bound.Store(2)
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

// crowd leaves no room for calls of a peer's scheduler until it is released.
func crowd(t *testing.T, n *Node) (release func()) {
	t.Helper()
	held, released := make(chan struct{}), make(chan struct{})
	go n.job.Scheduler.Look(t.Context(), func(*compute.Scheduler) { close(held); <-released })
	<-held
	brief, cancel := context.WithCancel(t.Context())
	defer cancel()
	wait.Until(t, "no room for calls", func() error {
		for range 1 << 10 {
			go n.job.Scheduler.Look(brief, func(*compute.Scheduler) {})
		}
		if s := n.job.Scheduler.Loop.Stats(); s.Refused == 0 {
			return fmt.Errorf("%+v", s)
		}
		return nil
	})
	return func() { close(released) }
}

// An owner that could not look at its results, as the scheduler had too many calls to answer, looks again.
func TestDurableLooksAgain(t *testing.T) { virtual(t, testDurableLooksAgain) }

func testDurableLooksAgain(t *testing.T) {
	var bound, runs atomic.Int64
	bound.Store(2)
	n := joinTest(t, nil, Config{Workers: 2, Funcs: []AnyFunc{answering(&bound, &runs)}})
	ctx := t.Context()
	j, step, err := n.job.Durable.Prepare(ctx, compute.Spec{Code: compute.Code{Func: "answer/v1"}, Inputs: numbered(2), MaxErrors: 1}, false, "")
	if err == nil {
		n.job.Durable.SetOpening(j.ID, true) // or this peer takes it over
		defer n.job.Durable.SetOpening(j.ID, false)
		_, err = j.Settle(ctx, step)
	}
	if err == nil {
		run, _ := j.Run()
		err = n.job.Scheduler.Wait(ctx, run)
	}
	if err != nil {
		t.Fatal(err)
	}
	release := crowd(t, n)
	refused := n.job.Scheduler.Loop.Stats().Refused
	j.Heard(1) // as from its keepers, who ask often
	if err := n.job.Durable.Own(j); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "the owner is refused", func() error {
		if n.job.Scheduler.Loop.Stats().Refused == refused {
			return errors.New("not yet")
		}
		return nil
	})
	release()
	wait.Until(t, "there is room again", func() error { return n.job.Scheduler.Look(ctx, func(*compute.Scheduler) {}) })
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	job, err := n.Wait(ctx, j.ID.String())
	if err == nil {
		err = complete(job, 2)
	}
	if err != nil {
		t.Error(err)
	}
}

// submitAway submits a job of two tasks at a whose register others keep, as b knows.
func submitAway(t *testing.T, a, b *Node) (id compute.ID) {
	t.Helper()
	for {
		text, err := a.Submit(t.Context(), JobSpec{Code: Code{Func: "answer"}, Inputs: numbered(2), Durable: true})
		if err == nil {
			id, err = compute.ParseID(text)
		}
		if err != nil {
			t.Fatal(err)
		}
		shard := store.Shard(store.Route(store.RegisterNamespace, durable.RegisterKey(id)), a.mesh.Ring.Shards)
		if !slices.Contains(b.replica.Shards.Config(shard).Voters, a.mesh.Self) {
			return id
		}
	}
}

// A durable job stays listed where it was submitted, also if others keep its register and if it
// is another's in the end.
func TestDurableStaysListed(t *testing.T) { virtual(t, testDurableStaysListed) }

func testDurableStaysListed(t *testing.T) {
	var bound, runs atomic.Int64
	cfg := Config{Workers: 8, Funcs: []AnyFunc{answering(&bound, &runs)}}
	nodes := settledRing(t, 5, cfg)
	a, b := nodes[4], nodes[0] // the first of a ring may have a seat in all shards
	own, taken := submitAway(t, a, b), submitAway(t, a, b)
	b.job.Durable.TakeOver(taken)
	wait.Until(t, "another owner", func() error {
		if j := b.job.Durable.Owned(taken); j == nil {
			return errors.New("not yet")
		}
		return nil
	})
	bound.Store(1) // both have a result, and want to commit it
	wait.Until(t, "the first owner stops", func() error {
		if j := a.job.Durable.Owned(taken); j != nil {
			return errors.New("it goes on")
		}
		return nil
	})
	bound.Store(2)
	for _, id := range []compute.ID{own, taken} {
		wait.Until(t, "it is listed as done", func() error {
			jobs, err := a.Jobs(t.Context())
			for _, j := range jobs {
				if j.ID == id.String() && j.State == "done" && j.Done == 2 {
					return nil
				}
			}
			return fmt.Errorf("%+v, %w", jobs, err)
		})
	}
}

// Any peer tells what a durable job waits for, and where its tasks are, as its owner does.
func TestDurableStateElsewhere(t *testing.T) { virtual(t, testDurableStateElsewhere) }

func testDurableStateElsewhere(t *testing.T) {
	var running atomic.Int64
	cfg := Config{Workers: 1, Funcs: []AnyFunc{holding(&running)}}
	a := joinTest(t, nil, cfg)
	b := joinTest(t, a, cfg)
	wait.Until(t, "two voters", func() error { return alike([]*Node{a, b}, 2) })
	for name, want := range map[string]string{"nowhere": "waiting", "hold": "running"} {
		id, err := a.Submit(t.Context(), JobSpec{Code: Code{Func: name}, Inputs: make([][]byte, 2), Durable: true})
		if err != nil {
			t.Fatal(err)
		}
		wait.Until(t, "both tell the same", func() error {
			here, err := a.Job(t.Context(), id)
			if err != nil {
				return err
			}
			there, err := b.Job(t.Context(), id)
			if err != nil {
				return err
			}
			if diff := cmp.Diff(here, there); diff != "" || there.State != want || (there.Why != "") != (want == "waiting") {
				return fmt.Errorf("%+v\n%s", there, diff)
			}
			return nil
		})
		if err := a.CancelJob(t.Context(), id); err != nil {
			t.Fatal(err)
		}
	}
	var job Job
	if b.job.AskState(t.Context(), &job, compute.ID{}, "gone"); !strings.Contains(job.Why, "owner") {
		t.Errorf("without its owner: %+v", job)
	}
}

// A submitter that did not hear that its job is open has submitted it all the same, also if the
// job is another peer's by the time it looks.
func TestDurableOpenUnheard(t *testing.T) { virtual(t, testDurableOpenUnheard) }

func testDurableOpenUnheard(t *testing.T) {
	const tasks = 5
	var bound, runs atomic.Int64
	bound.Store(tasks)
	cfg := Config{Funcs: []AnyFunc{answering(&bound, &runs)}}
	nodes := trio(t, cfg)
	ctx := t.Context()
	for _, claimed := range []bool{false, true} {
		spec := compute.Spec{Code: compute.Code{Func: "answer/v1"}, Inputs: numbered(tasks), MaxErrors: 1}
		j, step, err := nodes[0].job.Durable.Prepare(ctx, spec, false, "")
		if err != nil {
			t.Fatal(err)
		}
		// The swap whose answer is lost.
		verdict, _, err := nodes[0].kv.CAS(ctx, "swap", durable.RegisterKey(j.ID), store.Change{Expect: step.Version, Value: step.Value})
		if err != nil || verdict != store.Applied {
			t.Fatalf("verdict %v, %v", verdict, err)
		}
		if claimed {
			other, err := nodes[1].job.Durable.Claim(ctx, j.ID)
			if err != nil || other == nil {
				t.Fatalf("%v, %v", other, err)
			}
			if err := nodes[1].job.Durable.Own(other); err != nil {
				t.Fatal(err)
			}
		}
		if err := j.Open(ctx, step); err != nil {
			t.Fatalf("claimed by another peer %v: %v", claimed, err)
		}
		wait.Until(t, "the job's end", func() error {
			job, err := nodes[2].Job(t.Context(), j.ID.String())
			if err != nil {
				return err
			}
			return complete(job, tasks)
		})
	}
}

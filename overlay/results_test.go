package overlay

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
)

// A function gets its node from its context, whichever peer runs it, and none runs before that
// node is ready.
func TestFromContext(t *testing.T) { virtual(t, testFromContext) }

func testFromContext(t *testing.T) {
	var early atomic.Int32
	size := Func("size/v1", func(ctx context.Context, key string) (string, error) {
		n := FromContext(ctx)
		if !n.job.IsReady() {
			early.Add(1)
		}
		r, err := n.Get(ctx, key)
		return fmt.Sprintf("%d %s", len(r.Value), n.ID()), err
	})
	first := joinTest(t, nil, Config{Workers: -1})
	if _, err := first.Put(t.Context(), "photo", []byte("jpeg")); err != nil {
		t.Fatal(err)
	}
	job, err := size.Submit(t.Context(), first, slices.Repeat([]string{"photo"}, 50)...)
	if err != nil {
		t.Fatal(err)
	}
	second := joinTest(t, first, Config{Workers: 4, Funcs: []AnyFunc{size}}) // takes them while it joins
	outs, err := job.WaitAll(t.Context())
	if err != nil || len(outs) != 50 || early.Load() > 0 {
		t.Fatalf("%d outputs, %d too early, %v", len(outs), early.Load(), err)
	}
	if want := "4 " + second.ID(); outs[0] != want {
		t.Errorf("the task saw %q, want %q", outs[0], want)
	}
	if n := FromContext(t.Context()); n != nil {
		t.Errorf("a node in a context of no task: %v", n)
	}
}

// Results come one by one while the job goes on, failed ones beside good ones, and WaitAll has the good
// ones too.
func TestResults(t *testing.T) { virtual(t, testResults) }

func testResults(t *testing.T) {
	hold := make(chan struct{})
	release := sync.OnceFunc(func() { close(hold) })
	defer release()
	odd := Func("odd/v1", func(ctx context.Context, n int) (int, error) {
		if n == 0 {
			select {
			case <-hold:
			case <-ctx.Done():
			}
		}
		if n%2 == 1 {
			return 0, &client.Error{Code: client.CodeQuorumLost, Message: "odd", Err: context.DeadlineExceeded}
		}
		return 10 * n, nil
	})
	n := joinTest(t, nil, Config{Workers: 2, Funcs: []AnyFunc{odd}})
	for _, durable := range []bool{false, true} {
		job, err := odd.SubmitWith(t.Context(), n, JobSpec{Durable: durable}, 0, 1, 2, 3, 4)
		if err != nil {
			t.Fatal(err)
		}
		var order []int
		for r, err := range job.Results(t.Context()) {
			var failed *TaskError
			if r.Index < 0 || (err != nil) != (r.Index%2 == 1) || err == nil && r.Output != 10*r.Index {
				t.Fatalf("durable %t: %+v, %v", durable, r, err)
			}
			if err != nil && (!errors.As(err, &failed) || failed.Index != r.Index || !errors.Is(err, ErrQuorum) || !errors.Is(err, context.DeadlineExceeded)) {
				t.Errorf("durable %t: error of task %d: %v", durable, r.Index, err)
			}
			if order = append(order, r.Index); len(order) == 4 {
				release() // the first task ends last
			}
		}
		if len(order) != 5 || !durable && order[4] != 0 {
			t.Errorf("durable %t: results in the order %v", durable, order)
		}
		order = nil
		for r := range job.ResultsInOrder(t.Context()) {
			order = append(order, r.Index)
		}
		if !slices.Equal(order, []int{0, 1, 2, 3, 4}) {
			t.Errorf("durable %t: results in the order %v, want that of inputs", durable, order)
		}
		outs, err := job.WaitAll(t.Context())
		var failed *TaskError
		if !errors.As(err, &failed) || failed.Index != 1 || !slices.Equal(outs, []int{0, 0, 20, 0, 40}) {
			t.Errorf("durable %t: %v, %v", durable, outs, err)
		}
	}
}

// What ends the results early is told once, and is the error of the context.
func TestResultsEnd(t *testing.T) { virtual(t, testResultsEnd) }

func testResultsEnd(t *testing.T) {
	n := joinTest(t, nil, Config{Workers: 1})
	id, err := n.Submit(t.Context(), JobSpec{Code: Code{Func: "sleep"}, Inputs: [][]byte{[]byte("0s"), []byte("1h")}})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var got []int
	for r, err := range n.Results(ctx, id) {
		got = append(got, r.Index)
		if r.Index < 0 && !errors.Is(err, context.Canceled) {
			t.Errorf("it ended with %v", err)
		}
		cancel()
	}
	if !slices.Equal(got, []int{0, -1}) {
		t.Errorf("results %v", got)
	}
	if err := n.CancelJob(t.Context(), id); err != nil {
		t.Fatal(err)
	}
	for r, err := range n.Results(t.Context(), id) {
		if (r.Index == 1) != errors.Is(err, &client.Error{Code: client.CodeJobCancelled}) {
			t.Errorf("task %d of a cancelled job: %v", r.Index, err)
		}
	}
}

// A job whose function nobody has is refused if it says so, and else waits: whoever gives
// up the wait is told why, and so is the log.
func TestNobodyHasFunction(t *testing.T) { virtual(t, testNobodyHasFunction) }

func testNobodyHasFunction(t *testing.T) {
	var log lockedBuffer
	n := joinTest(t, nil, Config{Workers: 1, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	spec := JobSpec{Code: Code{Func: "sha255"}, Inputs: [][]byte{nil}, Require: true}
	if _, err := n.Submit(t.Context(), spec); !errors.Is(err, ErrNoFunction) || !strings.Contains(err.Error(), "sha256/v1") {
		t.Errorf("required: %v", err)
	}
	spec.Require = false
	id, err := n.Submit(t.Context(), spec)
	if err != nil {
		t.Fatal(err)
	}
	wait.For(t, "the log tells", func() bool { return strings.Contains(log.String(), "waits for a peer that has its function") })
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if _, err := n.Wait(ctx, id); !errors.Is(err, ErrNoFunction) || !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("wait: %v", err)
	}
	joinTest(t, n, Config{Workers: 1, Funcs: []AnyFunc{Func("sha255/v1", func(context.Context, []byte) ([]byte, error) { return []byte("ok"), nil })}})
	if job, err := n.Wait(t.Context(), id); err != nil || job.Done != 1 {
		t.Errorf("a peer that has it came: %+v, %v", job, err)
	}
}

func TestFuncsAreThere(t *testing.T) { virtual(t, testFuncsAreThere) }

func testFuncsAreThere(t *testing.T) {
	good := Func("good/v1", func(context.Context, int) (int, error) { return 0, nil })
	for name, bad := range map[string]AnyFunc{
		"nil": nil, "typed nil": (*Function[int, int])(nil), "no function": Func[int, int]("none/v1", nil), "no join": Divide("half/v1", good.task.Work, nil),
	} {
		_, err := Join(t.Context(), Config{Create: true, Funcs: []AnyFunc{good, bad}})
		if codeOf(err) != string(client.CodeUsage) || !strings.Contains(err.Error(), "Funcs[1]") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// A large job keeps its inputs out of memory, and equal ones once.
func TestLargeInputs(t *testing.T) { virtual(t, testLargeInputs) }

func testLargeInputs(t *testing.T) {
	a := joinTest(t, nil, Config{Workers: 1})
	joinTest(t, a, Config{Workers: 1})
	large := make([]byte, 400<<10)
	inputs := slices.Repeat([][]byte{large}, 99)
	inputs = append(inputs, nil)
	id, err := a.Submit(t.Context(), JobSpec{Code: Code{Func: "sha256"}, Inputs: inputs})
	if err != nil {
		t.Fatal(err)
	}
	_, kept := a.job.Inputs.Size()
	if kept != 0 && kept != int64(len(large)) {
		t.Errorf("%d bytes are kept of one input of %d", kept, len(large))
	}
	job, err := a.Wait(t.Context(), id)
	if err != nil || job.Done != 100 {
		t.Fatalf("%+v, %v", job, err)
	}
	for i, r := range job.Results {
		if want := job.Results[0].Output; i < 99 != slices.Equal(r.Output, want) {
			t.Errorf("task %d: %s", i, r.Output)
		}
	}
	if files, bytes := a.job.Inputs.Size(); files > 0 || bytes != 0 {
		t.Errorf("%d files with %d bytes are left", files, bytes)
	}
}

package overlay

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/wait"
)

// A function that needs a GPU runs at the peer that has some, on each GPU one task at a time.
func TestFunctionWithNeeds(t *testing.T) { virtual(t, testFunctionWithNeeds) }

func testFunctionWithNeeds(t *testing.T) {
	var inUse [2]atomic.Bool
	open := make(chan struct{})
	train := Func("train/v1", func(ctx context.Context, _ int) (string, error) {
		gpus := Assigned(ctx, "gpu")
		if len(gpus) != 1 || inUse[gpus[0]].Swap(true) {
			return "", errors.New("it has no GPU of its own")
		}
		defer inUse[gpus[0]].Store(false)
		select {
		case <-open:
		case <-ctx.Done():
		}
		return FromContext(ctx).ID(), nil
	}).Needs("gpu=1")
	var log lockedBuffer
	small := joinTest(t, nil, Config{Workers: 4, Funcs: []AnyFunc{train}, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	if !strings.Contains(log.String(), "lacks=gpu") {
		t.Errorf("the log does not tell that the function cannot run here:\n%s", log.String())
	}
	_, err := train.SubmitWith(t.Context(), small, JobSpec{Require: true}, 0)
	if !errors.Is(err, ErrNoFunction) || !strings.Contains(err.Error(), "they need gpu=1") {
		t.Errorf("required: %v", err)
	}
	job, err := train.Submit(t.Context(), small, make([]int, 10)...)
	wait.NoError(t, err)
	wait.For(t, "the log tells what the job lacks", func() bool { return strings.Contains(log.String(), "they need gpu=1") })

	large := joinTest(t, small, Config{Has: "cores=4,gpu=2,memory=1GiB", Labels: "site=lab", Funcs: []AnyFunc{train}})
	wait.For(t, "both GPUs are in use", func() bool { return inUse[0].Load() && inUse[1].Load() })
	loads, err := small.Top(t.Context())
	wait.NoError(t, err)
	for _, p := range loads {
		if r := p.Resources; p.ID == large.ID() && (r.Has != "cores=4,gpu=2,memory=1GiB" || r.Used != "cores=2,gpu=2" || r.Labels != "site=lab") {
			t.Errorf("%+v", p)
		}
	}
	close(open)
	if j, err := small.Wait(t.Context(), job.ID()); err != nil || j.Done != 10 || j.ByPeer[large.ID()] != 10 {
		t.Errorf("%+v", j)
	}
}

// The needs of a durable job hold at the peer that continues it.
func TestDurableJobKeepsItsNeeds(t *testing.T) { virtual(t, testDurableJobKeepsItsNeeds) }

func testDurableJobKeepsItsNeeds(t *testing.T) {
	first := joinTest(t, nil, Config{})
	second := joinTest(t, first, Config{})
	owner := joinTest(t, first, Config{})
	spec := JobSpec{Code: Code{Func: "echo"}, Inputs: [][]byte{{1}, {2}}, Durable: true, Needs: "memory=1MiB", Where: "site=lab"}
	id, err := owner.Submit(t.Context(), spec)
	wait.NoError(t, err)
	if jobs, err := owner.Jobs(t.Context()); err != nil || len(jobs) != 1 || !strings.Contains(jobs[0].Why, "the label site=lab") {
		t.Errorf("the list of jobs: %+v", jobs)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	if err := owner.Close(); err != nil {
		t.Fatal(err)
	}
	wait.For(t, "another peer has the job, and says what it lacks", func() bool {
		j, err := second.Job(ctx, id)
		return err == nil && j.Epoch > 1 && j.Needs == spec.Needs && j.Where == spec.Where && strings.Contains(j.Why, "the label site=lab")
	})
	lab := joinTest(t, first, Config{Labels: "site=lab"})
	if j, err := second.Wait(ctx, id); err != nil || j.Done != 2 || j.ByPeer[lab.ID()] != 2 {
		t.Errorf("%+v", j)
	}
}

func TestBadResources(t *testing.T) {
	for want, c := range map[string]Config{
		"NAME=NUMBER":        {Has: "gpu"},
		"KEY=VALUE":          {Labels: "lab"},
		"leave one of them":  {Has: "cores=2", Workers: 3},
		"needs of echoed/v1": {Funcs: []AnyFunc{Func("echoed/v1", func(_ context.Context, n int) (int, error) { return n, nil }).Needs("cpu=1")}},
	} {
		c.Create, c.Listen = true, []string{"/ip4/127.0.0.1/tcp/0"}
		n, err := Join(t.Context(), c)
		if err == nil {
			err = n.Close()
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

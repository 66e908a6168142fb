package overlay

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/chorus-net/chorus/overlay/client"
)

// A log is read from the peer that runs its task, each line once, and with that of a failed attempt. So it is for a guest, and for a
// durable job at a peer that does not own it.
func TestFollowLogs(t *testing.T) {
	for _, kind := range []string{"plain", "durable", "guest"} {
		t.Run(kind, func(t *testing.T) { virtual(t, func(t *testing.T) { testFollowLogs(t, kind) }) })
	}
}

func testFollowLogs(t *testing.T, kind string) {
	var attempts atomic.Int32
	read := make(chan struct{}, 2)
	talk := Func("talk/v1", func(ctx context.Context, _ int) (int, error) {
		n := attempts.Add(1)
		fmt.Fprintf(Log(ctx), "begin %d\nhalf", n)
		select {
		case <-read:
		case <-ctx.Done():
		}
		fmt.Fprintf(Log(ctx), " of %d\n", n)
		if n == 1 {
			return 0, errors.New("first try")
		}
		return 0, nil
	})
	var owner, reader *Node
	if kind == "guest" {
		member := closedRing(t, 1, func(c *Config) { c.Funcs = []AnyFunc{talk} })[0]
		owner = asGuest(t, member, "submit", nil)
		reader = owner
	} else {
		owner = joinTest(t, nil, Config{Workers: -1})
		joinTest(t, owner, Config{Funcs: []AnyFunc{talk}})
		if reader = owner; kind == "durable" {
			reader = joinTest(t, owner, Config{Workers: -1})
		}
	}
	id, err := owner.Submit(t.Context(), JobSpec{Code: Code{Func: "talk"}, Inputs: [][]byte{[]byte("0")}, Retries: 1, Durable: kind == "durable"})
	if err != nil {
		t.Fatal(err)
	}
	var got strings.Builder
	for e, err := range reader.Logs(t.Context(), client.LogQuery{ID: id, Follow: true}) {
		if err != nil {
			t.Fatal(err)
		}
		got.WriteString(e.Log + e.Error)
		if !strings.HasPrefix(e.Log, "begin") {
			continue
		}
		progress := ""
		for e := range reader.Logs(t.Context(), client.LogQuery{ID: id, LastLine: true}) {
			progress += e.Log
		}
		if progress != "half" || !e.Running {
			t.Errorf("progress %q at %+v", progress, e)
		}
		read <- struct{}{}
	}
	const want = "begin 1\nhalf of 1\nfirst trybegin 2\nhalf of 2\n"
	afterwards := ""
	for e := range reader.Logs(t.Context(), client.LogQuery{ID: id}) {
		afterwards += e.Log + e.Error
	}
	if got.String() != want || afterwards != want {
		t.Errorf("followed %q, afterwards %q, want %q", got.String(), afterwards, want)
	}
}

// Tasks that wait for tasks need no second worker, and no more run at once than there are workers.
func TestTaskWaitsForTasks(t *testing.T) { virtual(t, testTaskWaitsForTasks) }

func testTaskWaitsForTasks(t *testing.T) {
	var busy, crowded atomic.Int32
	work := func() {
		if busy.Add(1) > 1 {
			crowded.Add(1)
		}
		runtime.Gosched()
		busy.Add(-1)
	}
	var leaves *Function[int, int]
	leaves = Func("leaves/v1", func(ctx context.Context, depth int) (int, error) {
		if work(); depth == 0 {
			return 1, nil
		}
		defer work()
		job, err := leaves.SubmitWith(ctx, FromContext(ctx), JobSpec{Durable: depth == 4}, depth-1, depth-1)
		if err != nil {
			return 0, err
		}
		if depth%2 == 0 {
			both, err := job.WaitAll(ctx)
			if err != nil {
				return 0, err
			}
			return both[0] + both[1], nil
		}
		sum := 0
		for r, err := range job.Results(ctx) {
			if err != nil {
				return 0, err
			}
			sum += r.Output
		}
		return sum, nil
	})
	n := joinTest(t, nil, Config{Workers: 1, Funcs: []AnyFunc{leaves}})
	job, err := leaves.Submit(t.Context(), n, 5, 3)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := job.WaitAll(t.Context()); err != nil || got[0] != 32 || got[1] != 8 || crowded.Load() > 0 {
		t.Errorf("%v, %v; %d times two ran at once", got, err, crowded.Load())
	}
}

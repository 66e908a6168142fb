package job

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/dev/leaktest"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store/disk"
)

func TestMain(m *testing.M) { leaktest.Run(m) }

// alone returns a driver that runs jobs, of a peer without a store and without others.
func alone(t *testing.T) *Driver {
	t.Helper()
	m := mesh.New("a", time.Now, slog.New(slog.DiscardHandler))
	m.Self.Peer = "a"
	m.Ctx, m.Cancel = context.WithCancel(t.Context())
	m.Current.Store(chord.NewView("a", []chord.Peer{{ID: "a", Indexes: []uint32{0}}}))
	d := New(m, replica.New(m, replica.Policy{}, disk.Options{}), nil, nil)
	if err := d.OpenTasks(WorkerConfig{Slots: 3, Base: t.Context()}); err != nil {
		t.Fatal(err)
	}
	d.Admit()
	t.Cleanup(func() {
		m.Cancel()
		if err := d.Stop(); err != nil {
			t.Error(err)
		}
		m.Wait()
		d.Close()
	})
	return d
}

// Results come in the order in which tasks end or, if that is wanted, in that of the inputs.
func TestResultsOfJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := alone(t)
		for inOrder, want := range map[bool]string{false: "1s 2s 3s", true: "3s 1s 2s"} {
			id, err := d.Submit(t.Context(), client.JobSpec{Code: client.Code{Func: "sleep"}, Inputs: [][]byte{[]byte("3s"), []byte("1s"), []byte("2s")}})
			if err != nil {
				t.Fatal(err)
			}
			var got []string
			for last := false; !last; {
				p, err := d.ResultsPart(t.Context(), client.ResultsQuery{ID: id, From: len(got), InOrder: inOrder})
				if err != nil {
					t.Fatal(err)
				}
				for _, r := range p.Results {
					got = append(got, string(r.Output))
				}
				last = p.Last
			}
			if strings.Join(got, " ") != want {
				t.Errorf("in order %t: %v, want %s", inOrder, got, want)
			}
		}
	})
}

// Many wait for a job at once; whoever gives up leaves nothing behind.
func TestWaitForJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := alone(t)
		id, err := d.Submit(t.Context(), client.JobSpec{Code: client.Code{Func: "sleep"}, Inputs: [][]byte{[]byte("5s"), []byte("soon")}})
		if err != nil {
			t.Fatal(err)
		}
		ended := make(chan error)
		for range 100 {
			go func() {
				j, err := d.Wait(t.Context(), id)
				if err == nil && (j.State != "failed" || j.Done != 1 || !strings.Contains(j.Results[1].Error, "soon")) {
					err = fmt.Errorf("%+v", j)
				}
				ended <- err
			}()
		}
		brief, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := d.Wait(brief, id); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a wait of a second: %v", err)
		}
		for range 100 {
			if err := <-ended; err != nil {
				t.Fatal(err)
			}
		}
		if err := d.Scheduler.Wait(t.Context(), compute.ID{1}); !errors.Is(err, client.ErrNotFound) {
			t.Errorf("a job that is none: %v", err)
		}
		if left := len(d.Scheduler.ended.channels); left > 0 {
			t.Errorf("%d channels are left", left)
		}
	})
}

// Whoever requires a function that nobody has hears of that. Others wait, and are told why.
func TestUnknownFunction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := alone(t)
		spec := client.JobSpec{Code: client.Code{Func: "fly"}, Inputs: [][]byte{nil}, Require: true}
		if _, err := d.Submit(t.Context(), spec); !errors.Is(err, client.ErrNoFunction) || !strings.Contains(err.Error(), "sleep/v1") {
			t.Errorf("a function that is required: %v", err)
		}
		spec.Require = false
		id, err := d.Submit(t.Context(), spec)
		if err != nil {
			t.Fatal(err)
		}
		brief, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := d.Wait(brief, id); !errors.Is(err, client.ErrNoFunction) || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a wait for it: %v", err)
		}
		if err := d.CancelJob(t.Context(), id); err != nil {
			t.Error(err)
		}
		if j, err := d.Job(t.Context(), id); err != nil || j.State != "cancelled" {
			t.Errorf("%+v, %v", j, err)
		}
	})
}

// Large inputs are in a file, equal ones once, until the job has ended.
func TestLargeInputs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := alone(t)
		large := make([]byte, 500<<10)
		inputs := [][]byte{[]byte("1s"), []byte("1s")}
		for range inputsInMemory / len(large) {
			inputs = append(inputs, large, slices.Clone(large))
		}
		id, err := d.Submit(t.Context(), client.JobSpec{Code: client.Code{Func: "sleep"}, Inputs: inputs})
		if err != nil {
			t.Fatal(err)
		}
		if files, bytes := d.Inputs.Size(); files != 1 || bytes != int64(len(large)+len("1s")) {
			t.Errorf("%d files have %d bytes", files, bytes)
		}
		if j, err := d.Wait(t.Context(), id); err != nil || j.Done != 2 || string(j.Results[1].Output) != "1s" {
			t.Errorf("%d done, %v", j.Done, err)
		}
		if files, bytes := d.Inputs.Size(); files != 0 || bytes != 0 {
			t.Errorf("%d files with %d bytes are left", files, bytes)
		}
	})
}

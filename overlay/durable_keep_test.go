package overlay

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/internal/work/durable"
	"github.com/chorus-net/chorus/store"
)

// An owner that is no keeper of its job hears that it is another peer's, or cancelled, though nobody
// tells it, and stops the tasks that run.
func TestDurableOwnerIsTold(t *testing.T) { virtual(t, testDurableOwnerIsTold) }

func testDurableOwnerIsTold(t *testing.T) {
	var bound, runs atomic.Int64
	cfg := Config{Workers: 8, Funcs: []AnyFunc{answering(&bound, &runs)}}
	nodes := settledRing(t, 5, cfg)
	a, b := nodes[4], nodes[0] // the first of a ring may have a seat in all shards
	claimed, cancelled := submitAway(t, a, b), submitAway(t, a, b)

	b.job.Durable.TakeOver(claimed)
	version, value, err := b.job.Durable.ReadRegister(t.Context(), cancelled)
	if err != nil {
		t.Fatal(err)
	}
	d := compute.NewDurable(b.mesh.Self.Peer)
	step, err := d.Cancel(version, value)
	if err == nil {
		_, err = b.job.Durable.Settle(t.Context(), cancelled, d, step)
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, id := range []compute.ID{claimed, cancelled} {
		wait.Until(t, "the owner stops", func() error {
			if j := a.job.Durable.Owned(id); j != nil {
				return errors.New("it goes on")
			}
			return nil
		})
	}
	_, state, err := b.kv.CAS(t.Context(), "read", durable.RegisterKey(cancelled), store.Change{Read: true})
	if left := time.Until(time.UnixMilli(state.Expires())); err != nil || left < durable.Retention-time.Hour || left > durable.Retention {
		t.Errorf("the register of a job that has ended stays for %v, %v", left, err)
	}
}

// What a job's tasks are taken back for, the scheduler is told though it has too many calls to answer.
func TestDurableStopsWhenThereIsRoom(t *testing.T) { virtual(t, testDurableStopsWhenThereIsRoom) }

func testDurableStopsWhenThereIsRoom(t *testing.T) {
	var bound, runs atomic.Int64
	n := joinTest(t, nil, Config{Workers: 2, Funcs: []AnyFunc{answering(&bound, &runs)}})
	ctx := t.Context()
	j, _, err := n.job.Durable.Prepare(ctx, compute.Spec{Code: compute.Code{Func: "answer/v1"}, Inputs: numbered(2), MaxErrors: 1}, false, "")
	if err != nil {
		t.Fatal(err)
	}
	release := crowd(t, n)
	refused := n.job.Scheduler.Loop.Stats().Refused
	stopped := make(chan struct{})
	go func() {
		j.DropRun()
		close(stopped)
	}()
	wait.Until(t, "the stop is refused", func() error {
		if n.job.Scheduler.Loop.Stats().Refused == refused {
			return errors.New("not yet")
		}
		return nil
	})
	release()
	<-stopped
	wait.Until(t, "its tasks are gone", func() (err error) {
		looked := n.job.Scheduler.Look(ctx, func(core *compute.Scheduler) {
			if st := core.Stats(); st.Jobs+st.Running > 0 {
				err = fmt.Errorf("%+v", st)
			}
		})
		return errors.Join(looked, err)
	})
}

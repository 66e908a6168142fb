package drills

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/acked"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
)

// callTime is how long a call of the workload may take before its writer goes on to another peer.
const callTime = 8 * time.Second

// account has the last acknowledged item of each kind, in the order of the kinds.
type account []int

// workload writes items of all kinds until it is stopped.
type workload struct {
	t     *testing.T
	kinds []kind
	stop  func() // returns when the writers have ended
	// hasty has goesOn cut the pauses of slow kinds short. That would overload a drill that calls it in a loop.
	hasty bool

	mu       sync.Mutex
	sites    []*site // that get calls
	acked    account
	begun    account // the last items whose writes have begun
	awaited  account // the items up to which slow kinds make haste
	lastErr  []error // of each kind; nil if its last call succeeded
	failures []failure
	slowest  time.Duration // of the calls that succeeded since it was last reset
}

// failure is a call that failed.
type failure struct {
	began time.Time
	err   error
}

func newWorkload(t *testing.T) *workload {
	w := &workload{t: t}
	w.addKinds(newKinds())
	return w
}

// addKinds adds kinds to a workload that does not run.
func (w *workload) addKinds(kinds []kind) {
	w.kinds = append(w.kinds, kinds...)
	w.acked = append(w.acked, make(account, len(kinds))...)
	w.begun = append(w.begun, make(account, len(kinds))...)
	w.awaited = append(w.awaited, make(account, len(kinds))...)
	w.lastErr = append(w.lastErr, make([]error, len(kinds))...)
}

// start starts a writer for each kind, which goes on after the last acknowledged item.
func (w *workload) start() {
	ctx, cancel := context.WithCancel(w.t.Context())
	var writers sync.WaitGroup
	for i := range w.kinds {
		writers.Go(func() { w.write(ctx, i) })
	}
	w.stop = func() { cancel(); writers.Wait() }
	w.t.Cleanup(w.stop)
}

// callAt has the writers use these peers.
func (w *workload) callAt(sites []*site) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.sites = slices.Clone(sites)
}

// write writes the items of one kind, each at the next peer.
func (w *workload) write(ctx context.Context, i int) {
	k := w.kinds[i]
	for turn := i; ; turn++ {
		w.mu.Lock()
		at, n := w.sites[turn%len(w.sites)], w.acked[i]+1
		w.begun[i] = max(w.begun[i], n)
		w.mu.Unlock()
		began := time.Now()
		err := call(ctx, callTime, at, w.ofKind(i, k.write), n)
		if ctx.Err() != nil {
			return
		}
		if acked.Wrong(err) || hasCode(err, client.CodeInternal) {
			w.t.Errorf("%s, item %d at %s: %v", k.name, n, at.Name, err)
			return
		}
		pause := k.pause
		w.mu.Lock()
		if w.lastErr[i] = err; err == nil {
			w.acked[i], w.slowest = n, max(w.slowest, time.Since(began))
		} else {
			w.failures = append(w.failures, failure{began, fmt.Errorf("%s at %s, after %v: %w", k.name, at.Name, time.Since(began).Round(time.Millisecond), err)})
			pause = min(pause, time.Second)
		}
		w.mu.Unlock()
		for ; pause > 0; pause -= quick {
			select {
			case <-time.After(quick):
			case <-ctx.Done():
				return
			}
			if w.isAwaited(i) {
				break
			}
		}
	}
}

// isAwaited reports whether goesOn waits for the next item of a kind.
func (w *workload) isAwaited(i int) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.acked[i] < w.awaited[i]
}

// ofKind returns the write or the check f of a kind, with a caller that knows how far that kind has come.
func (w *workload) ofKind(i int, f func(context.Context, caller, int) error) func(context.Context, caller, int) error {
	return func(ctx context.Context, at caller, n int) error {
		at.begun = func() int {
			w.mu.Lock()
			defer w.mu.Unlock()
			return w.begun[i]
		}
		return f(ctx, at, n)
	}
}

// call calls the write or the check of a kind at a peer.
func call(ctx context.Context, limit time.Duration, at *site, f func(context.Context, caller, int) error, n int) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	c, err := at.client(ctx)
	if err != nil {
		return err
	}
	return f(ctx, caller{Client: c, site: at}, n)
}

// account returns what has been acknowledged so far.
func (w *workload) account() account {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.acked)
}

// goesOn waits until each kind has an acknowledged item that was begun from now on.
func (w *workload) goesOn() {
	w.t.Helper()
	before := w.account()
	wait.Until(w.t, "the workload goes on", func() error {
		if w.t.Failed() {
			w.t.FailNow()
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		var stuck []error
		for i, k := range w.kinds {
			want := before[i] + 2 // the first may have been under way
			if w.hasty {
				w.awaited[i] = want
			}
			if w.acked[i] < want {
				stuck = append(stuck, fmt.Errorf("%s: %v", k.name, w.lastErr[i]))
			}
		}
		return errors.Join(stuck...)
	})
}

// check reads all items of an account at a peer. A call that gets no answer is made again; a wrong answer is final.
func (w *workload) check(at *site, upTo account, except ...string) {
	w.t.Helper()
	for i, k := range w.kinds {
		if slices.Contains(except, k.name) {
			continue
		}
		wait.Until(w.t, k.name+" at "+at.Name, func() error {
			err := call(w.t.Context(), time.Minute, at, w.ofKind(i, k.check), upTo[i])
			if acked.Wrong(err) {
				w.t.Errorf("%s at %s: %v", k.name, at.Name, err)
				return nil
			} else if err != nil {
				time.Sleep(500 * time.Millisecond) // checks are costly
			}
			return err
		})
	}
}

// String tells what the workload has done.
func (w *workload) String() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	var parts []string
	for i, k := range w.kinds {
		parts = append(parts, fmt.Sprint(k.name, " ", w.acked[i]))
	}
	return fmt.Sprintf("%d calls failed; acknowledged: %s", len(w.failures), strings.Join(parts, ", "))
}

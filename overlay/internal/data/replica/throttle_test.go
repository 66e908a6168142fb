package replica

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// A request that was served, or a lack of room, from before the wall clock was set back does not count as recent.
func TestClockSetBack(t *testing.T) {
	ahead := time.Now().Add(time.Hour)
	p := newThrottle()
	if p.serving(ahead); p.Busy() {
		t.Error("background work gives way to nobody")
	}
	var s Shortage
	if s.last.Store(ahead.UnixNano()); s.Recently() {
		t.Error("a peer with room gets no copies")
	}
}

// While requests are served, one step is taken at a time, and steps take a quarter of the time. Otherwise there is
// no bound.
func TestThrottle(t *testing.T) {
	const workers, took, window = 8, 10 * time.Millisecond, 10 * time.Second
	for name, tt := range map[string]struct {
		busy  bool
		steps int64
	}{
		"requests are served": {true, int64(window / (took * (1 + restFactor)))},
		"nobody waits":        {false, workers * int64(window/took)},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newThrottle()
				ctx, cancel := context.WithTimeout(t.Context(), window)
				defer cancel()
				if tt.busy {
					p.serving(time.Now())
					go func() {
						for mesh.Sleep(ctx, restAfter/2) {
							p.serving(time.Now())
						}
					}()
				}
				var steps, now atomic.Int64
				var wg sync.WaitGroup
				for range workers {
					wg.Go(func() {
						for ctx.Err() == nil {
							_ = p.Step(ctx, func() error {
								if at := now.Add(1); tt.busy && at > 1 {
									t.Errorf("%d steps at a time", at)
								}
								time.Sleep(took)
								now.Add(-1)
								steps.Add(1)
								return nil
							})
						}
					})
				}
				wg.Wait()
				if n := steps.Load(); n < tt.steps-workers || n > tt.steps+workers {
					t.Errorf("%d steps in %v, want about %d", n, window, tt.steps)
				}
			})
		})
	}
}

// A step that has to wait ends with its context. The pause after a long step has a bound.
func TestThrottleEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newThrottle()
		p.serving(time.Now())
		if err := p.Step(t.Context(), func() error { time.Sleep(time.Hour); return nil }); err != nil {
			t.Fatal(err)
		}
		p.serving(time.Now())
		ctx, cancel := context.WithTimeout(t.Context(), restMost/2)
		defer cancel()
		if err := p.Step(ctx, func() error { t.Error("a step within the pause"); return nil }); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("within the pause: %v", err)
		}
		began, why := time.Now(), errors.New("why")
		p.serving(began)
		if err := p.Step(t.Context(), func() error { return why }); !errors.Is(err, why) || time.Since(began) > restMost {
			t.Errorf("%v after %v", err, time.Since(began))
		}
	})
}

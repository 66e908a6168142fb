package replica

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// Throttle has background work, such as repair and catching up, give way to reads and writes that
// people wait for.
//
// While this peer serves any, background work is done one step at a time. After each step comes a
// pause that is restFactor times as long, and restMost at the most. So the work takes a quarter of
// a processor and of the disk, however much there is to do. Waiting for another peer is not part of
// a step, so a slow network does not add pauses.
type Throttle struct {
	served atomic.Int64 // when a read or write was served last, in microseconds since 1970

	turn chan struct{} // a token: its holder takes a step, or waits until it may
	free time.Time     // when the pause after the last step ends; guarded by the token
}

const (
	restFactor = 3
	restMost   = 100 * time.Millisecond
	// restAfter is how long after the last request background work runs freely again.
	restAfter = 20 * time.Millisecond
	// StepRecords is how many records a step writes at the most. A put may share their sync, and then waits for
	// all of them.
	StepRecords = 64
)

// newThrottle returns a throttle that lets everything through until a request is served.
func newThrottle() *Throttle { return &Throttle{turn: make(chan struct{}, 1)} }

// serving takes in that a read or write is served now.
func (p *Throttle) serving(now time.Time) { p.served.Store(now.UnixMicro()) }

// Busy reports whether reads or writes were served just now. The last one seems to lie far ahead if the wall
// clock was set back since.
func (p *Throttle) Busy() bool {
	return time.Since(time.UnixMicro(p.served.Load())).Abs() <= restAfter
}

// Step runs do, as soon as the throttle allows it. It returns the error of do, or the context's if
// that ends before.
func (p *Throttle) Step(ctx context.Context, do func() error) error {
	if !p.Busy() {
		return do()
	}
	select {
	case p.turn <- struct{}{}:
		defer func() { <-p.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if wait := time.Until(p.free); wait > 0 && !mesh.Sleep(ctx, wait) {
		return ctx.Err()
	}
	began := time.Now()
	defer func() {
		now := time.Now()
		p.free = now.Add(min(restFactor*now.Sub(began), restMost))
	}()
	return do()
}

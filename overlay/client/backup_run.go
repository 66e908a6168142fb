package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chorus-net/chorus/internal/wire"
)

const (
	// renewEvery is how often a backup or a restore tells the peer that it goes on. The peer waits a minute for that.
	renewEvery = 10 * time.Second
	// stallTime is how long the reader of a backup may take for stallBytes. After that the backup gives its hold up, and fails.
	stallTime  = 10 * time.Minute
	stallBytes = 64 << 10
)

// peerRun is what the peer knows of a backup or a restore: it logs the begin and the end, and keeps the hold of a backup.
type peerRun struct {
	c       *Client
	id      uint64 // 0: the peer is of an older release, and knows nothing
	fail    context.CancelCauseFunc
	stopped chan struct{}             // closed when nothing renews the run any more
	writing atomic.Pointer[time.Time] // when the write began that is under way; nil: none is

	mu        sync.Mutex
	revisions map[string]int64 // that the backup has yet to read, by namespace
}

// beginRun begins a run, and renews it until end is called. The context that it returns ends when the run lapses. known is false if the
// peer has said that it knows no runs.
func (c *Client) beginRun(ctx context.Context, known, restore bool) (*peerRun, context.Context, error) {
	var begun wire.ControlRun
	if known {
		_, err := c.call(ctx, wire.MethodCtlRun, wire.ControlRun{Restore: restore}, nil, &begun)
		if err != nil && !errors.Is(err, &Error{Code: CodeNotAvailable}) {
			return nil, nil, err
		}
	}
	r := &peerRun{c: c, id: begun.ID, stopped: make(chan struct{}), revisions: make(map[string]int64)}
	ctx, r.fail = context.WithCancelCause(ctx)
	go r.keep(ctx)
	return r, ctx, nil
}

// keep renews the run until ctx ends, or the reader of the backup stalls.
func (r *peerRun) keep(ctx context.Context) {
	defer close(r.stopped)
	for r.id != 0 {
		select {
		case <-ctx.Done():
			return
		case <-time.After(renewEvery):
		}
		if since := r.writing.Load(); since != nil && time.Since(*since) > stallTime {
			err := &Error{
				Code:    CodeLapsed,
				Message: fmt.Sprintf("backup: its reader has stalled for more than %v, so its hold on old events has lapsed", stallTime),
				Fix:     "back up into a file, and copy that",
			}
			r.fail(err)
			r.tell(ctx, wire.ControlRun{End: true, Failure: err.Message})
			return
		}
		if err := r.renew(ctx); errors.Is(err, &Error{Code: CodeLapsed}) {
			r.fail(err)
		}
	}
}

// renew tells the peer that the run goes on, and which revisions it needs.
func (r *peerRun) renew(ctx context.Context) error {
	if r.id == 0 {
		return nil
	}
	r.mu.Lock()
	in := wire.ControlRun{ID: r.id, Revisions: maps.Clone(r.revisions)}
	r.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, 2*renewEvery)
	defer cancel()
	_, err := r.c.call(ctx, wire.MethodCtlRun, in, nil, nil)
	return err
}

// hold has a revision of a namespace spared from the next renewal on, or none if it is 0.
func (r *peerRun) hold(ns string, revision int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if delete(r.revisions, ns); revision != 0 {
		r.revisions[ns] = revision
	}
}

// end ends the run, and returns its error: err, or the reason why ctx, the context of the run, has ended.
func (r *peerRun) end(ctx context.Context, keys int64, err error) error {
	if cause := context.Cause(ctx); err != nil && cause != nil {
		err = cause
	}
	r.fail(nil)
	<-r.stopped
	in := wire.ControlRun{End: true, Keys: keys}
	if err != nil {
		in.Failure = err.Error()
	}
	r.tell(ctx, in)
	return err
}

// tell sends the end of the run, also if ctx has ended. If that fails, the run lapses.
func (r *peerRun) tell(ctx context.Context, in wire.ControlRun) {
	if in.ID = r.id; r.id != 0 {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), renewEvery)
		defer cancel()
		_, _ = r.c.call(ctx, wire.MethodCtlRun, in, nil, nil)
	}
}

// watchedWriter tells a run how long the reader of a backup takes.
type watchedWriter struct {
	to  io.Writer
	run *peerRun
}

// Write implements io.Writer.
func (w watchedWriter) Write(p []byte) (n int, err error) {
	defer w.run.writing.Store(nil)
	for n < len(p) && err == nil {
		now := time.Now()
		w.run.writing.Store(&now)
		piece := p[n:min(n+stallBytes, len(p))]
		var wrote int
		if wrote, err = w.to.Write(piece); err == nil && wrote < len(piece) {
			err = io.ErrShortWrite
		}
		n += wrote
	}
	return n, err
}

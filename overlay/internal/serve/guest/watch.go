package guest

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/watch"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// Watch is a watch at a member. If that member is lost, it goes on at another one. It belongs to one goroutine, but for
// Close and Ended.
type Watch struct {
	g    *Guest
	spec client.WatchSpec
	// ctx ends with Close, or when this peer stops.
	ctx    context.Context //nolint:containedctx // the watch's life
	cancel context.CancelFunc

	mu sync.Mutex    // held to change w, and by Close to read it
	w  *client.Watch // the watch at the present member
}

// Watch begins to follow the changes that spec describes.
func (g *Guest) Watch(ctx context.Context, spec client.WatchSpec) (*Watch, error) {
	r := &Watch{g: g, spec: spec}
	r.ctx, r.cancel = context.WithCancel(g.mesh.Ctx)
	if err := r.begin(ctx); err != nil {
		r.cancel()
		return nil, err
	}
	return r, nil
}

// Next returns the next event, from whichever member.
func (r *Watch) Next(ctx context.Context) (client.Event, error) {
	e, err := r.next(ctx)
	return e, r.g.mesh.OrClosed(err)
}

// Take waits for an event, and returns it with those that are here already, limit at most.
func (r *Watch) Take(ctx context.Context, limit int) (events []client.Event, err error) {
	for len(events) == 0 || len(events) < limit && r.w.Buffered() > 0 {
		e, err := r.Next(ctx)
		if err != nil {
			return events, err
		}
		events = append(events, e)
	}
	return events, nil
}

// Cursor tells where a later watch goes on after the last event that was returned.
func (r *Watch) Cursor() string { return r.w.Cursor() }

// Ended is closed by Close, or when this peer stops. The loss of a member does not end the watch.
func (r *Watch) Ended() <-chan struct{} { return r.ctx.Done() }

// Close ends the watch at its member, if that answers within a second. Otherwise the member ends it
// when nobody asks any more.
func (r *Watch) Close() error {
	r.cancel()
	r.mu.Lock()
	w := r.w // begin puts no other one in its place from here on
	r.mu.Unlock()
	ctx, cancel := context.WithTimeout(r.g.mesh.Ctx, time.Second)
	defer cancel()
	_ = w.Close(ctx) // it ends by itself when nobody asks
	return nil
}

// next returns the next event. If the member is lost, it begins the watch at another one, from the
// cursor of the last event.
func (r *Watch) next(ctx context.Context) (client.Event, error) {
	for {
		e, err := r.w.Next(ctx)
		switch {
		case err == nil, ctx.Err() != nil, r.g.mesh.Ctx.Err() != nil:
			return e, err
		case r.ctx.Err() != nil:
			return e, watch.ErrClosed
		case !resumable(err):
			return e, err
		}
		// The new watch goes on behind the last event that was returned.
		r.spec.Cursor, r.spec.Existing = r.w.Cursor(), false
		for {
			err := r.begin(ctx)
			if err == nil {
				break
			}
			if ctx.Err() != nil || !resumable(err) && !errors.Is(err, context.DeadlineExceeded) {
				return client.Event{}, err
			}
			if !mesh.Sleep(r.ctx, watch.RetryEvery) {
				return client.Event{}, watch.ErrClosed
			}
		}
	}
}

// begin begins the watch at a contact. If none takes it, r.w stays the watch before, which knows
// the cursor.
func (r *Watch) begin(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*watch.BeginTimeout)
	defer cancel()
	var tried []chord.PeerID
	for {
		c, bad := r.g.pick(ctx, tried)
		if bad != nil {
			return errors.Join(err, bad)
		}
		var w *client.Watch
		if w, err = r.g.at(c.id, true).Watch(ctx, r.spec); err == nil {
			return r.adopt(ctx, w)
		}
		if !resumable(err) {
			return err
		}
		tried = append(tried, c.id)
	}
}

// adopt makes w the watch at the present member, unless Close was called.
func (r *Watch) adopt(ctx context.Context, w *client.Watch) error {
	r.mu.Lock()
	closed := r.ctx.Err() != nil
	if !closed {
		r.w = w
	}
	r.mu.Unlock()
	if closed {
		_ = w.Close(ctx) // it ends by itself when nobody asks
		return watch.ErrClosed
	}
	return nil
}

// resumable reports whether a watch that failed with err can go on at another member.
func resumable(err error) bool {
	for _, code := range []client.ErrorCode{client.CodeNoAnswer, client.CodeNotFound, client.CodeClosed, client.CodeOverloaded} {
		if errors.Is(err, &client.Error{Code: code}) {
			return true
		}
	}
	return false
}

package ordered

import (
	"context"
	"time"

	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/store/mvcc"
)

// resumePause is how long a leader waits before it proposes a step again that the log has not taken.
const resumePause = 50 * time.Millisecond

// resuming is a leader's progress with a long deletion, see mvcc.Machine.Busy.
type resuming struct {
	step  chan answer // answers when the last step is applied; nil: none is proposed
	after time.Time   // no step is proposed before
}

// busy returns a namespace with a long deletion, or "". Only the loop may call it, since it takes no lock.
func (g *group) busy() string {
	if !g.machine.Large() {
		return ""
	}
	if names := g.machine.BusyNamespaces(); len(names) > 0 {
		return names[0]
	}
	return ""
}

// resumeDue returns the time until resume must run.
func (g *group) resumeDue() time.Duration {
	if r := &g.resuming; r.step != nil && len(r.step) == 0 || g.busy() == "" {
		return time.Hour
	}
	return time.Until(g.resuming.after)
}

// resume proposes the next step of a long deletion.
func (g *group) resume() {
	r := &g.resuming
	failed := r.step != nil && (<-r.step).err != nil
	if r.step = nil; failed || !g.logs.ownRoom().writes { // a failed write would stop the other namespaces too
		r.after = time.Now().Add(resumePause)
		return
	}
	r.step = make(chan answer, 1)
	c := mvcc.Command{Namespace: g.busy(), Large: true, Resume: true}
	g.propose(c.AppendTo(nil), r.step)
}

// lockIdle takes the read lock of the state as soon as a namespace is not busy, unless it returns an error. Each step of the deletion
// renews the patience of ctx.
func (g *group) lockIdle(ctx context.Context, ns string) error {
	for {
		if g.differs() {
			return errMoved
		}
		g.state.RLock()
		if g.machine != nil && !g.machine.Busy(ns) {
			return nil
		}
		open, news := g.machine != nil, g.news
		g.state.RUnlock()
		if !open {
			return errMoved
		}
		select {
		case <-news:
			if p := rpc.ProgressOf(ctx); p != nil {
				p.Moved()
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

package resource

import (
	"context"

	"github.com/chorus-net/chorus/compute"
)

// Hold is the memory and the counted things that an idle warm worker keeps. A nil Hold keeps nothing: it is that
// of a worker whose task had no needs.
type Hold struct {
	stock *Stock
	needs compute.Resources
	share *Share
	yield func()
	by    *claim // the run that has called Keep, until it has ended; the lock of the stock guards it
}

// Keep leaves the share of the task of ctx with a worker that stays. Call it before the task's function returns.
// When another task needs the share, it calls yield, once and without a lock of this package. yield must return
// only when the worker has ended.
func Keep(ctx context.Context, yield func()) *Hold {
	c, _ := ctx.Value(claimKey{}).(*claim)
	if c == nil {
		return nil
	}
	Of(ctx)
	s := c.stock
	h := &Hold{stock: s, needs: c.needs, yield: yield}
	s.mu.Lock()
	late := c.ended
	if !late {
		h.share, h.by, c.kept = c.share, c, h
	}
	s.mu.Unlock()
	if late { // the run was given up, and others may have its share by now
		go yield()
	}
	return h
}

// Resume gives the worker's share to the task of ctx, and reports whether it did. It does not if the worker is
// being ended, if its last task is not over yet, if the task has other needs, or if [Of] has given the task a
// share already. Then the worker must not be used for this task. After true, the Hold is used up.
func (h *Hold) Resume(ctx context.Context) bool {
	c, _ := ctx.Value(claimKey{}).(*claim)
	if h == nil || c == nil {
		return h == nil && c == nil
	}
	s := h.stock
	s.mu.Lock()
	defer s.mu.Unlock()
	if c.ended || c.share != nil || c.needs != h.needs || !s.unlist(h) {
		return false
	}
	c.share = h.share
	return true
}

// Release gives the share back, since the worker has ended. It does nothing after a Resume that succeeded, or once
// yield is called.
func (h *Hold) Release() {
	if h == nil {
		return
	}
	s := h.stock
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case h.by != nil: // the run gives the share back when it ends
		h.by.kept, h.by = nil, nil
	case s.unlist(h):
		s.put(h.share)
	}
}

package etcd

import (
	"context"
	"errors"

	"github.com/chorus-net/chorus/store/mvcc"
)

// fallBehind hands a watch to catchUp. The caller holds the feed's lock.
func (st *stream) fallBehind(w *watch) {
	st.mu.Lock()
	defer st.mu.Unlock()
	st.late = append(st.late, w)
	if !st.reading && st.ctx.Err() == nil {
		st.reading = true
		st.readers.Go(st.catchUp)
	}
}

// catchUp serves the watches that are behind, until none is. Each round follows the namespace from the lowest revision that
// they need. It ends at the feed's revision, or when more watches fall behind.
func (st *stream) catchUp() {
	var late []*watch
	for {
		// From here on interrupt ends this round, whatever gather finds.
		ctx, stop := context.WithCancel(st.ctx)
		st.mu.Lock()
		st.stop = stop
		st.mu.Unlock()
		if late = st.gather(late); late == nil {
			stop()
			return
		}
		err := st.round(ctx, late)
		if errors.Is(err, mvcc.ErrCompacted) {
			err = st.dropCompacted(late)
		}
		if err != nil && ctx.Err() == nil {
			pause(ctx)
		}
		stop()
	}
}

// round is one round of catchUp. It reads events only when the client has taken the earlier ones, and drops them if it has to wait
// for the budget. So a client that does not read holds none but those in its queue.
func (st *stream) round(ctx context.Context, late []*watch) error {
	if err := st.drain(ctx); err != nil {
		return err
	}
	st.mu.Lock()
	held := st.need
	st.need = 0
	st.mu.Unlock()
	if err := st.claim.Grow(ctx, held); err != nil {
		return err
	}
	defer func() { st.claim.Add(-held) }()
	from, index := late[0].next, index{}
	for _, w := range late {
		from = min(from, w.next)
		index.add(w)
	}
	return follow(ctx, st.feed.server, from, func(events []mvcc.Event, upTo int64) bool {
		m := matchAll(&index, events, 0)
		if !st.claim.TryGrow(m.size - held) {
			st.mu.Lock()
			defer st.mu.Unlock()
			st.need = max(st.need, m.size)
			return false
		}
		held = m.size
		for _, w := range m.watches {
			if st.wait(message{watch: w, changes: m.events[w], revision: upTo}) != nil {
				return false
			}
		}
		st.claim.Add(-held)
		held = 0
		for _, w := range late {
			w.next = max(w.next, upTo+1)
		}
		return !st.handBack(upTo) && st.drain(ctx) == nil
	})
}

// drain waits until the messages that are queued now were sent.
func (st *stream) drain(ctx context.Context) error {
	st.mu.Lock()
	defer st.mu.Unlock()
	for last := st.queued; st.sent < last && ctx.Err() == nil; {
		st.mu.Unlock()
		select {
		case <-st.drained:
		case <-ctx.Done():
		}
		st.mu.Lock()
	}
	return ctx.Err()
}

// gather returns the watches that are still behind, including new ones, and hands the others back to the feed. If there are
// none it returns nil, and catchUp ends.
func (st *stream) gather(late []*watch) []*watch {
	f := st.feed
	f.mu.Lock()
	defer f.mu.Unlock()
	st.mu.Lock()
	defer st.mu.Unlock()
	var still []*watch
	for _, w := range append(late, st.late...) {
		switch {
		case w.gone.Load():
		case w.next > f.told:
			w.behind = false
			f.index.add(w)
		default:
			still = append(still, w)
		}
	}
	st.late = nil
	if len(still) == 0 || st.ctx.Err() != nil {
		st.reading = false
		still = nil
		if st.wanted {
			st.tellProgress()
		}
	}
	return still
}

// handBack reports whether it is time for gather: the reader has come as far as the feed, or others have fallen behind.
func (st *stream) handBack(upTo int64) bool {
	st.feed.mu.Lock()
	defer st.feed.mu.Unlock()
	st.mu.Lock()
	defer st.mu.Unlock()
	return upTo >= st.feed.told || len(st.late) > 0
}

// interrupt ends the present round of catchUp, after watches were dropped.
func (st *stream) interrupt() {
	st.mu.Lock()
	defer st.mu.Unlock()
	if st.stop != nil {
		st.stop()
	}
}

// dropCompacted ends the watches whose next events were compacted.
func (st *stream) dropCompacted(late []*watch) error {
	status, err := st.feed.server.Service.Status(st.ctx, st.feed.server.Namespace)
	if err != nil {
		return err
	}
	for _, w := range late {
		if w.next < status.Compacted && st.feed.remove(w) {
			st.tellCompacted(w, &status)
		}
	}
	return nil
}

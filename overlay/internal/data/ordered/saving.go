package ordered

import (
	"context"
	"slices"
	"time"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store/disk"
	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/raftlog"
)

// maxPending is how many writes of a log may be in flight. Followers get new entries while this replica still saves earlier
// ones. Entries that arrive while the limit is reached share the next write.
const maxPending = 3

// pending is a disk write in flight.
type pending struct {
	saves []*raftlog.Save // reported to Group.Saved afterwards, in order; may be empty
	batch *mvcc.Batch     // reported to Machine.Saved afterwards; may be nil
	began time.Time
	extra time.Duration // how much longer than others it may take, if it is large
	done  chan struct{} // closed when the write has ended and err is set
	err   error
}

// save starts a write of the entries and head in s. It adds the state machine's changes if they are due, or if s is nil. It
// does not wait for the disk: settle handles the result.
func (g *group) save(ctx context.Context, s *raftlog.Save) error {
	var writes []disk.Write
	h := g.head
	if s != nil {
		h = &s.Head
		writes = g.storage.appendEntries(writes, s.Entries)
		for _, e := range s.Entries {
			g.note(e)
		}
	}
	if h != nil {
		writes = append(writes, g.storage.encodeHead(h))
	}
	g.head = nil
	p := &pending{}
	if s != nil {
		p.saves = []*raftlog.Save{s}
	}
	if s == nil || g.isStateDue(saveAfter/2) {
		g.state.Lock()
		batch := g.machine.Unsaved()
		g.state.Unlock()
		writes = g.storage.appendState(writes, batch.Changes, g.ages.unsaved(batch.Index))
		p.batch, g.unsaved = &batch, time.Time{}
	}
	if len(writes) == 0 { // only the head was waiting, and another write has taken it
		return nil
	}
	return g.write(ctx, writes, p)
}

// confirm completes a Save that needs no write of its own, as soon as the earlier writes are on disk.
func (g *group) confirm(s *raftlog.Save) error {
	if n := len(g.pending); n > 0 {
		last := g.pending[n-1]
		last.saves = append(last.saves, s)
		return nil
	}
	list, err := g.log.Saved(s)
	g.send(list)
	return err
}

// isStateDue reports whether the state machine's changes have waited for after, or exceed saveBytes. Many entries change the
// same few values, such as a namespace's revision, so waiting saves writes.
func (g *group) isStateDue(after time.Duration) bool {
	if !g.unsaved.IsZero() && time.Since(g.unsaved) >= after {
		return true
	}
	for _, p := range g.pending {
		if p.batch != nil {
			return false // UnsavedBytes counts it
		}
	}
	g.state.RLock()
	defer g.state.RUnlock()
	return g.machine.UnsavedBytes() > saveBytes
}

// write starts a write. It blocks if the write needs several batches (see storage.write), since no other write of this log may
// come between them.
func (g *group) write(ctx context.Context, writes []disk.Write, p *pending) error {
	p.began, p.done = time.Now(), make(chan struct{})
	size := 0
	for _, w := range writes {
		size += sizeOf(w)
	}
	if size > maxBatch || len(writes) >= maxWrites {
		p.extra = timeFor(size, len(writes))
	}
	if !g.storage.disk.Fits(writes) {
		if err := g.settle(ctx, true); err != nil {
			return err
		}
		g.saving.Store(&[]*pending{p})
		p.err = g.storage.write(ctx, writes)
		g.synced()
		close(p.done)
		g.pending = append(g.pending, p)
		return g.settle(ctx, true)
	}
	saving := append(slices.Clone(g.pending), p)
	g.saving.Store(&saving)
	t, err := g.storage.queue(ctx, g.storage.writes, writes)
	if err != nil {
		return err
	}
	started := g.logs.mesh.Group.Start(func() {
		_, p.err = t.Wait(ctx)
		g.synced()
		close(p.done)
		g.do(func() {}) // wakes the loop, whose next step calls settle
	})
	if !started {
		return client.ErrClosed
	}
	g.pending = append(g.pending, p)
	return nil
}

// unfinished returns the oldest write that is not on disk, or nil. Any goroutine may call it. A busy loop settles writes long after
// they have ended.
func (g *group) unfinished() *pending {
	saving := g.saving.Load()
	if saving == nil {
		return nil
	}
	for _, p := range *saving {
		select {
		case <-p.done:
			if p.err != nil {
				return p
			}
		default:
			return p
		}
	}
	return nil
}

// synced is called when a write is on disk, for tests.
func (g *group) synced() {
	if fn := g.logs.Synced.Load(); fn != nil {
		(*fn)()
	}
}

// settle tells the log and the state machine which writes are on disk, in queue order. It sends the messages that waited for
// them, such as votes and acknowledgements. If all is set, it waits for every write in flight.
func (g *group) settle(ctx context.Context, all bool) error {
	for len(g.pending) > 0 {
		p := g.pending[0]
		select {
		case <-p.done:
		default:
			if !all {
				return nil
			}
			select {
			case <-p.done:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		if p.err != nil {
			return p.err
		}
		if g.pending = g.pending[1:]; len(g.pending) == 0 {
			g.saving.Store(nil)
		}
		if p.batch != nil {
			g.state.Lock()
			g.machine.Saved(*p.batch)
			g.state.Unlock()
			g.saved = p.batch.Index
		}
		for _, s := range p.saves {
			list, err := g.log.Saved(s)
			g.send(list)
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// abandon waits for all writes in flight, ignoring their results, and cancels a snapshot copy. After it the shard's stored data
// no longer changes.
func (g *group) abandon() {
	if g.fetching != nil {
		g.fetching.cancel()
		<-g.fetching.done
		g.fetching = nil
	}
	g.awaitWrites()
}

// awaitWrites waits for all writes in flight, and ignores their results.
func (g *group) awaitWrites() {
	for _, p := range g.pending {
		<-p.done
	}
	g.pending = nil
	g.saving.Store(nil)
}

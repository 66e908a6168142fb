package ordered

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/raftlog"
)

// A replica on whose disk something is damaged copies the state of another member beside its own, and goes on with that.
//
// If the log is whole, the replica has all that it has confirmed. So it votes and confirms entries while it copies, and then the
// copy takes the place of the state. Only a replica that cannot apply entries because of the damage has to wait for the copy.
//
// If the log is damaged, the replica lacks entries that it has confirmed. If it took part all the same, the shard could lose what
// a majority had. So it has no log until it has a copy in which as many entries are applied as its own log had. All that others
// have applied is committed. So the copy has each of the confirmed entries that still counts.
//
// Neither needs a majority: several replicas of a shard may be damaged at a time, and copy from one that is not.

// renewEvery is the least time between two copies that a replica makes while its log goes on.
const renewEvery = time.Minute

// isDamage reports whether an error says that something on disk is not what was written.
func isDamage(err error) bool {
	return errors.Is(err, disk.ErrCorrupt) || errors.Is(err, mvcc.ErrCorrupt)
}

// found is told of an error while the machine was read. If it is damage, the group copies another member's state.
func (g *group) found(err error) {
	if isDamage(err) {
		g.do(func() {
			if g.log != nil && g.fetching == nil && g.copied == nil && time.Since(g.renewed) > renewEvery {
				g.copyOther(g.log.Head(), true)
			}
		})
	}
}

// refill begins to copy another member's state if something on disk is damaged, and reports whether it does. Then the loop makes
// no log until the copy has ended.
func (g *group) refill(ctx context.Context, c store.Config) (bool, error) {
	var h raftlog.Head
	noted, err := g.storage.readHead(lostKey, &h)
	if err != nil || !noted && !g.damaged {
		return false, err
	}
	g.damaged = false
	// The note has a head too. This one is as new, or newer if an earlier release has run since.
	if there, err := g.storage.readHead(headKey, &h); err != nil || !there {
		return false, err
	}
	if !c.IsMember(g.logs.mesh.Self) || raftlog.MustForget(g.logs.mesh.Self, c, h) {
		return false, g.storage.drop(ctx, nil) // none of it counts any more
	}
	whole := false
	if !noted {
		saved, err := g.storage.load(ctx)
		if err != nil && !isDamage(err) {
			return false, err
		}
		if whole = err == nil && isWhole(saved); whole {
			h = saved.Head
		}
	}
	g.reopen = time.Now().AddDate(1, 0, 0) // refilled sets it
	g.copyOther(h, whole)
	return true, nil
}

// isWhole reports whether a log has all entries that its head names.
func isWhole(s raftlog.Saved) bool {
	return s.Head.StartIndex+uint64(len(s.Entries)) == max(s.Head.Last, s.Head.StartIndex)
}

// copyOther begins to copy another member's state. h is the head of this replica's log, and whole says whether all entries are
// there.
func (g *group) copyOther(h raftlog.Head, whole bool) {
	g.logs.mesh.Log.Warn("copying the state of a log from another replica, since this one's is damaged", "shard", g.id)
	g.renewed = time.Now()
	c, gen := g.config(), g.storage.gen+1
	ctx, cancel := context.WithCancel(g.logs.mesh.Ctx)
	w := &fetching{cancel: cancel, done: make(chan struct{})}
	begun := g.logs.mesh.Group.Start(func() {
		defer cancel()
		index, term, err := g.copyAny(ctx, c, h, whole, gen)
		close(w.done)
		g.do(func() { g.refilled(w, c, gen, index, term, whole, err) })
	})
	if !begun {
		cancel() // the peer stops
		return
	}
	g.fetching = w
}

// copyAny writes a copy of some member's state as a generation, and returns the index and term of the last entry in it. The
// leader is asked first.
func (g *group) copyAny(ctx context.Context, c store.Config, h raftlog.Head, whole bool, gen byte) (index, term uint64, err error) {
	least := h.StartIndex
	if !whole {
		least = h.Last
		// The log of the others may be shorter. If there is no majority to make it longer, one of them may have enough already.
		for last := uint64(0); last < least && err == nil; {
			r, why := g.logs.doAt(ctx, g.id, "", mvcc.Command{Marker: 1}) // changes nothing: no shard has a lower epoch
			last, err = r.Index, errors.Join(why, r.Err)
		}
	}
	g.logs.mu.Lock()
	leader := g.logs.leaders[g.id]
	g.logs.mu.Unlock()
	list := g.logs.nearest(c)
	if i := slices.Index(list, leader); i > 0 {
		list[0], list[i] = list[i], list[0]
	}
	for _, v := range list {
		if v == g.logs.mesh.Self {
			continue
		}
		index, term, why := g.copyFrom(ctx, v.Peer, gen, least)
		if why == nil && term>>32 < uint64(c.Forces()) { // see Elections in package raftlog
			why = errors.New("it has yet to learn that the shard has gone on by force")
		}
		if why == nil { // the other member may be damaged, too
			var m *mvcc.Machine
			if m, why = mvcc.Open(machineStorage{g.storage.disk, g.id, gen}); why == nil && m.Applied() != index {
				why = fmt.Errorf("it has applied %d, and not %d", m.Applied(), index)
			}
		}
		if why == nil {
			return index, term, nil
		}
		err = errors.Join(err, fmt.Errorf("copy from %s: %w", g.logs.mesh.FormatID(v.Peer), why))
	}
	return 0, 0, errors.Join(errors.New("no member has a copy"), err)
}

// refilled ends what copyOther began. If there is a copy, the group begins anew with it.
func (g *group) refilled(w *fetching, c store.Config, gen byte, index, term uint64, whole bool, err error) {
	if g.fetching != w {
		return
	}
	g.fetching = nil
	if err == nil && g.log != nil {
		if start, _ := g.log.Span(); index < start {
			err = fmt.Errorf("the copy ends with entry %d, and the log begins behind %d", index, start)
		}
	}
	if err == nil {
		g.abandon()
		err = g.takeOver(g.logs.mesh.Ctx, c, gen, index, term, whole)
		g.log, g.reopen = nil, time.Now()
		g.noteLeader()
		g.failAll(errMoved)
	} else if g.log == nil {
		g.reopen = time.Now().Add(maxReopenAfter)
	}
	if err != nil {
		g.logs.mesh.Log.Warn("copy the state of a damaged log", "shard", g.id, "err", err)
	}
}

// takeOver has a copy take the place of the state on disk. No write of the log may be under way.
func (g *group) takeOver(ctx context.Context, c store.Config, gen byte, index, term uint64, whole bool) error {
	var saved raftlog.Saved
	var err error
	h := &saved.Head
	if whole {
		if saved, err = g.storage.load(ctx); err == nil && !isWhole(saved) {
			err = errors.New("entries of the log are missing")
		}
	} else {
		_, err = g.storage.readHead(headKey, h)
	}
	if err != nil {
		return err
	}
	g.storage.gen = gen
	if whole && index >= h.StartIndex && index <= h.Last {
		at := h.StartTerm
		if index > h.StartIndex {
			at = saved.Entries[index-h.StartIndex-1].Term
		}
		if at == term { // the log goes on behind the copy
			return g.storage.put(ctx, []disk.Write{g.storage.encodeHead(h)})
		}
	}
	// The log begins anew behind the copy. A crash in the middle of that leaves the note, and then all is copied again.
	if err := g.storage.put(ctx, []disk.Write{{Key: []byte(lostKey), Value: g.storage.encodeHead(h).Value}}); err != nil {
		return err
	}
	for _, prefix := range []string{entryKey, partKey, intentKey} {
		if err := g.storage.drop(ctx, []byte(prefix)); err != nil {
			return err
		}
	}
	if term > h.Term {
		h.Term, h.Vote = term, 0
	}
	h.Commit, h.StartIndex, h.StartTerm, h.Last, h.Forces = index, index, term, index, uint64(c.Forces())
	return g.storage.put(ctx, []disk.Write{g.storage.encodeHead(h), {Key: []byte(lostKey)}})
}

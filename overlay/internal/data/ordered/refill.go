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

// A replica with damaged data copies a snapshot from another member, beside its own state, and continues from that.
//
// If the log is intact, the replica has every entry that it acknowledged. So it keeps voting and acknowledging while it copies.
// It waits for the snapshot only if the damage keeps it from applying entries.
//
// If the log is damaged, the replica has lost entries that it acknowledged, and its vote could lose committed ones. So it takes
// no part until it has a snapshot that reaches the last index of its old log. A snapshot holds only committed entries, so it
// covers each acknowledged entry that still matters.
//
// Neither case needs a majority: several damaged replicas can copy from one that is intact. A snapshot is a whole state, so
// if each member has some damage, none can give one. The replica then reports that it is damaged, and keeps trying.

// renewEvery is the least time between two such repairs while the log keeps running.
const renewEvery = time.Minute

// isDamage reports whether an error means corrupt data on disk.
func isDamage(err error) bool {
	return errors.Is(err, disk.ErrCorrupt) || errors.Is(err, mvcc.ErrCorrupt)
}

// found handles an error from reading the state machine. If it is damage, the group copies a snapshot.
func (g *group) found(err error) {
	if isDamage(err) {
		g.do(func() {
			if g.log != nil && g.fetching == nil && g.copied == nil && time.Since(g.renewed) > renewEvery {
				g.copyOther(g.log.Head(), true)
			}
		})
	}
}

// renewDue returns the time until a replica whose log runs repeats a repair that has failed.
func (g *group) renewDue() time.Duration {
	if !g.unrepaired || g.fetching != nil || g.copied != nil {
		return time.Hour
	}
	return renewEvery - time.Since(g.renewed)
}

// checkFiles has a snapshot copied if the disk missed values of the shard when it opened, unless that was tried before. h is
// the head of the log that is being opened.
func (g *group) checkFiles(h raftlog.Head) {
	if _, shards := g.storage.disk.Missing(); slices.Contains(shards, g.id) && g.renewed.IsZero() && h != (raftlog.Head{}) {
		g.found(disk.ErrCorrupt)
	}
}

// refill starts to copy a snapshot if the disk is damaged, and reports whether it did. The loop then leaves the log closed
// until the copy has ended.
func (g *group) refill(ctx context.Context, c store.Config) (bool, error) {
	var h raftlog.Head
	noted, err := g.storage.readHead(lostKey, &h)
	if err != nil || !noted && !g.damaged {
		return false, err
	}
	g.damaged = false
	// The value at lostKey is a head too. The one at headKey is as new, or newer if an earlier release has run since.
	if there, err := g.storage.readHead(headKey, &h); err != nil || !there {
		return false, err
	}
	if !c.IsMember(g.logs.mesh.Self) || raftlog.MustForget(g.logs.mesh.Self, c, h) {
		return false, g.storage.drop(ctx, nil) // the data is obsolete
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

// copyOther starts to copy a snapshot from another member. h is the head of this replica's log, and whole says whether the log
// is intact.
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

// copyAny stores some member's snapshot as generation gen, and returns its last index and term. It tries the leader first.
func (g *group) copyAny(ctx context.Context, c store.Config, h raftlog.Head, whole bool, gen byte) (index, term uint64, err error) {
	least := h.StartIndex
	if !whole {
		least = h.Last
		// The others' log may be shorter, so pad it with no-ops. If there is no majority for that, a member may have enough
		// entries anyway.
		for last := uint64(0); last < least && err == nil; {
			r, why := g.logs.doAt(ctx, g.id, "", mvcc.Command{Marker: 1}) // a no-op: no shard has a lower epoch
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
		if v == g.logs.mesh.Self || !g.mayCopyFrom(v) {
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
	return 0, 0, errors.Join(errors.New("no other replica has given an intact copy"), err)
}

// refilled finishes copyOther. If there is a snapshot, the group reopens with it.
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
	if g.unrepaired = err != nil; g.unrepaired {
		g.renewed = time.Now() // a slow attempt must not follow the last one at once
		g.logs.mesh.Log.Warn("copy the state of a damaged log", "shard", g.id, "err", err)
	}
}

// takeOver replaces the state on disk with a snapshot. No write of the log may be in flight.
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
		if at == term { // the log continues from the snapshot, so keep it
			return g.storage.put(ctx, []disk.Write{g.storage.encodeHead(h)})
		}
	}
	// Start an empty log after the snapshot. A crash in between leaves lostKey, and then the repair starts over.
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

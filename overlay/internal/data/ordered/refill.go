package ordered

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/raftlog"
)

// A replica whose state cannot be mended makes a new one beside it, and continues from that. If its log still begins with the first
// entry, it applies the entries again. Otherwise it copies a snapshot from a member whose state has no holes. That needs no majority.
//
// If the log runs, the replica has every entry that it acknowledged. So it keeps voting and acknowledging while it copies.
//
// If the log is damaged, a snapshot that reaches its last index replaces it. A snapshot holds only committed entries, so it covers
// each acknowledged entry that still matters. After an earlier snapshot the next attempt gets the entries behind it.

var errNoCopy = errors.New("no other replica has given an intact copy")

// copyOther starts to replace the state. left is the log. If that is damaged, floor is the head that raftlog.Mend has planned.
func (g *group) copyOther(left *salvaged, floor *raftlog.Head) {
	if !g.unrepaired && g.isUsed() {
		g.logs.mesh.Log.Warn("copying the state of a log from another replica, since this one's is damaged", "shard", g.id)
	}
	c, gen := g.config(), left.gen+1
	replays := floor == nil && left.Head.StartIndex == 0 && !g.damaged && !g.repair.malformed
	var index, term uint64
	g.inBackground(func(ctx context.Context) (err error) {
		switch {
		case replays:
			index, term, err = g.replay(ctx, left, gen)
		case floor == nil:
			index, term, err = g.copyAny(ctx, c, left.Head.StartIndex, gen)
		default:
			g.pad(ctx, c, floor.Last)
			index, term, err = g.copyAny(ctx, c, 0, gen)
		}
		return err
	}, func(err error) { g.refilled(c, gen, index, term, floor, err) })
}

// replay applies the committed entries of a log that was never cut, and stores the state as generation gen. It returns the index and
// term of the last one.
func (g *group) replay(ctx context.Context, log *salvaged, gen byte) (index, term uint64, err error) {
	s, life := storage{disk: g.storage.disk, shard: g.id, gen: gen}, g.logs.mesh.Ctx // not ctx: a cancelled write may still happen
	if err := s.dropState(life, gen); err != nil {
		return 0, 0, err
	}
	m, err := mvcc.Open(machineStorage{s.disk, g.id, gen})
	if err != nil {
		return 0, 0, err
	}
	m.Lean()
	m.UseBlocks()
	for _, e := range log.Entries[:min(max(log.Head.Commit, log.applied), uint64(len(log.Entries)))] {
		_, command := cutTag(e.Data)
		if _, err := m.Apply(e.Index, e.Term, command); err != nil || ctx.Err() != nil {
			return 0, 0, errors.Join(err, ctx.Err())
		}
		index, term = e.Index, e.Term
	}
	return index, term, s.putState(life, gen, s.appendState(nil, m.Unsaved().Changes))
}

// pad lengthens the others' log with no-ops up to an index, if one of them gives no entries. A snapshot then covers that index.
func (g *group) pad(ctx context.Context, c store.Config, upTo uint64) {
	all, _ := g.askAll(ctx, c, &raftlog.Remains{})
	if !slices.ContainsFunc(c.Members(), func(v store.Voter) bool { return all[v] != nil && all[v].Mute }) {
		return
	}
	for last := uint64(0); last < upTo; {
		r, err := g.logs.doAt(ctx, g.id, "", mvcc.Command{Marker: 1}) // a no-op: no shard has a lower epoch
		if last = r.Index; err != nil || r.Err != nil {
			return // a member may have enough entries anyway
		}
	}
}

// copyAny stores some member's snapshot as generation gen, and returns its last index and term. It tries the leader first.
func (g *group) copyAny(ctx context.Context, c store.Config, least uint64, gen byte) (index, term uint64, err error) {
	g.logs.mu.Lock()
	leader := g.logs.leaders[g.id]
	g.logs.mu.Unlock()
	list := slices.DeleteFunc(g.others(c), func(v store.Voter) bool { return !g.mayCopyFrom(v) })
	if i := slices.Index(list, leader); i > 0 {
		list[0], list[i] = list[i], list[0]
	}
	for _, v := range list {
		index, term, why := g.copyFrom(ctx, v.Peer, gen, max(least, 1))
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
	return 0, 0, errors.Join(errNoCopy, err)
}

// refilled finishes copyOther. If there is a new state, the group reopens with it.
func (g *group) refilled(c store.Config, gen byte, index, term uint64, floor *raftlog.Head, err error) {
	if err == nil && g.log != nil {
		if start, _ := g.log.Span(); index < start {
			err = fmt.Errorf("the copy ends with entry %d, and the log begins behind %d", index, start)
		}
	}
	if err == nil {
		g.abandon()
		err = g.takeOver(g.logs.mesh.Ctx, c, gen, index, term, floor)
		g.log, g.corrupt, g.repair.left, g.saved = nil, true, nil, 0
		g.noteLeader()
		g.failAll(errMoved)
	}
	if err == nil {
		g.damaged, g.unrepaired, g.repair.malformed = false, false, false
	}
	g.endAttempt(err)
}

// takeOver replaces the state on disk with generation gen. No write of the log may be in flight.
func (g *group) takeOver(ctx context.Context, c store.Config, gen byte, index, term uint64, floor *raftlog.Head) error {
	left, err := g.storage.salvage(ctx, g.logs.mesh.Self, c)
	if err != nil {
		return err
	}
	h, remains := left.Head, raftlog.RemainsOf(left.Saved, left.sure, 0)
	if left.sure {
		floor = &h
	}
	g.storage.gen = gen
	own := remains.Term(index)
	goesOn, diverges := left.sure && own == term && isWhole(left.Saved), left.sure && own != 0 && own != term
	if floor != nil && !goesOn && (index >= floor.Last || diverges) {
		if h = *floor; term > h.Term { // no entry of the log is of use, so an empty one begins after the snapshot
			h.Term, h.Vote = term, 0
		}
		h.Commit, h.StartIndex, h.StartTerm, h.Last, h.Forces = index, index, term, index, uint64(c.Forces())
		return g.storage.rewrite(ctx, raftlog.Saved{Head: h})
	}
	if left.gen != gen { // see salvageHead
		h.Commit = max(h.Commit, min(left.applied, h.Last))
		return g.storage.put(ctx, []disk.Write{g.storage.encodeHead(&h), stateWrite(left.gen, mvcc.Change{Key: []byte(mvcc.HeaderKey)})})
	}
	return g.storage.put(ctx, []disk.Write{g.storage.encodeHead(&h)})
}

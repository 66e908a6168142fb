package ordered

import (
	"context"
	"encoding/binary"
	"errors"
	"time"

	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/store/disk"
	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/raftlog"
)

// work handles one Work of the log. Messages go first, since a leader need not wait for its own disk. Reads go after the
// committed entries are applied.
func (g *group) work(ctx context.Context) error {
	w, err := g.log.Work()
	if err != nil {
		return err
	}
	g.send(w.Messages)
	switch s := w.Save; {
	case s == nil:
	case s.Installed:
		err = g.install(ctx, s)
	case s.Sync && !s.Written:
		err = g.save(ctx, s)
	default:
		g.head = &s.Head // nothing depends on it yet, so it can share the next write
		if g.unsaved.IsZero() {
			g.unsaved = time.Now()
		}
		if s.Sync {
			err = g.confirm(s)
		}
	}
	if err != nil {
		return err
	}
	if w.Save != nil && len(w.Save.Entries) > 0 {
		g.ticks = calmTicks
	}
	if err := g.applyAndHash(ctx, w.Committed); err != nil {
		return err
	}
	g.reads.confirm(w.Reads)
	g.reads.release(g.applied())
	if err := g.log.Done(); err != nil {
		return err
	}
	if l := g.leader.Load(); w.Ahead && l != nil && *l != g.logs.mesh.Self {
		g.elect(l.Incarnation)
	} else if w.Ahead && l == nil {
		g.electForOlder()
	}
	switch {
	case w.Fetch == nil:
	case g.fetching == nil:
		g.fetch(w.Fetch)
	case g.fetching.from != w.Fetch.From && !g.logs.mesh.Present(g.fetching.from): // the source is gone, and another member leads
		g.fetching.cancel() // the leader repeats its offer
	}
	return nil
}

// applied returns the index of the last entry that the machine has applied.
func (g *group) applied() uint64 {
	g.state.RLock()
	defer g.state.RUnlock()
	return g.machine.Applied()
}

// maxUnsaved is how many bytes of changes the state machine may have in memory before further entries wait for the disk. The steps
// of a long deletion are short entries, so a member that catches up gets hundreds at once.
const maxUnsaved = 16 << 20

// applyAll applies committed entries, and saves the state between them if it grows beyond maxUnsaved.
func (g *group) applyAll(ctx context.Context, entries []raftlog.Entry) (err error) {
	for len(entries) > 0 && err == nil {
		if entries, err = g.apply(entries); err == nil && len(entries) > 0 && g.logs.ownRoom().writes {
			err = errors.Join(g.save(ctx, nil), g.settle(ctx, true))
		}
	}
	return err
}

// apply applies entries to the state machine until it has maxUnsaved, answers their callers, and returns the other entries. An
// entry is its caller's tag in 8 bytes, followed by an mvcc command. The first entry of a term is empty.
func (g *group) apply(entries []raftlog.Entry) (rest []raftlog.Entry, err error) {
	if g.unsaved.IsZero() {
		g.unsaved = time.Now()
	}
	changed := g.busy() != "" // reads wait for the end of a deletion
	g.state.Lock()
	defer func() {
		if changed {
			close(g.news)
			g.news = make(chan struct{})
		}
		g.state.Unlock()
	}()
	for i, e := range entries {
		if i > 0 && g.machine.UnsavedBytes() > maxUnsaved {
			rest = entries[i:]
			break
		}
		// Entries of other leaders have tags too, but match no caller here.
		tag, command := cutTag(e.Data)
		g.written += uint64(len(command))
		r, err := g.machine.Apply(e.Index, e.Term, command)
		if err != nil {
			return nil, err
		}
		g.storage.noteValues(e, r.Events)
		g.ages.note(e, command, &r)
		g.noteLeases(tag, command, &r)
		changed = changed || len(r.Events) > 0 || r.Skipped
		g.turns.told(r.Events)
		if to, ok := g.waiting[tag]; ok {
			delete(g.waiting, tag)
			to <- answer{result: r}
		}
	}
	g.storage.disk.Charge(g.id, g.machine.Size())
	g.deleting.Store(g.busy() != "")
	g.garbage = true // one of the entries may have been a compaction
	if epoch := g.machine.Epoch(); epoch > g.epoch.Load() {
		g.epoch.Store(epoch)
		g.logs.Marked(g.id)
	}
	return rest, nil
}

// cutTag returns the parts of an entry.
func cutTag(entry []byte) (tag uint64, command []byte) {
	if len(entry) < 8 {
		return 0, entry
	}
	return binary.BigEndian.Uint64(entry), entry[8:]
}

// propose queues a command for proposeAll, if this member leads. The channel must have room for the answer.
func (g *group) propose(command []byte, to chan<- answer) {
	if len(g.deferred) > 0 {
		g.proposeDeferred()
	}
	if g.log == nil || !g.log.Leads() {
		to <- answer{err: errMoved}
		return
	}
	if g.isFull() || len(g.waiting) >= maxWaiting {
		to <- answer{err: raftlog.ErrBusy}
		return
	}
	g.tag++
	// The incarnation keeps the tags of two leaders apart.
	tag := g.logs.mesh.Self.Incarnation<<32 ^ g.tag
	entry := binary.BigEndian.AppendUint64(make([]byte, 0, 8+len(command)), tag)
	g.proposed = append(g.proposed, append(entry, command...))
	g.waiting[tag] = to
	g.gathering.bytes += len(command)
}

// proposeAll appends the queued commands to the log together, so that they share messages, unless the leader still gathers them.
func (g *group) proposeAll() error {
	if g.gatherDue() > 0 {
		return nil
	}
	list := g.proposed
	g.proposed = nil
	g.beginGathering()
	taken, err := g.log.ProposeAll(list)
	if errors.Is(err, raftlog.ErrNotLeader) {
		err = errMoved
	}
	for _, entry := range list[taken:] {
		tag := binary.BigEndian.Uint64(entry)
		if to, ok := g.waiting[tag]; ok {
			delete(g.waiting, tag)
			to <- answer{err: err}
		}
	}
	if errors.Is(err, raftlog.ErrBroken) {
		return err
	}
	return nil
}

// proposeOwn appends a command of the leader itself. Nobody waits for it, so its tag is 0.
func (g *group) proposeOwn(c mvcc.Command) error {
	if g.isFull() || g.checkLost(&c) != nil || !g.logs.ownRoom().writes { // a failed write would stop reads and renewals too
		return raftlog.ErrBusy
	}
	return g.log.Propose(c.AppendTo(make([]byte, 8)))
}

// isFull reports whether the log must be cut before it takes more entries. Beyond slots entries it may overwrite its first
// ones. The limit is lower than that, since a lagging member may cut its log later than the leader.
func (g *group) isFull() bool {
	start, last := g.log.Span()
	return last-start+uint64(len(g.proposed)) > keepEntries+maxWaiting
}

// note accounts for an entry that is written to the log.
func (g *group) note(e raftlog.Entry) { g.bytes += entryBytes(e) }

func entryBytes(e raftlog.Entry) uint64 { return uint64(len(e.Data)) + 64 }

// compact cuts the log when it reaches twice keepEntries or bytesToKeep. It drops only entries whose effects are on disk. A
// member that still needs them copies a snapshot.
func (g *group) compact(ctx context.Context) error {
	start, last := g.log.Span()
	count, bytes := last-start, g.bytesToKeep()
	if count < 2*keepEntries && g.bytes < 2*bytes {
		return nil
	}
	keep := min(keepEntries, count*bytes/max(g.bytes, 1))
	upTo := min(last-min(keep, last), g.saved)
	if upTo <= start || g.waitsToCut(upTo, bytes) {
		return nil
	}
	left := g.bytesAfter(upTo, bytes < keepBytes)
	g.keepBacklog(upTo)
	h, err := g.log.Compact(upTo)
	if err != nil || h == nil {
		return err
	}
	g.head = nil // an older head would name entries that are gone
	g.bytes = left
	return g.write(ctx, g.storage.appendCut([]disk.Write{g.storage.encodeHead(h)}, upTo), &pending{})
}

// send sends Raft messages without waiting. They may be lost: the leader resends unacknowledged entries with its next
// heartbeats.
func (g *group) send(list []raftlog.Message) {
	for _, m := range list {
		h := rpc.Header{Method: wire.MethodRaft, Shard: uint32(g.id), Epoch: m.Epoch, Progress: &g.sending}
		if g.logs.mesh.Host.Connected(m.To.Peer) {
			if err := g.logs.mesh.Host.Cast(g.logs.mesh.Ctx, m.To.Peer, h, m.Data); err == nil {
				continue
			}
		}
		g.logs.castLater(m.To.Peer, h, m.Data)
	}
}

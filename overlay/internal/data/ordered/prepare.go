package ordered

import (
	"context"
	"errors"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
	"github.com/chorus-net/chorus/store/raftlog"
)

// When a shard moves, the new peers copy a snapshot before they become members:
//
//  1. The member that moves the shard calls Prepare, and delays the move until the snapshots are there.
//  2. Each new peer copies one (prepare, copyAhead). No group may use the shard's storage meanwhile, so a group left from an
//     earlier membership is set aside.
//  3. The peer becomes a member. Its group starts from the snapshot, and gets the later entries from the leader.
//  4. A peer that is not a member after preparedFor drops the snapshot.
const (
	// A shard of less than smallState bytes and smallLog entries moves without preparation. Copying it takes no longer than an
	// election.
	smallState = 1 << 20
	smallLog   = 256
	// preparedFor is how long a peer keeps the snapshot of a shard in which it gets no seat.
	preparedFor = 10 * time.Minute
	// prepareFor bounds how long a move waits for snapshots. After that the new peers copy as members.
	prepareFor = 10 * time.Minute
)

// prepared is a snapshot that this peer copies before it is a member.
type prepared struct {
	done chan struct{} // closed when its writes have ended, and err is set
	err  error         // nil: the snapshot is complete
}

// Prepare makes peers copy a shard's snapshot before they become members. A joint configuration commits nothing until a
// majority of the new members has caught up, so writes would otherwise wait. Prepare fails if a snapshot is not ready when ctx
// ends. The copying continues, and a later call finds it. It also fails if a peer's release could not open the snapshot.
func (lg *Logs) Prepare(ctx context.Context, id store.ShardID, c store.Config, peers []store.Voter) error {
	g := lg.group(id)
	if !id.HasLog(lg.mesh.Ring.Shards) || g == nil {
		return nil
	}
	if err := g.checkNewMembers(ctx, peers); err != nil || g.isSmall() {
		return err
	}
	lg.mu.Lock()
	since, waits := lg.waits[id]
	if !waits || since.epoch != c.Epoch {
		since = waiting{c.Epoch, time.Now()}
		lg.waits[id] = since
	}
	lg.mu.Unlock()
	if time.Since(since.at) > prepareFor {
		return nil
	}
	return lg.mesh.Each(ctx, len(peers), func(ctx context.Context, i int) error {
		req := wire.LogRequest{Op: wire.LogCopy, Member: peers[i].Incarnation, Body: []byte(lg.mesh.Self.Peer)}
		h := rpc.Header{Method: wire.MethodLog, Shard: uint32(id), Epoch: c.Epoch}
		r, err := mesh.Call(ctx, lg.mesh, peers[i].Peer, h, wire.AppendLogRequest(nil, &req), wire.ParseLogReply)
		if err == nil && r.Status != wire.LogOK {
			err = errNotCopied
		}
		return err
	})
}

// waiting records since when the move from an epoch has waited for snapshots.
type waiting struct {
	epoch uint64
	at    time.Time
}

var errNotCopied = errors.New("a new member has yet to copy the log")

// isSmall reports whether the shard can move without preparation.
func (g *group) isSmall() bool {
	g.state.RLock()
	defer g.state.RUnlock()
	if g.machine == nil {
		return true
	}
	bytes := int64(0)
	for _, ns := range g.machine.Namespaces() {
		s, _ := g.machine.Status(ns)
		bytes += s.Bytes
	}
	return bytes < smallState && g.machine.Applied() < smallLog
}

// prepare answers LogCopy at a peer that is not a member yet.
func (lg *Logs) prepare(ctx context.Context, id store.ShardID, c store.Config, from chord.PeerID) wire.LogReply {
	lg.mu.Lock()
	p := lg.prepared[id]
	if p == nil {
		p = &prepared{done: make(chan struct{})}
		earlier := lg.groups[id]
		if lg.mesh.Group.Start(func() { lg.copyAhead(p, earlier, id, c, from) }) {
			lg.prepared[id] = p
		} else {
			p = nil
		}
	}
	lg.mu.Unlock()
	if p == nil {
		return wire.LogReply{Status: wire.LogElsewhere}
	}
	select {
	case <-p.done:
		if p.err == nil {
			return wire.LogReply{}
		}
	case <-ctx.Done():
	}
	return wire.LogReply{Status: wire.LogElsewhere}
}

// copyAhead copies the snapshot, and drops it if this peer does not become a member. earlier is the group of a former
// membership, or nil.
func (lg *Logs) copyAhead(p *prepared, earlier *group, id store.ShardID, c store.Config, from chord.PeerID) {
	g := newGroup(lg, id) // it has no loop, and only copies
	if p.err = errNotCopied; earlier == nil || earlier.setAside(lg.mesh.Ctx, p) {
		p.err = g.copyAhead(lg.mesh.Ctx, c, from)
	}
	close(p.done)
	if p.err == nil {
		mesh.Sleep(lg.mesh.Ctx, preparedFor)
	}
	lg.mu.Lock()
	if earlier != nil || lg.groups[id] != nil {
		if lg.prepared[id] == p { // otherwise it was dropped, and another may have begun
			delete(lg.prepared, id)
		}
		lg.mu.Unlock()
		if earlier != nil {
			earlier.do(func() { earlier.takeBack(p) })
		}
		return
	}
	delete(lg.prepared, id)
	lg.mu.Unlock()
	lg.dropUnused(id)
}

// dropUnused deletes the stored data of a shard that has neither a group nor a prepared snapshot here. A group that starts
// meanwhile waits for it.
func (lg *Logs) dropUnused(id store.ShardID) {
	p := &prepared{done: make(chan struct{}), err: errNotCopied}
	lg.mu.Lock()
	used := lg.groups[id] != nil || lg.prepared[id] != nil
	if !used {
		lg.prepared[id] = p
	}
	lg.mu.Unlock()
	if used {
		return
	}
	s := storage{disk: lg.replica.Disk, shard: id}
	if err := s.drop(lg.mesh.Ctx, nil); err != nil {
		lg.mesh.Log.Debug("drop the copy of a log", "shard", id, "err", err)
	}
	s.disk.Charge(id, 0)
	lg.mu.Lock()
	delete(lg.prepared, id)
	lg.mu.Unlock()
	close(p.done)
}

// copyAhead replaces the shard's stored data with a snapshot.
func (g *group) copyAhead(ctx context.Context, c store.Config, from chord.PeerID) error {
	index, term, err := uint64(0), uint64(0), g.storage.drop(ctx, nil)
	g.chargeCopy(0)
	if err == nil {
		index, term, err = g.copyFrom(ctx, from, g.storage.gen, 0)
	}
	if err == nil {
		h := raftlog.Head{Term: term, Commit: index, StartIndex: index, StartTerm: term, Last: index, Forces: uint64(c.Forces())}
		err = g.storage.write(ctx, []disk.Write{g.storage.encodeHead(&h)})
	}
	if err != nil {
		g.logs.mesh.Log.Info("copy the state of a log ahead", "shard", g.id, "peer", g.logs.mesh.FormatID(from), "err", err)
	}
	return err
}

// setAside pauses the group of a former member, so that a snapshot can use its storage. It returns false if this peer is a
// member again.
func (g *group) setAside(ctx context.Context, p *prepared) bool {
	aside := make(chan bool, 1)
	g.do(func() {
		if g.config().IsMember(g.logs.mesh.Self) {
			aside <- false
			return
		}
		g.abandon()
		g.log, g.aside, g.copying = nil, true, p
		g.noteLeader()
		aside <- true
	})
	select {
	case ok := <-aside:
		return ok
	case <-ctx.Done():
		return false
	}
}

// dropPrepared forgets a finished snapshot, whose data the caller is about to delete.
func (lg *Logs) dropPrepared(id store.ShardID) {
	lg.mu.Lock()
	defer lg.mu.Unlock()
	if p := lg.prepared[id]; p != nil {
		select {
		case <-p.done:
			delete(lg.prepared, id)
		default: // it is still being copied
		}
	}
}

// takeBack resumes a group that was set aside, and discards the snapshot.
func (g *group) takeBack(p *prepared) {
	if !g.aside || g.copying != p {
		return
	}
	g.aside, g.copying = false, nil
	if err := g.forget(); err != nil {
		g.fail(err)
	}
}

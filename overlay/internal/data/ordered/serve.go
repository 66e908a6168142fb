package ordered

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/raftlog"
)

// MaxCall bounds a request about a log, in bytes.
const MaxCall = mvcc.MaxLargeCommand + 4<<10

// maxReply bounds the body of a reply, in bytes, so that it fits into a message between peers.
const maxReply = 4<<20 - 4<<10

// busyPause is the backoff when the leader is busy.
const busyPause = 20 * time.Millisecond

// ServeLog answers another peer's request to a shard's log.
func (lg *Logs) ServeLog(ctx context.Context, req *rpc.Request) ([]byte, error) {
	id, err := lg.replica.ShardNamed(req)
	if err != nil {
		return nil, err
	}
	in, err := wire.ParseLogRequest(req.Detach())
	if err != nil {
		return nil, err
	}
	req.Park()
	r := lg.serve(ctx, req.From, id, req.Epoch, &in)
	return wire.AppendLogReply(nil, &r), nil
}

// serve handles a request from the peer from. Most requests need the leader. If no leader is known, or the caller suspects it,
// serve first waits for elect. The reply is one of:
//
//   - LogOK or LogRefused, with the result;
//   - LogReferral, with the shard's configuration, if the caller's is older or this peer is not a member;
//   - LogElsewhere, with the leader if it is known, if another member should be asked.
func (lg *Logs) serve(ctx context.Context, from chord.PeerID, id store.ShardID, epoch uint64, req *wire.LogRequest) wire.LogReply {
	c := lg.replica.Shards.Config(id)
	if req.Op == wire.LogCopy && req.Member == lg.mesh.Self.Incarnation && !c.IsMember(lg.mesh.Self) {
		return lg.prepare(ctx, id, c, chord.PeerID(req.Body))
	}
	if req.Op == wire.LogHold || req.Op == wire.LogRestores {
		return lg.serveBackup(req)
	}
	if c.Epoch > epoch || !c.IsMember(lg.mesh.Self) || req.Member != lg.mesh.Self.Incarnation {
		return wire.LogReply{Status: wire.LogReferral, Config: c}
	}
	g := lg.group(id)
	if g == nil {
		return wire.LogReply{Status: wire.LogElsewhere}
	}
	if l := g.health.lost.Load(); l != nil && len(l.Parts) == 0 && req.Op != wire.LogAlive && req.Op != wire.LogEnd {
		return refused(mvcc.ErrLost) // no leader will come
	}
	switch req.Op {
	case wire.LogLocal:
		return g.answer(ctx, req)
	case wire.LogEnd:
		return g.end(ctx)
	default:
	}
	// The sender of LogAlive campaigns itself if nobody leads.
	if l := g.leader.Load(); l == nil && req.Op != wire.LogAlive || l != nil && req.Suspect != 0 && l.Incarnation == req.Suspect {
		select {
		case <-g.elect(req.Suspect):
		case <-ctx.Done():
		}
	}
	defer g.whenSlow(ctx, g.reportProgress).Stop()
	for ctx.Err() == nil {
		// A leader whose disk takes nothing cannot write the marker that a move needs.
		if !g.leads.Load() || req.Op == wire.LogAlive && (g.isStalled() || !c.Stable() && !lg.ownRoom().writes) {
			break
		}
		if req.Op == wire.LogAlive {
			// The sender may lack the commit index, if the last heartbeats were lost.
			g.do(func() { g.ticks = calmTicks })
			return wire.LogReply{}
		}
		r, err := g.serveAsLeader(ctx, req)
		switch {
		case err == nil:
			g.called(from)
			return r
		case errors.Is(err, raftlog.ErrBusy):
			mesh.Sleep(ctx, busyPause)
		case !errors.Is(err, errMoved) && !errors.Is(err, raftlog.ErrNotLeader):
			lg.mesh.Log.Debug("request for a log", "shard", id, "err", err)
			return wire.LogReply{Status: wire.LogElsewhere}
		}
	}
	if l := g.leader.Load(); l != nil && *l != lg.mesh.Self {
		return wire.LogReply{Status: wire.LogElsewhere, Leader: l.Incarnation}
	}
	return wire.LogReply{Status: wire.LogElsewhere}
}

// serveAsLeader makes one attempt at a request.
func (g *group) serveAsLeader(ctx context.Context, req *wire.LogRequest) (wire.LogReply, error) {
	switch req.Op {
	case wire.LogDo:
		return g.change(ctx, req.Body)
	case wire.LogRenew:
		return g.serveRenewal(ctx, req)
	default:
		return g.serveRead(ctx, req)
	}
}

// serveRead answers a request that needs no entry, once a majority has confirmed this leader.
func (g *group) serveRead(ctx context.Context, req *wire.LogRequest) (wire.LogReply, error) {
	to := make(chan error, 1)
	g.do(func() { g.read(to) })
	if failed, err := awaitFollowers(ctx, &g.sending, to); failed != nil || err != nil {
		return wire.LogReply{}, cmp.Or(failed, err)
	}
	if req.Op == wire.LogRenew || req.Op == wire.LogLease {
		return g.ofLease(ctx, req)
	}
	return g.answer(ctx, req), nil
}

// change proposes a command, and returns its result once it is applied. The command goes ahead even if the caller gives up.
func (g *group) change(ctx context.Context, command []byte) (wire.LogReply, error) {
	c, err := mvcc.DecodeCommand(command)
	if err == nil {
		command, err = g.admitLarge(ctx, &c, command)
	}
	if err == nil {
		err = g.checkLost(&c)
	}
	if err == nil {
		err = g.admit(ctx, &c)
	}
	if errors.Is(err, raftlog.ErrBusy) {
		return wire.LogReply{}, err
	}
	if err != nil {
		return g.failed(err), nil
	}
	to := make(chan answer, 1)
	if g.joinsQueue(&c) {
		g.do(func() { g.deferProposal(command, to) })
	} else {
		g.do(func() { g.propose(command, to) })
	}
	a, err := awaitFollowers(ctx, &g.sending, to)
	if err = cmp.Or(a.err, err); err != nil {
		return wire.LogReply{}, err
	}
	if errors.Is(a.result.Err, mvcc.ErrBusy) { // a long deletion came first
		return wire.LogReply{}, raftlog.ErrBusy
	}
	body := a.result.AppendTo(nil)
	if len(body) > maxReply {
		a.result.Omit()
		body = a.result.AppendTo(nil)
	}
	return wire.LogReply{Body: body}, nil
}

// refused returns the reply for an mvcc error. Any other error, such as one of this replica's disk, sends the caller to another
// member.
func refused(err error) wire.LogReply {
	if !mvcc.IsRefusal(err) {
		return wire.LogReply{Status: wire.LogElsewhere}
	}
	r := mvcc.Result{Err: err}
	return wire.LogReply{Status: wire.LogRefused, Body: r.AppendTo(nil)}
}

// answer serves a request that only reads the state machine.
func (g *group) answer(ctx context.Context, req *wire.LogRequest) wire.LogReply {
	ns, rest, err := cutName(req.Body)
	if err != nil {
		return refused(mvcc.ErrBadCommand)
	}
	if g.lockIdle(ctx, ns) != nil {
		return wire.LogReply{Status: wire.LogElsewhere}
	}
	defer g.state.RUnlock()
	switch req.Op {
	case wire.LogRange, wire.LogLocal:
		r, err := mvcc.DecodeRange(rest)
		if err != nil {
			return refused(err)
		}
		if req.Op == wire.LogRange { // a local read does not wake the loop, which tends the cache
			g.memory.noteRead(ns, r.Key)
		}
		page, err := g.machine.Range(ns, r)
		if err != nil {
			return g.failed(err)
		}
		return wire.LogReply{Body: page.AppendTo(nil)}
	case wire.LogStatus:
		s, _ := g.machine.Status(ns)
		return wire.LogReply{Body: appendNumbers(nil, s.Revision, s.Compacted, s.Keys, s.Bytes)}
	case wire.LogLeases:
		return g.leaseIDs(ns)
	case wire.LogLeaseKeys:
		return g.leaseKeys(ns, rest)
	case wire.LogExport:
		return g.export(ns, rest)
	case wire.LogHeld:
		return g.logs.holds.tell(time.Now())
	case wire.LogRanges:
		return g.ranges(ns, rest)
	case wire.LogGuards:
		return g.guards(ns, rest)
	default:
		return refused(mvcc.ErrNewer)
	}
}

// Register adds the calls of other peers that this part serves.
func (lg *Logs) Register(add rpc.Add) {
	add(wire.MethodRaft, rpc.Spec{Name: "log.raft", MaxBytes: MaxCall, Inline: true}, lg.ServeRaft)
	add(wire.MethodLog, rpc.Spec{Name: "log.ask", MaxBytes: MaxCall}, lg.ServeLog)
	add(wire.MethodFollow, rpc.Spec{Name: "log.follow"}, lg.ServeFollow)
	add(wire.MethodForward, rpc.Spec{Name: "log.forward", MaxBytes: MaxCall + 1<<10}, lg.ServeForward)
	add(wire.MethodLogRoom, rpc.Spec{Name: "log.room"}, lg.ServeRoom)
	add(wire.MethodCopy, rpc.Spec{Name: "log.copy"}, lg.ServeCopy)
	add(wire.MethodHash, rpc.Spec{Name: "log.hash"}, lg.ServeHash)
	add(wire.MethodMend, rpc.Spec{Name: "log.mend", MaxBytes: 256 << 10}, lg.ServeMend)
}

// ServeRaft receives a Raft message from another member.
func (lg *Logs) ServeRaft(_ context.Context, req *rpc.Request) ([]byte, error) {
	id, err := lg.replica.ShardNamed(req)
	if err != nil {
		return nil, err
	}
	g := lg.group(id)
	if g == nil {
		lg.catchUp(id, req.From, req.Epoch)
		return nil, nil
	}
	from, epoch, data := req.From, req.Epoch, req.Detach()
	g.mu.Lock()
	full := len(g.inbox) >= maxInbox
	g.mu.Unlock()
	if !full { // otherwise it is dropped, and Raft resends it
		g.do(func() { g.receive(from, epoch, data) })
	}
	return nil, nil
}

// receive passes a message to the log if its sender has the same configuration. Otherwise it drops the message, and the side
// that is behind gets the newer configuration.
func (g *group) receive(peer chord.PeerID, epoch uint64, data []byte) {
	if g.log == nil {
		return
	}
	c := g.log.Config()
	if epoch != c.Epoch {
		g.logs.catchUp(g.id, peer, epoch)
		return
	}
	for _, v := range c.Members() {
		if v.Peer != peer {
			continue
		}
		if err := g.log.Step(v, data); errors.Is(err, raftlog.ErrBroken) {
			g.fail(err)
			return
		} else if err != nil {
			g.logs.mesh.Log.Info("refused a message of a log", "shard", g.id, "peer", g.logs.mesh.FormatID(peer), "err", err)
		}
	}
}

// catchUp exchanges the newest configuration of a shard with a peer, one exchange at a time for each shard. Raft resends the
// messages that were dropped meanwhile.
func (lg *Logs) catchUp(id store.ShardID, peer chord.PeerID, epoch uint64) {
	lg.mu.Lock()
	defer lg.mu.Unlock()
	if lg.learning[id] {
		return
	}
	lg.learning[id] = true
	started := lg.mesh.Group.Start(func() {
		defer func() {
			mesh.Sleep(lg.mesh.Ctx, busyPause)
			lg.mu.Lock()
			defer lg.mu.Unlock()
			delete(lg.learning, id)
		}()
		ctx, cancel := context.WithTimeout(lg.mesh.Ctx, mesh.ConfigTimeout)
		defer cancel()
		c := lg.replica.Shards.Config(id)
		if epoch > c.Epoch {
			_ = lg.kv.FetchConfigs(ctx, peer, []store.ShardID{id}) // the next message tries again
			return
		}
		for _, v := range c.Members() {
			if v.Peer == peer {
				_, _ = lg.repair.AskLearn(ctx, v, store.ShardInfo{Shard: id, Config: c})
				return
			}
		}
		_, _ = lg.repair.AskLearn(ctx, store.Voter{Peer: peer}, store.ShardInfo{Shard: id, Config: c})
	})
	if !started {
		delete(lg.learning, id)
	}
}

// appendName appends a name with its length in front. Request bodies begin with their namespace in this form.
func appendName(b []byte, ns string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(ns))), ns...)
}

func cutName(b []byte) (ns string, rest []byte, err error) {
	n, k := binary.Uvarint(b)
	if k <= 0 || n > uint64(len(b)-k) {
		return "", nil, errors.New("no namespace")
	}
	return string(b[k : k+int(n)]), b[k+int(n):], nil
}

func appendNumbers(b []byte, list ...int64) []byte {
	for _, n := range list {
		b = binary.BigEndian.AppendUint64(b, uint64(n))
	}
	return b
}

// cutNumbers reads a big-endian number of 8 bytes into each of to, and returns the rest.
func cutNumbers(b []byte, to ...*int64) ([]byte, error) {
	if len(b) < 8*len(to) {
		return nil, fmt.Errorf("answer of %d bytes", len(b))
	}
	for i, n := range to {
		*n = int64(binary.BigEndian.Uint64(b[8*i:]))
	}
	return b[8*len(to):], nil
}

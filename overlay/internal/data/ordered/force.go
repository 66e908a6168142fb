package ordered

import (
	"context"
	"fmt"

	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/raftlog"
)

// Longest returns the survivor with the most up-to-date log, from which a forced recovery continues. It has every committed
// entry that any survivor has. All survivors must answer.
func (lg *Logs) Longest(ctx context.Context, id store.ShardID, c store.Config, survivors []store.Voter) (best store.Voter, err error) {
	var term, index int64 = -1, -1
	for _, v := range survivors {
		req := wire.LogRequest{Op: wire.LogEnd, Member: v.Incarnation}
		var r wire.LogReply
		if v == lg.mesh.Self {
			r = lg.serve(ctx, lg.mesh.Self.Peer, id, c.Epoch, &req)
		} else {
			h := rpc.Header{Method: wire.MethodLog, Shard: uint32(id), Epoch: c.Epoch}
			r, err = mesh.Call(ctx, lg.mesh, v.Peer, h, wire.AppendLogRequest(nil, &req), wire.ParseLogReply)
		}
		var t, i int64
		if err == nil && r.Status == wire.LogOK {
			_, err = cutNumbers(r.Body, &t, &i)
		} else if err == nil {
			err = fmt.Errorf("it goes by another configuration")
		}
		if err != nil {
			return best, fmt.Errorf("log of %s: %w", lg.mesh.DisplayName(v.Peer), err)
		}
		if t > term || t == term && i > index {
			best, term, index = v, t, i
		}
	}
	return best, nil
}

// forceJump is how many revisions all namespaces skip in a forced recovery.
const forceJump = 1 << 32

// force restarts the log at the member that a forced recovery continues from. The lost members may have acknowledged changes
// that are lost with them. So all namespaces skip forceJump revisions, right after the last entry that is known to be
// committed, and no revision is ever used for two changes.
func (g *group) force(ctx context.Context, c store.Config, s raftlog.Saved, applied uint64) (raftlog.Saved, error) {
	jump := mvcc.Command{Jump: forceJump}
	s, err := raftlog.Force(c, s, applied, jump.AppendTo(make([]byte, 8)))
	if err != nil {
		return s, err
	}
	moved := s.Entries
	for len(moved) > 0 && moved[0].Index <= s.Head.Commit {
		moved = moved[1:]
	}
	return s, g.storage.write(ctx, g.storage.appendEntries([]disk.Write{g.storage.encodeHead(&s.Head)}, moved))
}

// reopenForced reopens the group, so that open calls force. It saves the commit index first, since force puts the jump after
// it.
func (g *group) reopenForced() error {
	ctx := g.logs.mesh.Ctx
	h := g.log.Head() // with the latest commit index
	g.head = &h
	if err := g.save(ctx, nil); err != nil {
		return err
	}
	if err := g.settle(ctx, true); err != nil {
		return err
	}
	return g.open(ctx)
}

// end answers LogEnd with the term and index of this member's last entry. Both are 0 while damage keeps its log closed, so that a
// forced recovery prefers any other survivor, and need not wait for this one.
func (g *group) end(ctx context.Context) wire.LogReply {
	to := make(chan wire.LogReply, 1)
	g.do(func() {
		if g.log == nil && g.corrupt {
			to <- wire.LogReply{Body: appendNumbers(nil, 0, 0)}
			return
		}
		if g.log == nil {
			to <- wire.LogReply{Status: wire.LogElsewhere}
			return
		}
		term, index := g.log.End()
		to <- wire.LogReply{Body: appendNumbers(nil, int64(term), int64(index))}
	})
	select {
	case r := <-to:
		return r
	case <-ctx.Done():
		return wire.LogReply{Status: wire.LogElsewhere}
	}
}

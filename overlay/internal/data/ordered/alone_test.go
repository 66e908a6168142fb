package ordered

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/mvcc"
)

// alone returns the group of a shard whose voters are this peer and others, with a disk in memory and without a network. Its
// loop does not run: tests call step in its place.
func alone(t *testing.T, others ...store.Voter) *group {
	t.Helper()
	s := newStorage(t)
	m := mesh.New("", time.Now, slog.New(slog.DiscardHandler))
	m.Ctx, m.Cancel = context.WithCancel(context.Background())
	m.Self, m.Ring.Shards, m.Host = store.Voter{Peer: "a", Incarnation: 7}, 4, new(p2p.Host)
	t.Cleanup(func() {
		m.Cancel()
		m.Group.Close()
	})
	saved := map[store.ShardID]store.State{s.shard: {Config: store.Config{Epoch: 1, Voters: append(others, m.Self)}}}
	local := &replica.Local{Disk: s.disk, Shards: replica.NewShards(m.Self, s.disk, m.Ring.Shards, saved)}
	g := newGroup(New(m, local, nil, nil), s.shard)
	g.logs.settings = func(context.Context, string) (client.Namespace, error) { return client.Namespace{}, nil }
	if err := g.open(t.Context()); err != nil {
		t.Fatal(err)
	}
	return g
}

// until has the group do its work until a condition holds.
func (g *group) until(t *testing.T, what string, holds func() bool) {
	t.Helper()
	wait.For(t, what, func() bool {
		if holds() {
			return true
		}
		g.mu.Lock()
		list := g.inbox
		g.inbox = nil
		g.mu.Unlock()
		for _, fn := range list {
			fn()
		}
		if g.log == nil {
			return false
		}
		if err := g.step(t.Context()); err != nil {
			t.Fatal(err)
		}
		return false
	})
}

// campaign makes the group's member the leader.
func (g *group) campaign(t *testing.T) {
	t.Helper()
	if err := g.log.Campaign(); err != nil {
		t.Fatal(err)
	}
	g.until(t, "it leads", func() bool { return g.leads.Load() && g.applied() > 0 })
}

// put puts a key, and returns when that is applied.
func (g *group) put(t *testing.T, key string, value []byte) {
	t.Helper()
	c := mvcc.Command{Namespace: "bank", Txn: &mvcc.Txn{Then: []mvcc.Op{{Put: &mvcc.Put{Key: []byte(key), Value: value}}}}}
	to := make(chan answer, 1)
	g.propose(c.AppendTo(nil), to)
	g.until(t, "the put is applied", func() bool { return len(to) > 0 })
	if a := <-to; errors.Join(a.err, a.result.Err) != nil {
		t.Fatal(a.err, a.result.Err)
	}
}

// rest has the group save all that it has.
func (g *group) rest(t *testing.T) {
	t.Helper()
	g.until(t, "all is saved", func() bool { return len(g.pending) == 0 && g.unsaved.IsZero() })
}

// Who joins the queue of a lock waits for the next command, or for a moment. All others are proposed at once.
func TestJoinsQueueLater(t *testing.T) {
	g := alone(t)
	g.campaign(t)
	enter := func(key string) *mvcc.Command {
		put := mvcc.Op{Put: &mvcc.Put{Key: []byte(key), Lease: 7}}
		free := mvcc.Compare{Key: []byte(key), Target: mvcc.TargetCreate}
		return &mvcc.Command{Namespace: "bank", Txn: &mvcc.Txn{If: []mvcc.Compare{free}, Leases: []mvcc.Lease{{ID: 7, TTL: 60}}, Then: []mvcc.Op{put}}}
	}
	if g.joinsQueue(enter("door/7")) {
		t.Error("a lock that nobody has makes its first holder wait")
	}
	before := []byte("door/1")
	gone := g.turns.wait(before)
	if !g.joinsQueue(enter("door/7")) || g.joinsQueue(enter("gate/7")) {
		t.Error("somebody waits for the door, and nobody for the gate")
	}
	for _, alone := range []bool{true, false} {
		_, last := g.log.Span()
		to := make(chan answer, 1)
		g.deferProposal(enter("door/7").AppendTo(nil), to)
		if _, now := g.log.Span(); now != last || len(g.deferred) != 1 {
			t.Error("it did not wait")
		}
		if !alone {
			g.put(t, "other", nil)
		}
		g.until(t, "it is applied", func() bool { return len(to) > 0 })
	}
	g.turns.forget(before, gone)
	if g.joinsQueue(enter("door/7")) {
		t.Error("nobody waits for the door any more")
	}
}

package overlay

import (
	"encoding/binary"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/memnet"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/store"
)

// A member has missed the marker of a move, and the log has lost its leader since. The member cannot win an election, and the others
// have no need for one. It gets the marker all the same, though nobody uses the log.
func TestMissedMarker(t *testing.T) { virtual(t, testMissedMarker) }

func testMissedMarker(t *testing.T) {
	edit := func(c *Config) { remembered(c); c.SeatAfter, c.Shards = 10*time.Minute, 1 }
	s := ringOnSites(t, memnet.Line{}, edit, 1)
	a := s.all[0]
	remember(a, s.all)
	makeOrdered(t, a, "app")
	mustPut(t, a, "app/key", "x")
	id, err := a.kv.OrderedShard(t.Context(), "app")
	wait.NoError(t, err)
	b, c := s.add(t, 0, edit), s.add(t, 0, edit) // newcomers, so the move stays open
	marked := func(config store.Config, nodes ...*Node) error {
		for _, n := range nodes {
			if len(config.Next) != 3 || !n.ordered.IsMarked(id, config) {
				return fmt.Errorf("%s lacks the marker of %+v", n.Name(), config)
			}
		}
		return nil
	}
	wait.Until(t, "all have the first marker", func() error { return marked(newestConfig(s.all, id), s.all...) })

	// The same move begins anew while c hears nothing.
	s.cutOff(c)
	old := newestConfig(s.all, id)
	config := old.Abort().Joint(old.Next)
	for _, n := range []*Node{b, a} {
		wait.NoError(t, n.replica.Server.Learn(t.Context(), id, config))
	}
	wait.Until(t, "two have the second marker", func() error { return marked(config, a, b) })
	time.Sleep(200 * time.Millisecond) // a saves what it has applied, so that it needs no leader after its restart
	a.Kill()
	s.Heal()
	wait.NoError(t, c.replica.Server.Learn(t.Context(), id, config))
	s.again(t, a, "", nil)
	wait.Until(t, "the third has it too", func() error { return marked(config, c) })
}

// A member of an earlier release that lacks the marker of a move only campaigns. The others, who have the marker and no leader, then
// elect one.
func TestOlderMemberCampaignsInVain(t *testing.T) { virtual(t, testOlderMemberCampaignsInVain) }

func testOlderMemberCampaignsInVain(t *testing.T) {
	edit := func(c *Config) { remembered(c); c.SeatAfter, c.Shards = 10*time.Minute, 1 }
	s := ringOnSites(t, memnet.Line{}, edit, 1)
	remember(s.all[0], s.all)
	makeOrdered(t, s.all[0], "app")
	mustPut(t, s.all[0], "app/key", "x")
	id, err := s.all[0].kv.OrderedShard(t.Context(), "app")
	wait.NoError(t, err)
	older, other := s.add(t, 0, edit), s.add(t, 0, edit) // newcomers, so the move stays open
	wait.Until(t, "all have the marker", func() error {
		c := newestConfig(s.all, id)
		if len(c.Next) != 3 || slices.ContainsFunc(s.all, func(n *Node) bool { return !n.ordered.IsMarked(id, c) }) {
			return fmt.Errorf("not that of %+v", c)
		}
		return nil
	})
	if leads(older, id) {
		older = other
	}
	wait.NoError(t, older.ring.Publish(t.Context(), func(p *chord.Peer) { p.Level = 0 }))

	// campaign sends the others what a candidate with an empty log sends, and reports whether any member leads.
	const vote, preVote = 5, 17 // types of Raft messages
	term := uint64(0)
	campaign := func(kind uint64) (led bool) {
		term += 100
		for _, n := range s.all {
			if led = led || leads(n, id); n == older {
				continue
			}
			var m []byte // in Protocol Buffers
			for i, field := range []uint64{kind, n.mesh.Self.Incarnation, older.mesh.Self.Incarnation, term} {
				m = binary.AppendUvarint(append(m, byte(i+1)<<3), field)
			}
			h := rpc.Header{Method: wire.MethodRaft, Shard: uint32(id), Epoch: newestConfig(s.all, id).Epoch}
			wait.NoError(t, older.mesh.Host.Cast(t.Context(), n.mesh.Self.Peer, h, m))
		}
		return led
	}
	wait.For(t, "a late request for votes deposes the leader", func() bool { return !campaign(vote) })
	wait.For(t, "the others elect a leader", func() bool { return campaign(preVote) })
}

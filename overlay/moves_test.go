package overlay

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
)

// ringOfOneShard starts three peers, and waits until all of them vote.
func ringOfOneShard(t *testing.T, edit func(*youngPeer)) (peers []*youngPeer, nodes []*Node) {
	for i := range 3 {
		p := newYoungPeer(t, i, 1)
		if p.SeatAfter = time.Nanosecond; edit != nil {
			edit(p)
		}
		if i > 0 {
			p.Peers = []string{invite(t, nodes[0], client.InviteSpec{}).Token}
		}
		peers, nodes = append(peers, p), append(nodes, valueOf(tryJoin(t, p.Config))(t))
	}
	wait.For(t, "all peers vote", func() bool { return len(newestConfig(nodes, 0).Voters) == 3 && allArrived(nodes) == nil })
	return peers, nodes
}

// unusedLog makes an ordered namespace, and returns its shard.
func unusedLog(t *testing.T, nodes []*Node) store.ShardID {
	makeOrdered(t, nodes[0], "app")
	id := valueOf(nodes[0].kv.OrderedShard(t.Context(), "app"))(t)
	wait.For(t, "the log is in place", func() bool { return newestConfig(nodes, id).Stable() && allArrived(nodes) == nil })
	return id
}

// A voter was away when the first namespace was made ordered, so only the others know of the new shards. Nobody uses those.
func TestVoterLearnsOfItsSeat(t *testing.T) { virtual(t, testVoterLearnsOfItsSeat) }

func testVoterLearnsOfItsSeat(t *testing.T) {
	_, nodes := ringOfOneShard(t, nil)
	id := store.OrderedShard(chord.ID{}, store.OrderedBank, 1)
	c := store.Config{Epoch: 1, Voters: []store.Voter{nodes[2].mesh.Self, nodes[1].mesh.Self, nodes[0].mesh.Self}}
	for _, n := range nodes[:2] {
		wait.NoError(t, n.replica.Server.Learn(t.Context(), id, c))
	}
	wait.Within(time.Minute).Until(t, "all know of it", func() error { return allArrived(nodes) })
}

// The call that brings a configuration ends before the disk has that. The log goes only by what is saved.
func TestConfigurationIsSavedLater(t *testing.T) { virtual(t, testConfigurationIsSavedLater) }

func testConfigurationIsSavedLater(t *testing.T) {
	peers, nodes := ringOfOneShard(t, nil)
	id := unusedLog(t, nodes)
	c := newestConfig(nodes, id)
	first := slices.IndexFunc(nodes, func(n *Node) bool { return n.mesh.Self == c.Voters[0] })
	c.Epoch++
	peers[first].stall(3 * time.Second)
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if nodes[first].replica.Server.Learn(ctx, id, c) == nil {
		t.Fatal("the disk has not stalled")
	}
	wait.Within(time.Minute).For(t, "it is saved", func() bool { return nodes[first].replica.Shards.SavedConfig(id).Epoch == c.Epoch })
}

// lineWatch is a log that notes whether a line has had some text.
type lineWatch struct {
	text string
	seen atomic.Bool
}

func (w *lineWatch) Write(line []byte) (int, error) {
	if strings.Contains(string(line), w.text) {
		w.seen.Store(true)
	}
	return len(line), nil
}

// The health, the doctor and the log name the peer for which a move waits. The move begins again meanwhile.
func TestLongMoveIsExplained(t *testing.T) { virtual(t, testLongMoveIsExplained) }

func testLongMoveIsExplained(t *testing.T) {
	log := &lineWatch{text: "waits for peer2 to copy"}
	_, nodes := ringOfOneShard(t, func(p *youngPeer) { p.Logger = slog.New(slog.NewTextHandler(log, nil)) })
	id := unusedLog(t, nodes)
	third := nodes[2]
	weigh := func(weight uint32) {
		wait.NoError(t, third.ring.Publish(t.Context(), func(p *chord.Peer) { p.Weight = weight }))
	}
	weigh(0)
	wait.For(t, "the third peer has no seats", func() bool { return len(third.leave.Seats()) == 0 })
	time.Sleep(5 * time.Second)
	stalled, resume := context.WithCancel(t.Context())
	defer resume()
	third.ordered.Synced.Store(new(func() { <-stalled.Done() }))
	weigh(third.ring.Weight())
	wait.For(t, "the move begins", func() bool { return !newestConfig(nodes, id).Stable() })
	begun := newestConfig(nodes, id).Epoch

	wait.For(t, "the log tells of it", log.seen.Load)
	wait.For(t, "the move begins again", func() bool { return newestConfig(nodes, id).Epoch >= begun+2 })
	time.Sleep(5 * time.Second)
	trace := valueOf(third.Trace(t.Context(), "app/key"))(t)
	if !trace.Moving || !slices.ContainsFunc(trace.Voters, func(v client.Voter) bool { return v.Next && v.ID == third.ID() }) {
		t.Errorf("the trace shows %+v", trace)
	}
	if why := valueOf(third.Health(t.Context()))(t).Why; !strings.Contains(strings.Join(why, "\n"), log.text) {
		t.Errorf("the health says %q", why)
	}
	checks := valueOf(third.Doctor(t.Context()))(t).Checks
	if !slices.ContainsFunc(checks, func(c client.Check) bool { return c.Name == "moves" && strings.Contains(c.Detail, log.text) }) {
		t.Errorf("the doctor says %+v", checks)
	}
	resume()
	wait.For(t, "the ring is well", func() bool { return allArrived(nodes) == nil && valueOf(third.Health(t.Context()))(t).Well })
}

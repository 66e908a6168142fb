package overlay

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/memnet"
	"github.com/chorus-net/chorus/overlay/client"
)

// makeOrdered makes a namespace ordered.
func makeOrdered(t *testing.T, n *Node, name string) {
	t.Helper()
	if _, err := n.ChangeNamespace(t.Context(), Namespace{Name: name, Class: client.ClassOrdered}, "class"); err != nil {
		t.Fatal(err)
	}
}

// onlyVoters returns an error unless the nodes are the voters of all shards, and each of them knows that.
func onlyVoters(nodes ...*Node) error {
	for _, n := range nodes {
		for id := range nodes[0].replica.Shards.All() {
			c := n.replica.Shards.Config(id)
			if !c.Stable() || len(c.Voters) != len(nodes) || slices.ContainsFunc(nodes, func(v *Node) bool { return !c.IsVoter(v.mesh.Self) }) {
				return fmt.Errorf("shard %d at %s: %+v", id, n.Name(), c)
			}
		}
	}
	return nil
}

// A peer loses its seats while it is stopped. When it is back it finds that out, also for idle logs, and so its leave ends.
func TestLeaveAfterSeatsWereLost(t *testing.T) { virtual(t, testLeaveAfterSeatsWereLost) }

func testLeaveAfterSeatsWereLost(t *testing.T) {
	// In a ring that is this young for its SeatAfter, a peer that returns does not get its seats back.
	cfg := func(home *Memory) Config {
		return Config{Memory: home, Shards: 32, SeatAfter: 24 * time.Hour, ReplaceAfter: time.Second}
	}
	home := NewMemory()
	a := joinTest(t, nil, cfg(NewMemory()))
	b, away := joinTest(t, a, cfg(NewMemory())), joinTest(t, a, cfg(home))
	wait.Until(t, "three voters", func() error { return onlyVoters(a, b, away) })
	makeOrdered(t, a, "bank")
	wait.Until(t, "three voters of the logs", func() error { return onlyVoters(a, b, away) })
	heir := joinTest(t, a, cfg(NewMemory()))
	if err := away.Close(); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "the peer is replaced", func() error { return onlyVoters(a, b, heir) })
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := joinTest(t, a, cfg(home)).Leave(ctx); err != nil {
		t.Fatal(err)
	}
}

// A peer does not leave its shards to a full one. It can leave when that one has room again.
func TestLeaveBesideFullDisk(t *testing.T) { virtual(t, testLeaveBesideFullDisk) }

func testLeaveBesideFullDisk(t *testing.T) {
	nodes := ringWithQuotas(t, 0, 0, 0)
	a, b, c := nodes[0], nodes[1], nodes[2]
	setFree(t, nearlyFull, b, c)
	if err := b.Leave(t.Context()); err == nil || client.AsError(err).Code != client.CodeDiskFull || !strings.Contains(err.Error(), "no room at "+c.Name()) {
		t.Fatalf("leave beside a full peer: %v", err)
	}
	if err := onlyVoters(nodes...); err != nil {
		t.Fatal(err)
	}
	setFree(t, roomy, c)
	if err := b.Leave(t.Context()); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "a write succeeds", func() error { return errorOf(a.Put(t.Context(), "app/k", []byte("v"))) })
}

// When a leave ends, the peer that takes over has the whole of an ordered namespace.
func TestLeaveHandsOverLogs(t *testing.T) { virtual(t, testLeaveHandsOverLogs) }

func testLeaveHandsOverLogs(t *testing.T) {
	cfg := Config{Shards: 4, Replicas: 1}
	nodes := ringOf(t, 2, cfg)
	makeOrdered(t, nodes[0], "bank")
	const keys = 30
	for i := range keys {
		if _, err := nodes[0].Put(t.Context(), fmt.Sprint("bank/", i), bytes.Repeat([]byte{byte(i)}, 100<<10)); err != nil {
			t.Fatal(err)
		}
	}
	id, err := nodes[0].kv.OrderedShard(t.Context(), "bank")
	if err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "the shards are in place", func() error { return alike(nodes, 1) })
	if !newestConfig(nodes, id).IsVoter(nodes[0].mesh.Self) {
		slices.Reverse(nodes)
	}
	if err := nodes[0].Leave(t.Context()); err != nil {
		t.Fatal(err)
	}
	if held, _ := nodes[1].ordered.Held(id, 0); held != keys {
		t.Errorf("the other peer has %d keys of %d", held, keys)
	}
}

// The quota of a peer that takes a log over has to hold the keys, and not their history. If it does not, the leave and the doctor
// say so.
func TestLeaveToSmallQuota(t *testing.T) { virtual(t, testLeaveToSmallQuota) }

func testLeaveToSmallQuota(t *testing.T) {
	const keys, size = 4, 500 << 10
	ctx, nodes := t.Context(), ringWithQuotas(t, 0, 0, 0)
	for i := range 3 * keys {
		wait.NoError(t, errorOf(nodes[0].Put(ctx, fmt.Sprint("app/", i%keys), make([]byte, size))))
	}
	cfg := Config{Name: "heir", Memory: NewMemory(), Quota: 3 * size}
	heir := joinTest(t, nodes[0], cfg)
	wait.Until(t, "all see the new peer", func() error { return sees(4, append(nodes, heir)...) })
	const why = "needs 2.0 MiB, and the quota has 1.5 MiB left"
	short, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if err := nodes[1].Leave(short); err == nil || !strings.Contains(err.Error(), "no room at heir") || !strings.Contains(err.Error(), why) {
		t.Fatalf("a leave beside a quota that is too small: %v", err)
	}
	doctorSays(t, nodes[0], "disk", "[heir]", why, "larger --quota")

	wait.NoError(t, heir.Close())
	cfg.Quota = 2 * keys * size
	heir = joinTest(t, nodes[0], cfg)
	wait.Until(t, "all see the peer again", func() error { return sees(4, append(nodes, heir)...) })
	wait.NoError(t, nodes[1].Leave(ctx))
	wait.For(t, "the keys are charged, and no more", func() bool { return heir.replica.Disk.Totals().Bytes/size == keys })
	if heir.replica.Short.Load() {
		t.Error("the history has made the peer short of room")
	}
}

// A peer that has left serves calls until it is closed. It sees no ring any more, and waits for slow replicas all the same.
func TestCallsDuringFarewell(t *testing.T) { virtual(t, testCallsDuringFarewell) }

func testCallsDuringFarewell(t *testing.T) {
	s := ringOnSites(t, memnet.Line{}, nil, 1, 1)
	leaver := s.all[1]
	valueOf(leaver.leave.HandOver(t.Context(), false))(t)
	s.Link(0, 1, memnet.Line{Delay: 400 * time.Millisecond})
	mustPut(t, leaver, "k", "v")
	wantValues(t, leaver, map[string]string{"k": "v"})
}

// A dead peer whose seats others have taken can still be forgotten, and then no peer warns of it.
func TestForgetAfterReplacement(t *testing.T) {
	tier.Real(t) // the doctor's advice depends on what the dead peer's real port answers
	t.Parallel()
	cfg := func(name string) Config { return Config{Name: name, Shards: 4, ReplaceAfter: time.Second} }
	a := joinTest(t, nil, cfg("ada"))
	nodes, dead := []*Node{a, joinTest(t, a, cfg("bob")), joinTest(t, a, cfg("cyd"))}, joinTest(t, a, cfg("dot"))
	wait.Until(t, "the shards are in place", func() error { return alike(append(nodes, dead), 3) })
	dead.Kill()
	wait.Until(t, "the peer is replaced", func() error { return onlyVoters(nodes...) })
	warns := func(n *Node) bool {
		d, err := n.Doctor(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return slices.ContainsFunc(d.Checks, func(c client.Check) bool { return strings.Contains(c.Fix, "peer forget") })
	}
	for _, n := range nodes {
		wait.For(t, "the doctor advises to forget it", func() bool { return warns(n) })
	}
	wait.Until(t, "the peer that is asked has dropped it", func() error { return sees(len(nodes), a) })
	if f, err := a.Forget(t.Context(), client.ForgetSpec{Peer: "dot"}); err != nil || f.Shards != 0 || f.Told != len(nodes) {
		t.Fatalf("%+v, %v", f, err)
	}
	for _, n := range nodes {
		if n.placement.GossipForgotten(t.Context(), nil); warns(n) {
			t.Errorf("%s still warns", n.Name())
		}
	}
}

// The plan for forgetting a majority names the ordered namespaces that may lose changes.
func TestForgetPlanNamesOrdered(t *testing.T) { virtual(t, testForgetPlanNamesOrdered) }

func testForgetPlanNamesOrdered(t *testing.T) {
	nodes := leaderFirst(t, ringWithQuotas(t, 0, 0, 0))
	nodes[1].Kill()
	nodes[2].Kill()
	wait.For(t, "the peers are missed", func() bool { return nodes[0].mesh.View().Len() == 1 })
	plan, err := nodes[0].PlanForget(t.Context(), nodes[1].ID(), nodes[2].ID())
	if err != nil || !plan.Force || !slices.Equal(plan.Ordered, []string{"app"}) {
		t.Errorf("%+v, %v", plan, err)
	}
}

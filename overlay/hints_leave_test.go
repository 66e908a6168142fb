package overlay

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
)

// leaverWithHint makes a ring, has its last peer give up all seats, kills two replicas of
// the key "k", and has the last peer keep a write of it. That peer keeps its files in home, unless home is empty.
func leaverWithHint(t *testing.T, peers int, home string) (leaver *Node, dead []Config, voters, others []*Node) {
	t.Helper()
	nodes, homes := make([]*Node, peers), make(map[*Node]Config)
	for i := range nodes {
		cfg := Config{ReplaceAfter: time.Hour, RepairEvery: time.Hour, Memory: NewMemory()}
		if i == peers-1 && home != "" {
			cfg.Home, cfg.Memory = home, nil
		}
		nodes[i] = joinTest(t, nodes[0], cfg)
		homes[nodes[i]] = cfg
	}
	wait.Until(t, "seats", func() error { return alike(nodes, 3) })
	leaver = nodes[peers-1]
	if err := leaver.ring.Publish(t.Context(), func(p *chord.Peer) { p.Weight = 0 }); err != nil {
		t.Fatal(err)
	}
	// While a shard counts on it, it could not leave without those that are killed.
	wait.Until(t, "no seats", func() error {
		if seats := leaver.leave.Seats(); len(seats) > 0 {
			return fmt.Errorf("%d are left", len(seats))
		}
		return nil
	})
	voters, others = seatsOfKey(nodes[:peers-1], "k")
	if len(voters) != 3 {
		t.Fatalf("%d voters", len(voters))
	}
	for _, v := range voters[1:] {
		dead = append(dead, homes[v])
		v.Kill()
	}
	rec := store.Record{Key: "k", Position: store.Route("", "k"), Value: []byte("hinted")}
	if err := voters[0].kv.Stamp(t.Context(), &rec); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "a hint", func() error { // within a second, for which a disk may be busy
		_, err := voters[0].kv.SendHint(t.Context(), leaver.mesh.Self.Peer, store.Shard(rec.Position, leaver.mesh.Ring.Shards), rec.AppendTo(nil))
		return err
	})
	if n := leaver.kv.Hints.Count(); n != 1 {
		t.Fatalf("%d hints", n)
	}
	return leaver, dead, voters, others
}

// A peer that leaves while the replicas that it keeps writes for are away has another
// peer keep them.
func TestLeavePassesHintsOn(t *testing.T) { virtual(t, testLeavePassesHintsOn) }

func testLeavePassesHintsOn(t *testing.T) {
	leaver, dead, voters, others := leaverWithHint(t, 5, "")
	ctx, cancel := context.WithTimeout(t.Context(), giveUp)
	defer cancel()
	if err := leaver.Leave(ctx); err != nil {
		t.Fatal(err)
	}
	if n := others[0].kv.Hints.Count(); n != 1 {
		t.Fatalf("%d hints at the other peer", n)
	}
	for _, cfg := range dead {
		joinTest(t, voters[0], cfg)
	}
	wait.Until(t, "the write", func() error {
		rec, err := voters[0].Get(t.Context(), "k")
		if err == nil && string(rec.Value) != "hinted" {
			t.Fatalf("read %q", rec.Value)
		}
		return err
	})
}

// A peer whose hints nobody takes does not leave: it says how many, and for whom they are.
// By force it does.
func TestLeaveWithHintsThatNobodyTakes(t *testing.T) { virtual(t, testLeaveWithHintsThatNobodyTakes) }

func testLeaveWithHintsThatNobodyTakes(t *testing.T) {
	leaver, _, voters, _ := leaverWithHint(t, 4, t.TempDir())
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
	defer cancel()
	err := leaver.Leave(ctx)
	if codeOf(err) != string(client.CodeQuorumLost) || !strings.Contains(err.Error(), " 1 of the writes") {
		t.Fatalf("leave: %v", err)
	}
	for i, v := range voters {
		if named := strings.Contains(err.Error(), v.ID()); named != (i > 0) {
			t.Errorf("replica %d named: %t: %v", i, named, err)
		}
	}
	if !leaver.Alive() || leaver.kv.Hints.Count() != 1 {
		t.Fatalf("alive %t, %d hints", leaver.Alive(), leaver.kv.Hints.Count())
	}
	rec := store.Record{Key: "k", Position: store.Route("", "k")}
	if err := leaver.kv.Stamp(t.Context(), &rec); err != nil {
		t.Fatal(err)
	}
	if had, err := leaver.kv.Hints.Keep(t.Context(), store.Shard(rec.Position, leaver.mesh.Ring.Shards), rec.AppendTo(nil)); had || err != nil {
		t.Errorf("a peer that stays keeps no hint: %t, %v", had, err)
	}
	c, err := client.Dial(t.Context(), leaver.mesh.Home.Dir())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if left, err := c.LeaveForced(t.Context()); err != nil || left.Hints != 2 {
		t.Errorf("by force: %+v, %v", left, err)
	}
}

// Passing a hint on to a peer that has it already would make one of two.
func TestPassedHintsAreNotMerged(t *testing.T) { virtual(t, testPassedHintsAreNotMerged) }

func testPassedHintsAreNotMerged(t *testing.T) {
	leaver, _, voters, others := leaverWithHint(t, 5, "")
	record, err := leaver.kv.Hints.Open(t.Context(), leaver.kv.Hints.Names()[0])
	if err != nil {
		t.Fatal(err)
	}
	shard := store.Shard(store.Route("", "k"), leaver.mesh.Ring.Shards)
	for _, had := range []bool{false, true} {
		if got, err := voters[0].kv.SendHint(t.Context(), others[0].mesh.Self.Peer, shard, record); err != nil || got != had {
			t.Errorf("kept before: %t, %v", got, err)
		}
	}
	leaver.kv.Hints.SetLeaving(true)
	if left := leaver.kv.Hints.Drain(t.Context(), true); left != 1 {
		t.Errorf("%d left of a hint that the only other peer has", left)
	}
	if _, err := voters[0].kv.SendHint(t.Context(), leaver.mesh.Self.Peer, shard, record); err == nil {
		t.Error("a peer that leaves keeps hints")
	}
}

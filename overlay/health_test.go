package overlay

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
)

// healthOf waits until the health of the ring, as a peer sees it, is as wanted.
func healthOf(t *testing.T, n *Node, what string, want func(client.Health) bool) (h client.Health) {
	t.Helper()
	wait.Until(t, what, func() (err error) {
		h, err = n.Health(t.Context())
		if err == nil && !want(h) {
			err = fmt.Errorf("%+v", h)
		}
		return err
	})
	return h
}

// mayStop waits until each of the nodes may be stopped.
func mayStop(t *testing.T, nodes ...*Node) {
	t.Helper()
	for _, n := range nodes {
		healthOf(t, n, "the peer may be stopped", func(h client.Health) bool { return h.Well && h.MayStop })
	}
}

// A ring of three says when all is well, when a peer may be stopped, and who has to be started where keys have lost
// their majority; then the operator gives two up by their names, and hears before what that costs.
func TestHealth(t *testing.T) { virtual(t, testHealth) }

func testHealth(t *testing.T) {
	withDelay(t, time.Millisecond)
	if testing.Short() {
		t.Skip("takes ten seconds or more under the race detector")
	}
	const keys = 20
	cfg := func(name string) Config {
		return Config{Home: t.TempDir(), Name: name, ReplaceAfter: time.Minute, RepairEvery: time.Second, markEvery: time.Hour} // marks count as keys
	}
	first := joinTest(t, nil, cfg("ada"))
	if h := healthOf(t, first, "one peer", func(h client.Health) bool { return h.Well }); h.MayStop || !h.NeedsPeers || h.StopWhy == "" {
		t.Errorf("alone: %+v", h)
	}
	second, third := joinTest(t, first, cfg("bob")), joinTest(t, first, cfg("eve"))
	for i := range keys {
		if _, err := first.Put(t.Context(), fmt.Sprintf("k/%d", i), []byte("v"), WithW(All)); err != nil {
			t.Fatal(err)
		}
	}
	h, err := second.WaitWell(t.Context(), nil)
	if err != nil || !h.Well || !h.MayStop || h.Peers != 3 {
		t.Errorf("three peers: %+v, %v", h, err)
	}
	peers, err := first.Peers(t.Context())
	if err != nil || len(peers) != 3 {
		t.Fatalf("%+v, %v", peers, err)
	}
	for _, p := range peers {
		if p.PeerReport == nil || p.Keys != keys || p.Lacking != 0 || p.Version == "" || (p.RTTus > 0) != (p.ID != first.ID()) {
			t.Errorf("%s: %+v, %+v", p.Name, p, p.PeerReport)
		}
	}

	third.Kill()
	h = healthOf(t, first, "one is missed", func(h client.Health) bool { return h.Peers == 2 && h.Lacking == keys })
	if h.Well || h.MayStop || h.NeedsPeers || h.Unavailable != nil || h.StopKeys != keys {
		t.Errorf("without one of three: %+v", h)
	}
	if plan, err := first.PlanForget(t.Context(), "eve"); err != nil || plan.Force || plan.Shards != first.mesh.Ring.Shards || plan.Peers[0].Since.IsZero() {
		t.Errorf("%+v, %v", plan, err)
	}

	second.Kill()
	h = healthOf(t, first, "two are missed", func(h client.Health) bool { return h.Unavailable != nil })
	u := h.Unavailable
	if u.Shards != first.mesh.Ring.Shards || u.Share != 1 || u.Keys != keys || len(u.Missing) != 2 || len(u.Start) != 1 || !u.Waiting || u.Fix == "" {
		t.Errorf("without two of three: %+v", u)
	}
	if s, err := first.Status(t.Context()); err != nil || s.Unavailable == nil || s.Unavailable.Keys != keys {
		t.Errorf("status: %+v, %v", s.Unavailable, err)
	}
	if d, err := first.Doctor(t.Context()); err != nil || checkNamed(t, d, "keys").State != client.CheckFail {
		t.Errorf("doctor: %+v, %v", d, err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
	defer cancel()
	if _, err := first.WaitWell(ctx, nil); err == nil {
		t.Error("waited for nothing")
	}

	// What is known of those who are away outlives the peer that knows it.
	wait.Until(t, "names are on disk", func() error {
		b, _, err := first.replica.Disk.GetMeta(replica.MetaNames)
		if err == nil && strings.Count(string(b), `"since"`) != 2 {
			err = fmt.Errorf("%s", b)
		}
		return err
	})
	if err := first.Close(); err != nil {
		t.Fatal(err)
	}
	again := first.cfg
	again.Create = false
	first = joinTest(t, nil, again)
	plan, err := first.PlanForget(t.Context(), "bob")
	if err != nil || !plan.Force || len(plan.AtRisk) != first.mesh.Ring.Shards || plan.Keys != keys || len(plan.Waits) != 1 || plan.Waits[0].Name != "eve" || plan.AtRisk[0].Since.IsZero() || plan.AtRisk[0].Left != 1 {
		t.Errorf("%+v, %v", plan, err)
	}
	both := client.ForgetAllSpec{Peers: []string{"bob", third.ID()}}
	if _, err := first.ForgetAll(t.Context(), both); codeOf(err) != string(client.CodeQuorumLost) {
		t.Errorf("forgot two of three without force: %v", err)
	}
	both.Force = true
	if list, err := first.ForgetAll(t.Context(), both); err != nil || len(list) != 2 || len(list[0].Waits) != 0 {
		t.Errorf("%+v, %v", list, err)
	}
	healthOf(t, first, "all is well without them", func(h client.Health) bool { return h.Well })
	if _, err := first.Get(t.Context(), "k/0"); err != nil {
		t.Error(err)
	}
}

// Words that fit several peers, or none, are refused with those that are meant.
func TestForgetNames(t *testing.T) { virtual(t, testForgetNames) }

func testForgetNames(t *testing.T) {
	first := joinTest(t, nil, Config{Name: "ada", ReplaceAfter: time.Minute})
	second, third := joinTest(t, first, Config{Name: "bob", ReplaceAfter: time.Minute}), joinTest(t, first, Config{Name: "bob", ReplaceAfter: time.Minute})
	wait.Until(t, "three voters", func() error { return alike([]*Node{first, second, third}, 3) })
	for who, want := range map[string]client.ErrorCode{"bob": client.CodeUsage, "eve": client.CodeNotFound, "": client.CodeNotFound, "ada": client.CodeUsage, second.ID()[:8]: client.CodeUsage} {
		if _, err := first.PlanForget(t.Context(), who); codeOf(err) != string(want) {
			t.Errorf("forget %q: %v", who, err)
		}
	}
	third.Kill()
	healthOf(t, first, "one is missed", func(h client.Health) bool { return h.Peers == 2 })
	if plan, err := first.PlanForget(t.Context(), "bob"); err != nil || plan.Peers[0].ID != third.ID() {
		t.Errorf("of two with a name, the one that is away is meant: %+v, %v", plan, err)
	}
}

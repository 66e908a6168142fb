package overlay

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/member/report"
)

// problemOf waits until the ring's health has a problem of a name and a state whose detail has a text, and returns the health.
func problemOf(t *testing.T, n *Node, name string, state client.CheckState, text string) client.Health {
	t.Helper()
	return healthOf(t, n, fmt.Sprintf("a %s of %s with %q", state, name, text), func(h client.Health) bool {
		return !h.Well && slices.ContainsFunc(h.Problems, func(c client.Check) bool {
			return c.Name == name && c.State == state && strings.Contains(c.Detail, text) && slices.Contains(h.Why, c.Detail)
		})
	})
}

// holdLogs keeps what a peer writes to its logs from counting, until resume is called or the test ends. Its other writes go on.
func holdLogs(t *testing.T, n *Node) (resume func()) {
	held := make(chan struct{})
	hold := func() { <-held }
	n.ordered.Synced.Store(&hold)
	resume = func() {
		if n.ordered.Synced.Swap(nil) != nil {
			close(held)
		}
	}
	t.Cleanup(resume)
	return resume
}

// While a replica of an ordered namespace is behind, the ring is not well and no other peer may be stopped. With two behind, writes
// wait, and that is a failure.
func TestHealthKnowsOrderedReplicas(t *testing.T) { virtual(t, testHealthKnowsOrderedReplicas) }

func testHealthKnowsOrderedReplicas(t *testing.T) {
	nodes := orderedRing(t, 3)
	a, b, c := nodes[0], nodes[1], nodes[2]
	wait.Until(t, "three voters", func() error { return alike(nodes, 3) })
	mustPut(t, a, "bank/ada", "1")
	mayStop(t, a)
	if d, err := a.Doctor(t.Context()); err != nil || checkNamed(t, d, report.KindOrdered).State != client.CheckOK {
		t.Errorf("while all is well: %+v, %v", d, err)
	}

	resumeC := holdLogs(t, c)
	mustPut(t, a, "bank/ada", "2")
	h := problemOf(t, a, report.KindOrdered, client.CheckWarn, `ordered namespace "bank" is behind at `+c.mesh.DisplayName(c.mesh.Self.Peer))
	if h.MayStop || h.NeedsPeers {
		t.Errorf("while the third replica is behind: %+v", h)
	}

	resumeB := holdLogs(t, b)
	written := make(chan error, 1)
	go func() { _, err := a.Put(t.Context(), "bank/ada", []byte("3")); written <- err }()
	healthOf(t, a, "calls fail", func(h client.Health) bool {
		return slices.ContainsFunc(h.Problems, func(c client.Check) bool { return c.Name == report.KindOrdered && c.State == client.CheckFail })
	})
	if d, err := a.Doctor(t.Context()); err != nil || checkNamed(t, d, report.KindOrdered).State != client.CheckFail {
		t.Errorf("while writes wait: %+v, %v", d, err)
	}

	resumeB()
	resumeC()
	_ = wait.Receive(t, "the write ends", written) // it may have run out of time
	mayStop(t, nodes...)
}

// A peer whose quota is used up keeps the ring from being well. Its remedy names that peer, wherever the doctor is asked.
func TestHealthKnowsFullPeers(t *testing.T) { virtual(t, testHealthKnowsFullPeers) }

func testHealthKnowsFullPeers(t *testing.T) {
	a := joinTest(t, nil, Config{Name: "anna", Quota: 64 << 10})
	b := joinTest(t, a, Config{Name: "bert"})
	wait.Until(t, "two voters", func() error { return alike([]*Node{a, b}, 2) })
	for i := range 100 {
		if _, err := a.Put(t.Context(), fmt.Sprint("k", i), make([]byte, 5<<10)); err != nil {
			break
		}
	}
	problemOf(t, b, "disk", client.CheckFail, "is full at anna")
	for n, here := range map[*Node]bool{a: true, b: false} {
		d, err := n.Doctor(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if r := checkNamed(t, d, "disk").Remedy; r == nil || !slices.Equal(r.At, []string{"anna"}) || r.Here != here {
			t.Errorf("the remedy that %s gives: %+v", n.Name(), r)
		}
	}
}

// A stream that is stuck is a failure until it goes on or is stopped.
func TestHealthKnowsStreams(t *testing.T) { virtual(t, testHealthKnowsStreams) }

func testHealthKnowsStreams(t *testing.T) {
	n := joinTest(t, nil, Config{engine: counter{}})
	if _, err := n.StartStream(t.Context(), pageCounts); err != nil { // the table that it reads does not exist
		t.Fatal(err)
	}
	problemOf(t, n, report.KindStreams, client.CheckFail, fmt.Sprintf("stream %q is stuck", pageCounts.Into))
	if _, values := scrape(t, n); values[`chorus_state_failing{kind="streams"}`] != "1" {
		t.Errorf("the metrics count %q streams that fail", values[`chorus_state_failing{kind="streams"}`])
	}
	if err := n.StopStream(t.Context(), pageCounts.Into); err != nil {
		t.Fatal(err)
	}
	healthOf(t, n, "all is well", func(h client.Health) bool { return h.Well })
}

// A damaged table is a failure at once, until it is dropped. A program's own key with the name of a table's is none.
func TestHealthKnowsTables(t *testing.T) { virtual(t, testHealthKnowsTables) }

func testHealthKnowsTables(t *testing.T) {
	n := orderedRing(t, 1)[0]
	mustPut(t, n, "bank/head", "ada")
	for _, name := range []string{"good", "bad"} {
		if _, err := n.Append(t.Context(), AppendSpec{Table: name, Events: events("a", 0, 3)}); err != nil {
			t.Fatal(err)
		}
	}
	healthOf(t, n, "all is well", func(h client.Health) bool { return h.Well })
	for _, key := range []string{"bad/e/stray", "bad/head"} {
		if _, err := n.Txn(t.Context(), Txn{Then: []client.Step{{Do: "put", Key: key, Value: []byte("oops")}}}); err != nil {
			t.Fatal(err)
		}
		h, err := n.Health(t.Context())
		if err != nil || h.Well || len(h.Problems) != 1 || h.Problems[0].About != "bad" || h.Problems[0].State != client.CheckFail || !strings.Contains(h.Why[0], key) {
			t.Errorf("after a put of %s: %+v, %v", key, h, err)
		}
	}
	if d, err := n.Doctor(t.Context()); err != nil || checkNamed(t, d, report.KindTables).State != client.CheckFail {
		t.Errorf("the doctor says %+v, %v", d, err)
	}
	if err := n.DropTable(t.Context(), "bad"); err != nil {
		t.Fatal(err)
	}
	healthOf(t, n, "all is well again", func(h client.Health) bool { return h.Well })
}

// A quota that refuses the writes of an ordered namespace is a failure, although its last bytes are free.
func TestHealthKnowsOrderedQuota(t *testing.T) { virtual(t, testHealthKnowsOrderedQuota) }

func testHealthKnowsOrderedQuota(t *testing.T) {
	n := joinTest(t, nil, Config{Quota: 1 << 20})
	err := setOrdered(t.Context(), n, "app")
	for i := 0; err == nil && i < 100; i++ {
		_, err = n.Put(t.Context(), fmt.Sprint("app/", i), make([]byte, 70<<10))
	}
	wantCode(t, err, client.CodeQuotaExceeded)
	if h, err := n.Health(t.Context()); err != nil || h.Well || len(h.Problems) != 1 || h.Problems[0].State != client.CheckFail {
		t.Errorf("%+v, %v", h, err)
	}
	if d, err := n.Doctor(t.Context()); err != nil || checkNamed(t, d, "disk").State != client.CheckFail {
		t.Errorf("the doctor says %+v, %v", d, err)
	}
}

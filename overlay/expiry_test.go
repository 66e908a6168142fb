package overlay

import (
	"sync/atomic"
	"testing"
	"time"

	passes "github.com/chorus-net/chorus/bootstrap/pass"
	"github.com/chorus-net/chorus/internal/dev/wait"
)

// A pass that comes to its end ends the connections that it opened, at the next recheck.
func TestPassExpires(t *testing.T) {
	if testing.Short() {
		t.Skip("takes ten seconds or more under the race detector")
	}
	virtual(t, testPassExpires)
}

func testPassExpires(t *testing.T) {
	var ahead atomic.Int64
	clocked := func(c *Config) {
		gossiping(c)
		c.now = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
	}
	nodes := closedRing(t, 2, clocked)
	home := NewMemory()
	at := func(c *Config) { clocked(c); c.Memory = home }
	brief, err := inClosed(t, nodes[0], at)
	if err != nil {
		t.Fatal(err)
	}
	ada := nodes[0].access.Gate
	now := ada.Now()
	chain, err := ada.IssuePass(passes.Link{Key: brief.access.Gate.Key, Right: passes.Right{Role: passes.Member}, Issued: now, Expires: now.Add(time.Hour)})
	if err != nil {
		t.Fatal(err)
	}
	wait.For(t, "it remembers peers", func() bool { return brief.mesh.View().Len() == 3 })
	if err := brief.mesh.Home.SavePass(chain); err != nil {
		t.Fatal(err)
	}
	if err := brief.Close(); err != nil {
		t.Fatal(err)
	}
	brief, err = inClosed(t, nodes[0], func(c *Config) { at(c); c.Peers = nil })
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range nodes {
		wait.For(t, "it is in the ring", func() bool { return reaches(t, brief, n) && reaches(t, n, brief) })
	}
	ahead.Store(int64(2 * time.Hour))
	for _, n := range nodes {
		wait.For(t, "its connections end", func() bool {
			return !n.mesh.Host.Connected(brief.mesh.Self.Peer) && !reaches(t, brief, n) && !reaches(t, n, brief)
		})
	}
	if !reaches(t, nodes[0], nodes[1]) {
		t.Error("members whose pass has no end do not hear each other")
	}
}

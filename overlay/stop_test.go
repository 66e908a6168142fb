package overlay

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
)

// A leave whose last taker dies meanwhile ends, and the peer goes on with its keys.
func TestLeaveLeftAlone(t *testing.T) {
	if testing.Short() {
		t.Skip("a dead peer is noticed after some seconds")
	}
	virtual(t, testLeaveLeftAlone)
}

func testLeaveLeftAlone(t *testing.T) {
	nodes := closedRing(t, 2, gossiping)
	wait.Until(t, "two voters each", func() error { return alike(nodes, 2) })
	if _, err := nodes[0].Put(t.Context(), "k", []byte("v")); err != nil {
		t.Fatal(err)
	}
	nodes[0].Kill()
	if err := nodes[1].Leave(context.WithoutCancel(t.Context())); !errors.Is(err, ErrLastPeer) {
		t.Errorf("leave: %v", err)
	}
	if r, err := nodes[1].Get(t.Context(), "k", WithR(One)); err != nil || string(r.Value) != "v" {
		t.Errorf("read %q, %v", r.Value, err)
	}
}

// A leave that waits for a peer out of reach, whom nobody can replace, ends and says what to
// do, and that helps.
func TestLeaveHeldUp(t *testing.T) {
	if testing.Short() {
		t.Skip("a dead peer is noticed after some seconds")
	}
	virtual(t, testLeaveHeldUp)
}

func testLeaveHeldUp(t *testing.T) {
	nodes := closedRing(t, 3, func(c *Config) {
		gossiping(c)
		c.ReplaceAfter = time.Second // the leave waits for ten seconds more
	})
	wait.Until(t, "three voters each", func() error { return alike(nodes, 3) })
	gone := nodes[2].ID()
	nodes[2].Kill()
	err := nodes[1].Leave(context.WithoutCancel(t.Context()))
	if e := client.AsError(err); err == nil || e.Code != client.CodeTimeout || !strings.Contains(e.Fix, "peer forget "+gone) {
		t.Fatalf("leave: %v", err)
	}
	if _, err := nodes[1].Forget(t.Context(), client.ForgetSpec{Peer: gone}); err != nil {
		t.Fatal(err)
	}
	if err := nodes[1].Leave(t.Context()); err != nil {
		t.Errorf("leave without %s: %v", gone, err)
	}
}

// Every part may be closed without having been opened, as after a failed Join, and a second time.
func TestPartsCloseAtAnyTime(t *testing.T) { virtual(t, testPartsCloseAtAnyTime) }

func testPartsCloseAtAnyTime(t *testing.T) {
	unopened := newParts(Config{}.withDefaults(), nil)
	unopened.mesh.Ctx, unopened.mesh.Cancel = context.WithCancel(t.Context())
	for name, n := range map[string]*Node{"unopened": unopened, "running": closedRing(t, 1, gossiping)[0]} {
		// Close runs shut only once.
		if err := errors.Join(n.Close(), n.shut()); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

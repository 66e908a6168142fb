package overlay

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
)

// Where a majority is gone for good the operator forces the shards: they wait until
// all who are missing are named, go on with what is left, and take those who come
// back after all for new ones.
func TestForgetByForce(t *testing.T) { virtual(t, testForgetByForce) }

func testForgetByForce(t *testing.T) {
	const keys = 40
	cfg := Config{ReplaceAfter: time.Minute, RepairEvery: time.Second}
	home := func() Config {
		c := cfg
		c.Memory = NewMemory()
		return c
	}
	homes := []Config{home(), home(), home()}
	first := joinTest(t, nil, homes[0])
	second, third := joinTest(t, first, homes[1]), joinTest(t, first, homes[2])
	wait.Until(t, "three voters", func() error { return alike([]*Node{first, second, third}, 3) })
	put := func(by *Node, i int, level Level) {
		t.Helper()
		if _, err := by.Put(t.Context(), fmt.Sprintf("k/%d", i), []byte("v"), WithW(level)); err != nil {
			t.Fatal(err)
		}
	}
	for i := range keys {
		put(first, i, All)
	}
	second.Kill()
	third.Kill()
	wait.Until(t, "both are missed", func() error {
		if v := first.mesh.View(); v.Len() > 1 {
			return fmt.Errorf("%d peers", v.Len())
		}
		return nil
	})
	forget := func(n *Node, force bool) client.Forgotten {
		t.Helper()
		f, err := first.Forget(t.Context(), client.ForgetSpec{Peer: n.ID(), Force: force})
		var e *client.Error
		if lost := errors.As(err, &e) && e.Code == client.CodeQuorumLost; lost == force || (err == nil) != force {
			t.Errorf("forget, force %v: %+v, %v", force, f, err)
		}
		return f
	}
	forget(second, false)
	f := forget(second, true)
	if len(f.Forced) != first.mesh.Ring.Shards || !slices.Equal(f.Waits, []string{third.ID()}) || f.Shards != first.mesh.Ring.Shards {
		t.Errorf("forced: %+v", f)
	}
	for id := range first.replica.Shards.All() {
		if c := first.replica.Shards.Config(id); c.Forces() > 0 {
			t.Errorf("shard %d went on without the word on all: %v", id, c)
		}
	}
	if f := forget(third, true); len(f.Forced) != first.mesh.Ring.Shards || len(f.Waits) != 0 {
		t.Errorf("forced: %+v", f)
	}
	wait.Until(t, "one voter", func() error { return alike([]*Node{first}, 1) })
	for i := range keys {
		if _, err := first.Get(t.Context(), fmt.Sprintf("k/%d", i)); err != nil {
			t.Error(err)
		}
		put(first, keys+i, Quorum)
	}
	check := func() {
		t.Helper()
		s, err := first.Status(t.Context())
		if err != nil || len(s.Forced) != 2 || s.ForcedShards != first.mesh.Ring.Shards || s.Forced[0].Peer != second.ID() || s.Forced[0].By != first.ID() {
			t.Errorf("status: %+v from %d shards, %v", s.Forced, s.ForcedShards, err)
		}
	}
	check()

	second, third = joinTest(t, first, homes[1]), joinTest(t, first, homes[2])
	wait.Until(t, "three voters again", func() error { return alike([]*Node{first, second, third}, 3) })
	for i := range 2 * keys {
		if _, err := third.Get(t.Context(), fmt.Sprintf("k/%d", i)); err != nil {
			t.Error(err)
		}
	}
	check()
	wait.Until(t, "the forces are done", func() error {
		for _, f := range first.placement.Forgotten.List().Forces {
			if !f.Done {
				return fmt.Errorf("that of %s is not", first.mesh.FormatID(f.Voter.Peer))
			}
		}
		return nil
	})
}

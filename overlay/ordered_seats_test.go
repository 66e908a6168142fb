package overlay

import (
	"fmt"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
)

// A newcomer takes the places of others in some logs, and leaves. Those others get their places back, and copy what
// they lack before that.
func TestOrderedPlacesComeBack(t *testing.T) { virtual(t, testOrderedPlacesComeBack) }

func testOrderedPlacesComeBack(t *testing.T) {
	cfg := func() Config {
		return Config{Memory: NewMemory(), Shards: 8, ReplaceAfter: time.Second, RepairEvery: time.Second}
	}
	first := joinTest(t, nil, cfg())
	ctx := t.Context()
	const rooms, entries = 8, 300 // so many that members copy the state first
	for i := range rooms {
		ns := fmt.Sprint("room", i)
		if _, err := first.ChangeNamespace(ctx, Namespace{Name: ns, Class: client.ClassOrdered}, "class"); err != nil {
			t.Fatal(err)
		}
		for j := range entries {
			if _, err := first.Put(ctx, ns+"/count", fmt.Append(nil, j)); err != nil {
				t.Fatal(err)
			}
		}
	}
	nodes := []*Node{first, joinTest(t, first, cfg()), joinTest(t, first, cfg())}
	for round := range 2 {
		if _, err := first.WaitWell(ctx, nil); err != nil {
			t.Fatal(err)
		}
		newcomer := joinTest(t, first, cfg())
		wait.Until(t, "the newcomer has places", func() error {
			for id := range newcomer.replica.Shards.All() {
				if c := newcomer.replica.Shards.Config(id); id.HasLog(8) && c.Stable() && c.IsVoter(newcomer.mesh.Self) {
					return nil
				}
			}
			return fmt.Errorf("round %d: none", round)
		})
		if err := newcomer.Leave(ctx); err != nil {
			t.Fatal(err)
		}
	}
	began := time.Now()
	if _, err := first.WaitWell(ctx, nil); err != nil {
		t.Fatal(err)
	}
	t.Logf("well after %v", time.Since(began))
	for i, n := range nodes {
		for r := range rooms {
			if rec, err := n.Get(ctx, fmt.Sprintf("room%d/count", r)); err != nil || string(rec.Value) != fmt.Sprint(entries-1) {
				t.Errorf("peer %d, room %d: %q, %v", i, r, rec.Value, err)
			}
		}
	}
}

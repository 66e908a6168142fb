package overlay

import (
	"fmt"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/memnet"
	"github.com/chorus-net/chorus/store"
)

// A member has missed the marker of a move, and the log has lost its leader since. The member cannot win an election, and the others
// have no need for one. It gets the marker all the same, though nobody uses the log.
func TestMissedMarker(t *testing.T) { onlyVirtual(t, testMissedMarker) }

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
	wait.Strict.Until(t, "all have the first marker", func() error { return marked(newestConfig(s.all, id), s.all...) })

	// The same move begins anew while c hears nothing.
	s.cutOff(c)
	old := newestConfig(s.all, id)
	config := old.Abort().Joint(old.Next)
	for _, n := range []*Node{b, a} {
		wait.NoError(t, n.replica.Server.Learn(t.Context(), id, config))
	}
	wait.Strict.Until(t, "two have the second marker", func() error { return marked(config, a, b) })
	time.Sleep(200 * time.Millisecond) // a saves what it has applied, so that it needs no leader after its restart
	a.Kill()
	s.Heal()
	wait.NoError(t, c.replica.Server.Learn(t.Context(), id, config))
	s.again(t, a, "", nil)
	wait.Strict.Until(t, "the third has it too", func() error { return marked(config, c) })
}

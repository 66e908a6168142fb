package ordered

import (
	"testing"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/store"
)

// A peer loses its seat and gets it back while the loop is busy. The loop opens the log by the newest configuration, and only then
// comes to the one without the seat. It must keep what it has acknowledged since: a leader never sends that again.
func TestOvertakenConfigurationDropsNothing(t *testing.T) {
	g := alone(t)
	g.told = store.Config{Epoch: 5, Voters: g.config().Voters}
	wait.NoError(t, g.open(t.Context()))
	g.campaign(t)
	g.put(t, "key", nil)
	had := g.applied()
	g.learn(store.Config{Epoch: 3, Voters: []store.Voter{{Peer: "b", Incarnation: 8}}})
	if _, last := g.log.Span(); last < had {
		t.Errorf("the log ends with entry %d, and had %d", last, had)
	}
}

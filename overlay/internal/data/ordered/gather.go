package ordered

import (
	"slices"
	"time"

	"github.com/chorus-net/chorus/store"
)

// Each round of entries costs all members messages and a sync, however few entries it has. So a leader with many callers holds new
// commands back until the rounds before are answered, or until they are as many as those have. That pays where processors or disks
// limit the rate. Where the line does, rounds have to overlap, and nothing is held back.
const (
	// manyCallers is from how many waiting callers on a leader gathers commands.
	manyCallers = 8
	// gatherTime and gatherBytes bound how long it does so, and for how many bytes.
	gatherTime  = 5 * time.Millisecond
	gatherBytes = 256 << 10
	// nearTrip is the longest round trip between members at which it does so.
	nearTrip = 500 * time.Microsecond
)

// gathering is what a leader knows of the commands in group.proposed.
type gathering struct {
	until time.Time // when they must be proposed; zero: at once
	bytes int
}

// beginGathering is called when a round has begun.
func (g *group) beginGathering() {
	g.gathering = gathering{}
	isFar := func(v store.Voter) bool { return g.logs.mesh.Host.BestRTT(v.Peer) > nearTrip } // recent round trips grow with the load
	if len(g.waiting) >= manyCallers && !slices.ContainsFunc(g.log.Config().Members(), isFar) {
		g.gathering.until = time.Now().Add(gatherTime)
	}
}

// gatherDue returns the time until the queued commands must be proposed.
func (g *group) gatherDue() time.Duration {
	switch {
	case len(g.proposed) == 0:
		return time.Hour
	case g.gathering.until.IsZero(), g.gathering.bytes >= gatherBytes, len(g.waiting) < manyCallers, 2*len(g.proposed) >= len(g.waiting):
		return 0
	}
	return time.Until(g.gathering.until)
}

package overlay

import (
	"fmt"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/memnet"
)

// Peers learn each other's zones and round trips, and miss a site that is cut off.
func TestPeersKnowSites(t *testing.T) { onlyVirtual(t, testPeersKnowSites) }

func testPeersKnowSites(t *testing.T) {
	const trip = 100 * time.Millisecond
	s := ringOnSites(t, memnet.Line{Delay: trip / 2}, nil, 1, 1, 1)
	a, b, c := s.all[0], s.all[1], s.all[2]
	if zone := a.mesh.ZoneOf(b.mesh.Self.Peer); zone != "b" {
		t.Errorf("zone %q", zone)
	}
	if got := a.mesh.Trip(a.mesh.Self, b.mesh.Self); got < trip || got > 2*trip {
		t.Errorf("a round trip of %v", got)
	}
	s.cutOff(c)
	wait.Strict.Until(t, "the site is missed", func() error {
		if a.mesh.Present(c.mesh.Self) {
			return fmt.Errorf("%s is in the view", c.Name())
		}
		return nil
	})
}

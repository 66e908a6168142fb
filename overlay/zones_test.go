package overlay

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/memnet"
)

// Peers learn each other's zones and round trips, and miss a site that is cut off.
func TestPeersKnowSites(t *testing.T) { virtual(t, testPeersKnowSites) }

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
	wait.Until(t, "the site is missed", func() error {
		if a.mesh.Present(c.mesh.Self) {
			return fmt.Errorf("%s is in the view", c.Name())
		}
		return nil
	})
}

// The name and the bytes of the saved zone are those of homes that exist.
func TestSavedZone(t *testing.T) { virtual(t, testSavedZone) }

func testSavedZone(t *testing.T) {
	home := NewMemory()
	for _, tt := range []struct{ setting, saved string }{{"oslo", "\x01oslo"}, {"", "\x01oslo"}, {"none", "\x01"}} {
		n := joinTest(t, nil, Config{Memory: home, Zone: tt.setting})
		if b, _, err := n.replica.Disk.GetMeta("ring/zone"); err != nil || string(b) != tt.saved {
			t.Errorf("zone %q is saved as %q, want %q: %v", tt.setting, b, tt.saved, err)
		}
		wait.NoError(t, n.Close())
	}
}

// A guest warns of the settings that only members use.
func TestGuestWarnsOfZone(t *testing.T) { virtual(t, testGuestWarnsOfZone) }

func testGuestWarnsOfZone(t *testing.T) {
	_, ada := foundAged(t, 0, true)
	for flag, cfg := range map[string]Config{"--zone": {Zone: "oslo"}, "--weight": {Weight: 50}, "--quota": {Quota: 1 << 30}, "": {}} {
		var log strings.Builder
		guest := asGuest(t, ada, "read", func(c *Config) {
			c.Zone, c.Weight, c.Quota, c.Logger = cfg.Zone, cfg.Weight, cfg.Quota, slog.New(slog.NewTextHandler(&log, nil))
		})
		wait.NoError(t, guest.Close())
		if said := log.String(); strings.Count(said, "has no effect") != min(len(flag), 1) || !strings.Contains(said, flag) {
			t.Errorf("%q: the log has %s", flag, said)
		}
	}
}

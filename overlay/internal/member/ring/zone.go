package ring

import (
	"context"

	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// NoZone is the setting that takes a peer out of the zone of its last start.
const NoZone = "none"

// settleZone decides the zone of this start, and saves it. Without a setting the peer keeps the zone that it had, so that
// a forgotten flag moves no keys.
func (m *Membership) settleZone(ctx context.Context) error {
	had, err := replica.LoadZone(m.replica.Disk)
	if err != nil {
		return mesh.DiskError(err)
	}
	switch m.mesh.Zone {
	case "":
		m.mesh.Zone = had
	case NoZone:
		m.mesh.Zone = ""
	}
	zone := m.mesh.Zone
	if zone != "" && m.mesh.Ring.Open {
		m.mesh.Log.Warn("the zone has no effect: in an open ring anybody could claim one, and more keys with it", "zone", zone,
			"fix", "use a closed ring (peer init without --open), or start this peer with --zone "+NoZone)
	}
	if zone == had {
		return nil
	}
	// A peer without positions has never run. One whose positions cannot be read fails at them next.
	if indexes, _, _ := replica.LoadPositions(m.replica.Disk); len(indexes) > 0 && !m.mesh.Ring.Open {
		m.mesh.Log.Warn("the zone of this peer has changed: replicas move to where the zones want them", "zone", zone, "was", had)
	}
	return mesh.DiskError(replica.SaveZone(ctx, m.replica.Disk, zone))
}

package report

import (
	"context"
	"fmt"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/placement"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// roomText says in words what a peer does about its room. It is empty if the peer is not short of it.
func roomText(r placement.Room) string {
	if !r.Short {
		return ""
	}
	text := "this peer is short of room, and takes no further shards"
	if r.Giving > 0 {
		text += fmt.Sprintf("; it is giving %d to other peers", r.Giving)
	}
	if r.Stuck != "" {
		text += "; it cannot give enough away, since " + r.Stuck
	}
	return text
}

// withRoom adds to the check of the disk what this peer does about its room, and what helps it.
func (rp *Reporter) withRoom(c client.Check) client.Check {
	r := rp.placement.Room()
	if !r.Short {
		return c
	}
	if c.State == client.CheckOK {
		// It has given shards away, or has had room again for a short while.
		c = here(Odd("disk", "free space on the disk", "%.1f MiB are kept", float64(rp.replica.Disk.Totals().Bytes)/(1<<20)), "")
		if quota := rp.replica.Policy.Quota; quota > 0 {
			c.Detail += fmt.Sprintf(", and the quota is %.1f MiB", float64(quota)/(1<<20))
			c.Fix = "give this peer a larger --quota"
		}
		c.Fix += ", or lower its share with peer weight; the warning ends after 10 minutes below 70%"
	}
	c.Detail += "; " + roomText(r)
	if r.Stuck != "" {
		c.Fix += "; or add a peer with room"
		if rp.mesh.ZoneOf(rp.mesh.Self.Peer) != "" {
			c.Fix += " to this peer's zone"
		}
	}
	return c
}

// The fixes for a copy that does not fit.
const (
	fixSmallQuota = "give this peer a larger --quota, or add a peer with room"
	fixSmallDisk  = "free space on the disk, or add a peer with room"
)

// checkMisfit warns if a shard could not move here for lack of room.
func (rp *Reporter) checkMisfit() []client.Check {
	m := rp.logs.Misfit()
	if m == nil {
		return nil
	}
	fix := fixSmallDisk
	if m.Quota {
		fix = fixSmallQuota
	}
	return []client.Check{here(Odd("disk", fix, "%v", m), "")}
}

// Misfit asks a peer why a shard could not move to it. It returns "" if the peer has refused none, or does not answer.
func (rp *Reporter) Misfit(ctx context.Context, id chord.PeerID) string {
	ctx, cancel := context.WithTimeout(ctx, VisitTime)
	defer cancel()
	told, _ := mesh.Call(ctx, rp.mesh, id, rpc.Header{Method: wire.MethodFindings}, nil, wire.ParseFindings)
	for _, f := range told.Findings {
		if f.Fix == fixSmallQuota || f.Fix == fixSmallDisk {
			return f.Detail
		}
	}
	return ""
}

// shortage returns the value of the metric chorus_store_short_of_room.
func shortage(r placement.Room) float64 {
	switch {
	case !r.Short:
		return 0
	case r.Stuck == "":
		return 1
	}
	return 2
}

package report

import "github.com/chorus-net/chorus/overlay/client"

// The limits of checkSpace.
const (
	diskWarns = 1 << 30  // free bytes below which it warns, if that is less than a quarter of the disk
	roomWarns = 64 << 20 // free bytes beyond the reserve below which it warns on a disk of any size
)

// fixFullDisk is what helps with a full disk in any ring.
const fixFullDisk = "free space on the disk, or delete keys"

// checkSpace judges the free bytes of a disk of some size. With no more than reserve of them the peer refuses new data.
func checkSpace(free, size, reserve int64, hasQuota bool) client.Check {
	const figures = "%d MiB are free, and with fewer than %d MiB the peer refuses new data"
	switch {
	case free <= reserve:
		return here(Broken("disk", fixFullDisk, "the disk is full: "+figures, free>>20, reserve>>20), "")
	case free >= diskWarns:
		return Fine("disk", "%.1f GiB are free", float64(free)/(1<<30))
	case free >= size/4 && free-reserve >= roomWarns:
		return Fine("disk", figures, free>>20, reserve>>20)
	}
	c := here(Odd("disk", fixFullDisk, "little room is left on the disk: "+figures, free>>20, reserve>>20), "")
	if !hasQuota {
		c.Fix, c.Remedy.Command = "free space, or bound what the peer keeps: peer run --quota SIZE", "peer run --quota SIZE"
	}
	return c
}

// suggestLeave adds peer leave to the fixes for full disks, if enough peers have room to keep all replicas of a key.
func suggestLeave(checks []client.Check, s Survey, replicas int) {
	full, roomy := s.fullPeers(), 0
	for _, p := range s.peers {
		if p.err == nil && p.Weight > 0 && !full[p.ID] {
			roomy++
		}
	}
	for i, c := range checks {
		if roomy >= replicas && c.State == client.CheckFail && c.Fix == fixFullDisk {
			checks[i].Fix, c.Remedy.Command = "free space, or move the keys to other peers: peer leave", "peer leave"
		}
	}
}

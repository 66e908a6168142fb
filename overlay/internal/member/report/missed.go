package report

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// catchUpTime is how long after its start a peer may have configurations of shards that are out of date.
const catchUpTime = 10 * time.Second

// missedPeers remembers the peers that have not come back since this one was started, as after a power cut. The ring cannot drop
// them, since it has never seen them. Only the configurations of shards name them, until other peers take their place.
type missedPeers struct {
	mu   sync.Mutex
	byID map[chord.PeerID]mesh.SeenPeer
}

// neverSeen returns the peers that were voters of this peer's shards after its start, and have not been in the ring since then.
func (rp *Reporter) neverSeen() []mesh.SeenPeer {
	view, all := rp.mesh.View(), make(map[chord.PeerID]mesh.SeenPeer)
	seen := func(id chord.PeerID) bool {
		_, present := view.Peer(id)
		return present || rp.mesh.Seen.Lost(id, view).Incarnation != 0 // of a mere contact only the addresses are known
	}
	for id := range rp.replica.Shards.All() {
		c := rp.replica.Shards.Config(id)
		if !c.IsVoter(rp.mesh.Self) {
			continue
		}
		for _, v := range c.Voters {
			if _, noted := all[v.Peer]; !noted && !seen(v.Peer) {
				known := rp.mesh.LastKnown(v.Peer)
				all[v.Peer] = mesh.SeenPeer{Peer: chord.Peer{ID: v.Peer, Name: known.Name, Zone: known.Zone, Weight: 1}, Gone: rp.mesh.Started}
			}
		}
	}
	rp.missed.mu.Lock()
	defer rp.missed.mu.Unlock()
	maps.Copy(all, rp.missed.byID)
	maps.DeleteFunc(all, func(id chord.PeerID, _ mesh.SeenPeer) bool { return seen(id) })
	if time.Since(rp.mesh.Started) > catchUpTime { // before that a voter may be a peer that has left while this one was down
		rp.missed.byID = all
	}
	return slices.SortedFunc(maps.Values(all), func(a, b mesh.SeenPeer) int { return cmp.Compare(a.ID, b.ID) })
}

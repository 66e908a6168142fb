package placement

import (
	"maps"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/store"
)

// ZoneWaits is how many times Config.ReplaceAfter the voters of a zone keep their seats while all of its peers are away. The
// cause is then most likely a line, and to replace them would copy the zone's whole share into the other zones, and back.
const ZoneWaits = 10

// absence is what this peer knows of a member of a shard that is missing from the view.
type absence struct {
	since  time.Time // when this peer first missed it
	proven bool      // it was past its trial by then
	spared time.Time // until when it keeps its seats since its whole zone is away; zero if that has not happened
}

// noteAbsent keeps track of the members of shards that are not in the ring's view, and since when.
func (pl *Placement) noteAbsent(view *chord.View) {
	missing := make(map[chord.PeerID]bool) // for each, whether it is past its trial
	tenure := pl.replica.Tenure.Known()
	for id := range pl.replica.Shards.All() {
		for _, v := range pl.replica.Shards.Config(id).Members() {
			if _, ok := view.Peer(v.Peer); !ok {
				missing[v.Peer] = tenure.Proven(v)
			}
		}
	}
	cutOff := pl.awayWithZone(view, missing)
	now, wait := time.Now(), pl.replica.Policy.ReplaceAfter
	pl.mu.Lock()
	defer pl.mu.Unlock()
	maps.DeleteFunc(pl.absent, func(p chord.PeerID, _ absence) bool { _, ok := missing[p]; return !ok })
	for p, proven := range missing {
		a, ok := pl.absent[p]
		if !ok {
			a = absence{since: now, proven: proven}
		}
		if cutOff[p] && a.proven {
			a.spared = a.since.Add(ZoneWaits * wait)
		} else if a.spared.After(now.Add(wait)) {
			a.spared = now.Add(wait) // the peers of a zone do not all come back at the same moment
		}
		pl.absent[p] = a
	}
}

// awayWithZone returns the missing peers whose zone has several peers, of which none is live.
func (pl *Placement) awayWithZone(view *chord.View, missing map[chord.PeerID]bool) map[chord.PeerID]bool {
	if len(missing) == 0 {
		return nil
	}
	away := make(map[chord.PeerID]string)
	for p := range missing {
		away[p] = pl.mesh.ZoneOf(p)
	}
	// Peers count too whose shards this one does not know, unless they have left, or were gone long before.
	for _, p := range pl.mesh.Seen.Away(view) {
		if p.Weight > 0 && time.Since(p.Gone) < (ZoneWaits+1)*pl.replica.Policy.ReplaceAfter {
			away[p.ID] = pl.mesh.ZoneOf(p.ID)
		}
	}
	size := make(map[string]int)
	for _, zone := range away {
		size[zone]++
	}
	delete(size, "")
	for p := range view.All() {
		if !view.Suspect(p.ID) {
			delete(size, p.Zone)
		}
	}
	cutOff := make(map[chord.PeerID]bool)
	for p := range missing {
		cutOff[p] = size[away[p]] > 1
	}
	return cutOff
}

// gone reports whether another peer may take the seat of an absent member of c. A newcomer loses it at once;
// one that has stayed for long may only be restarting, and keeps it for Config.ReplaceAfter. While its whole zone is away it keeps it
// for longer, unless a move waits for it.
func (pl *Placement) gone(v store.Voter, c store.Config, tenure store.Stays) bool {
	pl.mu.Lock()
	a, ok := pl.absent[v.Peer]
	pl.mu.Unlock()
	if !ok || c.Stable() && time.Now().Before(a.spared) {
		return false
	}
	return time.Since(a.since) > pl.replica.Policy.ReplaceAfter || !tenure.Proven(v)
}

// untilNextGone returns how long it is until the next absent voter may be replaced, and at most sweepIdle.
func (pl *Placement) untilNextGone() time.Duration {
	pl.mu.Lock()
	defer pl.mu.Unlock()
	next := sweepIdle
	for _, a := range pl.absent {
		for _, at := range [2]time.Time{a.since.Add(pl.replica.Policy.ReplaceAfter), a.spared} {
			if left := time.Until(at); left >= 0 {
				next = min(next, left+time.Millisecond)
			}
		}
	}
	return next
}

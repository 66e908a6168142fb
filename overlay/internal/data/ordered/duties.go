package ordered

import (
	"context"
	"math"
	"slices"

	"github.com/chorus-net/chorus/chord"
)

// This file tells the layers above which peer should do a namespace's background work.

// LastLeader returns the leader that this peer has last called for a namespace's log, or "".
func (lg *Logs) LastLeader(ctx context.Context, ns string) chord.PeerID {
	id, err := lg.kv.OrderedShard(ctx, ns)
	if err != nil {
		return ""
	}
	lg.mu.Lock()
	defer lg.mu.Unlock()
	return lg.leaders[id].Peer
}

// Assigned returns the namespaces for which this peer is the first voter that is in the ring, with their local revisions. Peers
// with the same view of the ring agree on that voter, even if the log has no leader. It sends no message.
func (lg *Logs) Assigned() map[string]int64 {
	revisions := make(map[string]int64)
	for id := range lg.replica.Shards.All() {
		if !id.HasLog(lg.mesh.Ring.Shards) {
			continue
		}
		voters := lg.replica.Shards.SavedConfig(id).Voters
		if first := slices.IndexFunc(voters, lg.mesh.Present); first < 0 || voters[first] != lg.mesh.Self {
			continue
		}
		_, names := lg.Held(id, math.MaxInt)
		if len(names) == 0 {
			continue
		}
		if g := lg.group(id); g != nil {
			g.readRevisions(names, revisions)
		}
	}
	return revisions
}

func (g *group) readRevisions(names []string, to map[string]int64) {
	g.state.RLock()
	defer g.state.RUnlock()
	if g.machine == nil {
		return
	}
	for _, ns := range names {
		s, _ := g.machine.Status(ns)
		to[ns] = s.Revision
	}
}

package ordered

import (
	"context"
	"math"
	"slices"

	"github.com/chorus-net/chorus/chord"
)

// This file tells the parts above which peer should do the work on a namespace that one peer can do for all.

// LastLeader returns the peer that led the log of a namespace when this peer last asked it for something, or "".
func (n *Logs) LastLeader(ctx context.Context, ns string) chord.PeerID {
	id, err := n.kv.OrderedShard(ctx, ns)
	if err != nil {
		return ""
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.leaders[id].Peer
}

// Assigned returns the namespaces of which this peer is the first voter that is in the ring, each with its revision at this peer.
// Peers that see the same ring agree on that peer, also while a log is idle and has no leader. It sends no message.
func (n *Logs) Assigned() map[string]int64 {
	revisions := make(map[string]int64)
	for id := range n.replica.Shards.All() {
		if !id.HasLog(n.mesh.Ring.Shards) {
			continue
		}
		voters := n.replica.Shards.SavedConfig(id).Voters
		if first := slices.IndexFunc(voters, n.mesh.Present); first < 0 || voters[first] != n.mesh.Self {
			continue
		}
		_, names := n.Held(id, math.MaxInt)
		if len(names) == 0 {
			continue
		}
		if g := n.group(id); g != nil {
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

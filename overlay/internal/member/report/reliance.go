package report

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// relianceTime bounds the calls of Risks together.
const relianceTime = VisitTime

// askReliance asks a peer how the ring depends on it. For a peer of an earlier release, this peer's own configurations decide.
func (rp *Reporter) askReliance(ctx context.Context, id chord.PeerID) (wire.Reliance, error) {
	switch {
	case id == rp.mesh.Self.Peer:
		return rp.reliance(), nil
	case rp.isOlder(id):
		return wire.Reliance{Needed: rp.wantedVoters(id) > 0, Older: []chord.PeerID{id}}, nil
	}
	return mesh.Call(ctx, rp.mesh, id, rpc.Header{Method: wire.MethodReliance}, nil, wire.ParseReliance)
}

// ServeReliance answers askReliance of another peer.
func (rp *Reporter) ServeReliance(context.Context, *rpc.Request) ([]byte, error) {
	r := rp.reliance()
	return wire.AppendReliance(nil, &r), nil
}

// reliance returns how the ring depends on this peer.
func (rp *Reporter) reliance() wire.Reliance {
	n := rp.wantedVoters(rp.mesh.Self.Peer)
	r := wire.Reliance{Needed: n > 0, RingKey: rp.access.HasRingKey(), Home: rp.home()}
	if !r.Needed {
		return r
	}
	next := []store.Voter{rp.mesh.Self}
	for _, p := range rp.lasting(rp.mesh.Self.Peer) {
		if v := (store.Voter{Peer: p.ID, Incarnation: p.Incarnation}); len(next) < min(n, wire.MaxRelied) && !rp.replica.Full.Has(v) {
			next = append(next, v)
		}
	}
	if len(next) < n && len(next)%2 == 0 { // votes come two at a time
		next = next[:len(next)-1]
	}
	r.VotesIn, r.Older = max(rp.replica.Tenure.Known().VotesIn(next, n), 0), rp.replica.Tenure.OlderElders()
	for _, v := range next[1:] {
		r.Waiting = append(r.Waiting, v.Peer)
		if rp.isOlder(v.Peer) && !slices.Contains(r.Older, v.Peer) {
			r.Older = append(r.Older, v.Peer)
		}
	}
	r.Older = r.Older[:min(len(r.Older), wire.MaxRelied)]
	return r
}

// home returns the folder of this peer, for commands. An open ring is not told, since anybody may be in it.
func (rp *Reporter) home() string {
	if rp.mesh.Home == nil || rp.mesh.Home.InMemory() || !rp.access.IsClosed() {
		return ""
	}
	return rp.mesh.Home.Dir()
}

// lacksVoters reports whether a shard is meant to do without any one voter, and has too few for that.
func (rp *Reporter) lacksVoters(id store.ShardID, c store.Config) bool {
	return len(c.Voters) > 0 && len(c.Voters) < enoughPeers && rp.kv.Replicas(id) >= enoughPeers
}

// neededVoters returns the peers of the ring that lead shards with too few voters, as far as this peer knows.
func (rp *Reporter) neededVoters() (peers []chord.PeerID) {
	for id := range rp.replica.Shards.All() {
		if c := rp.replica.Shards.Config(id); rp.lacksVoters(id, c) && rp.mesh.Present(c.Voters[0]) && !slices.Contains(peers, c.Voters[0].Peer) {
			peers = append(peers, c.Voters[0].Peer)
		}
	}
	return peers
}

// wantedVoters returns the largest number of replicas among the shards that have too few voters, of which a peer is one. It is 0 if
// there are none.
func (rp *Reporter) wantedVoters(peer chord.PeerID) (n int) {
	for id := range rp.replica.Shards.All() {
		c := rp.replica.Shards.Config(id)
		if rp.lacksVoters(id, c) && slices.ContainsFunc(c.Voters, func(v store.Voter) bool { return v.Peer == peer }) {
			n = max(n, rp.kv.Replicas(id))
		}
	}
	return n
}

// lasting returns the peers of the ring that do not leave, except one. Those come first that are most likely to stay: servers, and
// then the others by their tenure.
func (rp *Reporter) lasting(except chord.PeerID) []chord.Peer {
	stays, rank := rp.replica.Tenure.Known(), make(map[chord.PeerID]time.Duration)
	var peers []chord.Peer
	for p := range rp.mesh.View().All() {
		if p.ID == except || p.Weight == 0 {
			continue
		}
		peers = append(peers, p)
		// Tenures that began together must not differ by the time at which each was read.
		if rank[p.ID] = stays.Of(store.Voter{Peer: p.ID}).Truncate(time.Second); rp.mesh.IsServer(p.ID) {
			rank[p.ID] = 1<<63 - 1
		}
	}
	slices.SortFunc(peers, func(a, b chord.Peer) int {
		return cmp.Or(cmp.Compare(rank[b.ID], rank[a.ID]), cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
	})
	return peers
}

// isOlder reports whether a peer of the ring runs a release that knows no servers.
func (rp *Reporter) isOlder(id chord.PeerID) bool {
	p, ok := rp.mesh.View().Peer(id)
	return ok && p.Level < wire.LevelSites
}

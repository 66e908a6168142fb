package report

import (
	"context"
	"sync"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// Trace implements Node.Trace.
func (n *Reporter) Trace(ctx context.Context, key string) (client.Trace, error) {
	ns, name := store.SplitKey(key)
	if err := mesh.CheckKey(ns, name); err != nil {
		return client.Trace{}, err
	}
	bounded, cancel := context.WithTimeout(ctx, mesh.OpTimeout)
	defer cancel()
	route := store.AppendRoute(nil, ns, name)
	var id store.ShardID
	var err error
	if n.kv.IsOrdered(bounded, ns) {
		route = store.AppendRoute(nil, "", ns) // all keys of the namespace are there
		id, err = n.kv.OrderedShard(bounded, ns)
	} else {
		id = n.kv.ShardOf(bounded, ns, chord.HashID(route))
	}
	if err != nil {
		return client.Trace{}, err
	}
	p, err := n.kv.LocateIn(bounded, "trace", key, id)
	if err != nil {
		return client.Trace{}, err
	}
	position := chord.HashID(route)
	c := p.Config
	view := n.mesh.View()
	t := client.Trace{
		Key: key, Position: position.String(), Shard: int(p.Shard.Index(n.mesh.Ring.Shards)), Shards: n.mesh.Ring.Shards, Replicas: n.kv.Replicas(p.Shard),
		Epoch: c.Epoch, Moving: !c.Stable(), Voters: n.traceVoters(ctx, c),
		Owner: n.mesh.FormatID(view.Owner(position).ID), OneHop: view.Complete(),
	}
	for _, way := range n.ways() {
		t.Walks = append(t.Walks, n.walk(ctx, way, route))
	}
	return t, ctx.Err()
}

// traceVoters measures the round trip to each voter of a configuration, to all at the same time.
func (n *Reporter) traceVoters(ctx context.Context, c store.Config) []client.Voter {
	members := append([]store.Voter{}, c.Voters...)
	for _, v := range c.Next {
		if !c.IsVoter(v) {
			members = append(members, v)
		}
	}
	view := n.mesh.View()
	voters := make([]client.Voter, len(members))
	var wg sync.WaitGroup
	for i, v := range members {
		_, ok := view.Peer(v.Peer)
		voters[i] = client.Voter{
			ID: n.mesh.FormatID(v.Peer), Name: n.mesh.NameOf(v.Peer), Incarnation: v.Incarnation, IncarnationHex: mesh.Hex64(v.Incarnation), State: stateOf(view, v), Next: !c.IsVoter(v),
		}
		if ok && v.Peer != n.mesh.Self.Peer {
			wg.Go(func() {
				if rtt, err := n.mesh.RoundTrip(ctx, v.Peer, walkTimeout); err == nil {
					voters[i].RTTus = micros(rtt)
				}
			})
		}
	}
	wg.Wait()
	return voters
}

// stateOf returns what a view knows about a voter.
func stateOf(v *chord.View, voter store.Voter) string {
	p, ok := v.Peer(voter.Peer)
	switch {
	case !ok:
		return "gone"
	case p.Incarnation != voter.Incarnation:
		return "replaced"
	case v.Suspect(voter.Peer):
		return "suspect"
	default:
		return "alive"
	}
}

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
func (rp *Reporter) Trace(ctx context.Context, key string) (client.Trace, error) {
	ns, name := store.SplitKey(key)
	if err := mesh.CheckKey(ns, name); err != nil {
		return client.Trace{}, err
	}
	bounded, cancel := context.WithTimeout(ctx, mesh.OpTimeout)
	defer cancel()
	route := store.AppendRoute(nil, ns, name)
	var id store.ShardID
	var err error
	if rp.kv.IsOrdered(bounded, ns) {
		route = store.AppendRoute(nil, "", ns) // all keys of the namespace are there
		id, err = rp.kv.OrderedShard(bounded, ns)
	} else {
		id = rp.kv.ShardOf(bounded, ns, chord.HashID(route))
	}
	if err != nil {
		return client.Trace{}, err
	}
	p, err := rp.kv.LocateIn(bounded, "trace", key, id)
	if err != nil {
		return client.Trace{}, err
	}
	position := chord.HashID(route)
	// Only members are told when a shard moves. Others learn of it by a read or a write, and a trace makes neither.
	c := p.Config
	for !c.IsMember(rp.mesh.Self) {
		newer, found := rp.kv.NewerConfig(bounded, id, c)
		if !found {
			break
		}
		c = newer
	}
	view := rp.mesh.View()
	t := client.Trace{
		Key: key, Position: position.String(), Shard: int(p.Shard.Index(rp.mesh.Ring.Shards)), Shards: rp.mesh.Ring.Shards, Replicas: rp.kv.Replicas(p.Shard),
		Epoch: c.Epoch, Moving: !c.Stable(), Voters: rp.traceVoters(ctx, c),
		Owner: rp.mesh.FormatID(view.Owner(position).ID), OneHop: view.Complete(),
	}
	for _, way := range rp.ways() {
		t.Walks = append(t.Walks, rp.walk(ctx, way, route))
	}
	return t, ctx.Err()
}

// traceVoters measures the round trip to each voter of a configuration, to all at the same time.
func (rp *Reporter) traceVoters(ctx context.Context, c store.Config) []client.Voter {
	members := append([]store.Voter{}, c.Voters...)
	for _, v := range c.Next {
		if !c.IsVoter(v) {
			members = append(members, v)
		}
	}
	view := rp.mesh.View()
	voters := make([]client.Voter, len(members))
	var wg sync.WaitGroup
	for i, v := range members {
		_, ok := view.Peer(v.Peer)
		voters[i] = client.Voter{
			ID: rp.mesh.FormatID(v.Peer), Name: rp.mesh.NameOf(v.Peer), Zone: rp.zoneOf(v.Peer),
			Incarnation: v.Incarnation, IncarnationHex: mesh.Hex64(v.Incarnation), State: stateOf(view, v), Next: !c.IsVoter(v),
		}
		if ok && v.Peer != rp.mesh.Self.Peer {
			wg.Go(func() {
				if rtt, err := rp.mesh.RoundTrip(ctx, v.Peer, walkTimeout); err == nil {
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

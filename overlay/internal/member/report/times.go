package report

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/times"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// Times implements Node.Times.
func (rp *Reporter) Times(ctx context.Context) ([]client.PeerTimes, error) {
	peers := rp.mesh.View().Peers()
	peers = peers[:min(len(peers), maxTop)]
	all := make([]client.PeerTimes, len(peers))
	_ = rp.mesh.Each(ctx, len(peers), func(ctx context.Context, i int) error {
		all[i] = client.PeerTimes{ID: rp.mesh.FormatID(peers[i].ID), Name: peers[i].Name, Stages: []client.StageTimes{}}
		stages, err := rp.askTimes(ctx, peers[i].ID, 0)
		if err != nil {
			all[i].Error = err.Error()
			return nil // the others are still asked
		}
		for _, s := range stages {
			t := client.StageTimes{Stage: s.Stage, Count: s.Count, P50: inMS(s.P50), P99: inMS(s.P99), Most: inMS(s.Most), Sum: inMS(s.Sum)}
			if s.Peer != "" {
				t.Of = rp.mesh.DisplayName(s.Peer)
			}
			all[i].Stages = append(all[i].Stages, t)
		}
		return nil
	})
	slices.SortFunc(all, func(a, b client.PeerTimes) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) })
	return all, rp.mesh.OrClosed(ctx.Err())
}

// inMS returns a duration in milliseconds.
func inMS(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

// askTimes asks a peer where its time went, as ownTimes says it. The peer may be this one.
func (rp *Reporter) askTimes(ctx context.Context, peer chord.PeerID, enough uint64) (wire.PeerTimes, error) {
	if peer == rp.mesh.Self.Peer {
		return rp.ownTimes(enough), nil
	}
	ctx, cancel := context.WithTimeout(ctx, topTimeout)
	defer cancel()
	return mesh.Call(ctx, rp.mesh, peer, rpc.Header{Method: wire.MethodTimes}, wire.AppendTimesRequest(nil, enough), wire.ParsePeerTimes)
}

// ownTimes returns where the time of this peer went: first its stages, then the answers of other peers, by their IDs. Of each it
// takes the newest minutes in which there was enough of it, two at least. If enough is 0 it takes the last 15 minutes.
func (rp *Reporter) ownTimes(enough uint64) (all wire.PeerTimes) {
	add := func(stage times.Stage, peer string, s times.Summary, minutes int) {
		if s.Count > 0 {
			all = append(all, wire.StageTimes{
				Stage: stage.String(), Peer: chord.PeerID(peer), Count: s.Count, P1: s.Quantile(0.01), P50: s.Quantile(0.5), P99: s.Quantile(0.99), Most: s.Most, Sum: s.Sum,
				Minutes: minutes,
			})
		}
	}
	for stage := range times.Stages {
		if enough == 0 {
			add(stage, "", rp.mesh.Times.Recent(stage), 0)
			continue
		}
		s, minutes := rp.mesh.Times.Newest(stage, enough)
		add(stage, "", s, minutes)
	}
	peers := rp.mesh.Times.Peers()
	for _, id := range slices.Sorted(maps.Keys(peers)) {
		s, minutes := peers[id], 0
		if enough > 0 {
			s, minutes = rp.mesh.Times.Newly(id, enough)
		}
		add(times.Answer, id, s, minutes)
	}
	return all
}

// ServeTimes answers the Times of another peer.
func (rp *Reporter) ServeTimes(_ context.Context, req *rpc.Request) ([]byte, error) {
	enough, err := wire.ParseTimesRequest(req.Payload)
	if err != nil {
		return nil, err
	}
	return wire.AppendPeerTimes(nil, rp.ownTimes(enough)), nil
}

package report

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// maxRuns bounds the runs in an answer, of all peers together.
const maxRuns = 10_000

// Runs returns what all peers of the ring ran lately. overlay/client documents it.
func (rp *Reporter) Runs(ctx context.Context, spec client.RunsSpec) ([]client.PeerRuns, error) {
	peers := rp.mesh.View().Peers()
	peers = peers[:min(len(peers), maxTop)]
	all := make([]client.PeerRuns, len(peers))
	_ = rp.mesh.Each(ctx, len(peers), func(ctx context.Context, i int) error {
		p := client.PeerRuns{ID: rp.mesh.FormatID(peers[i].ID), Name: peers[i].Name, Runs: []client.Run{}}
		asked := time.Now()
		told, err := rp.askRuns(ctx, peers[i].ID, wire.RunsRequest{After: spec.After[p.ID], Limit: maxRuns / len(peers)})
		if err != nil {
			p.Error = err.Error()
		}
		// The peer answered about half a round trip ago.
		at := asked.Add(time.Since(asked) / 2)
		p.Last = told.Last
		for _, r := range told.Runs {
			run := client.Run{
				Job: r.Job.String(), Task: int(r.Task), Part: r.Part, Code: r.Code, Waited: inMS(r.Waited), Started: at.Add(-r.Ago).UTC().Round(time.Microsecond), MS: inMS(r.Took),
				Worker: r.Worker, Outcome: string(r.Outcome),
			}
			if r.From != "" {
				run.From = rp.mesh.FormatID(r.From)
			}
			p.Runs = append(p.Runs, run)
		}
		all[i] = p
		return nil // the others are still asked
	})
	slices.SortFunc(all, func(a, b client.PeerRuns) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) })
	return all, rp.mesh.OrClosed(ctx.Err())
}

// askRuns asks a peer what it ran lately. The peer may be this one.
func (rp *Reporter) askRuns(ctx context.Context, peer chord.PeerID, ask wire.RunsRequest) (wire.PeerRuns, error) {
	if peer == rp.mesh.Self.Peer {
		return rp.ownRuns(ctx, ask)
	}
	ctx, cancel := context.WithTimeout(ctx, topTimeout)
	defer cancel()
	return mesh.Call(ctx, rp.mesh, peer, rpc.Header{Method: wire.MethodRunLog}, wire.AppendRunsRequest(nil, ask), wire.ParsePeerRuns)
}

// ownRuns returns what this peer ran lately.
func (rp *Reporter) ownRuns(ctx context.Context, ask wire.RunsRequest) (p wire.PeerRuns, err error) {
	var runs []compute.Run
	err = rp.job.Look(ctx, func(core *compute.Scheduler) { runs, p.Last = core.Runs(ask.After, ask.Limit) })
	for _, r := range runs {
		p.Runs = append(p.Runs, wire.PeerRun{
			Job: r.Job, Task: r.Index, Part: r.Part, Code: r.Code.String(), From: r.From, Waited: r.Waited, Ago: time.Since(r.Started), Took: r.Elapsed,
			Worker: int(r.Worker), Outcome: r.Outcome,
		})
	}
	return p, err
}

// ServeRuns answers the Runs of another peer.
func (rp *Reporter) ServeRuns(ctx context.Context, req *rpc.Request) ([]byte, error) {
	ask, err := wire.ParseRunsRequest(req.Payload)
	if err != nil {
		return nil, err
	}
	p, err := rp.ownRuns(ctx, ask)
	if err != nil {
		return nil, err
	}
	return wire.AppendPeerRuns(nil, &p), nil
}

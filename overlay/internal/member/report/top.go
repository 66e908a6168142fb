package report

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// topTimeout bounds the call to each peer, so that a silent one does not delay the list.
const topTimeout = time.Second

// maxTop bounds the peers that are asked for their tasks.
const maxTop = 256

// Top implements Node.Top.
func (rp *Reporter) Top(ctx context.Context) ([]client.PeerLoad, error) {
	peers := rp.mesh.View().Peers()
	peers = peers[:min(len(peers), maxTop)]
	loads := make([]client.PeerLoad, len(peers))
	_ = rp.mesh.Each(ctx, len(peers), func(ctx context.Context, i int) error {
		loads[i] = client.PeerLoad{ID: rp.mesh.FormatID(peers[i].ID), Name: peers[i].Name}
		c, err := rp.askLoad(ctx, peers[i].ID)
		if err != nil {
			loads[i].Error = err.Error()
			return nil // the row shows the error, and the other peers are still asked
		}
		loads[i].Resources = resourcesOf(c.Has, c.Used)
		loads[i].Slots, loads[i].Tasks = c.Slots, client.TaskCounts{
			Queued: c.Queued, Running: c.Running, Done: int(c.Done), StolenIn: int(c.StolenIn), StolenOut: int(c.StolenOut),
			Steals: c.Steals, StealMessages: c.StealSent,
		}
		return nil
	})
	slices.SortFunc(loads, func(a, b client.PeerLoad) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) })
	return loads, rp.mesh.OrClosed(ctx.Err())
}

// askLoad asks a peer how many tasks it has. The peer may be this one.
func (rp *Reporter) askLoad(ctx context.Context, peer chord.PeerID) (wire.TaskCounts, error) {
	if peer == rp.mesh.Self.Peer {
		return rp.ownLoad(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, topTimeout)
	defer cancel()
	return mesh.Call(ctx, rp.mesh, peer, rpc.Header{Method: wire.MethodLoad}, nil, wire.ParseTaskCounts)
}

// ownLoad returns how many tasks this peer has.
func (rp *Reporter) ownLoad(ctx context.Context) (wire.TaskCounts, error) {
	c, err := rp.taskCounts(ctx)
	if err != nil {
		return wire.TaskCounts{}, err
	}
	has, used, err := rp.job.Resources(ctx)
	return wire.TaskCounts{
		Has: has, Used: used,
		Slots: rp.job.Slots(), Queued: c.Queued, Running: c.Running, Done: uint64(c.Done),
		StolenIn: uint64(c.StolenIn), StolenOut: uint64(c.StolenOut), Steals: c.Steals, StealSent: c.StealMessages,
	}, err
}

// ServeLoad answers the Top of another peer.
func (rp *Reporter) ServeLoad(ctx context.Context, _ *rpc.Request) ([]byte, error) {
	c, err := rp.ownLoad(ctx)
	if err != nil {
		return nil, err
	}
	return wire.AppendTaskCounts(nil, &c), nil
}

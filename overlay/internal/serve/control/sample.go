package control

import (
	"context"
	"fmt"

	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// sample measures how long replicas take to answer a peer.
func (d *Handlers) sample(ctx context.Context, spec client.SampleSpec) (any, error) {
	if spec.Keys < 1 || spec.Keys > wire.MaxSamples || spec.ValueBytes < 0 || spec.ValueBytes > store.MaxValue {
		return nil, mesh.Usage("measure replicas: %d keys of %d bytes, want 1 to %d of up to %d", spec.Keys, spec.ValueBytes, wire.MaxSamples, store.MaxValue)
	}
	n := d.server
	at := n.mesh.Self.Peer
	if spec.Peer != "" {
		var err error
		if at, err = p2p.ParsePeerID(spec.Peer); err != nil {
			return nil, mesh.Usage("measure replicas: %w", err)
		}
		if _, ok := n.mesh.View().Peer(at); !ok && at != n.mesh.Self.Peer {
			return nil, &client.Error{Code: client.CodeNotFound, Message: fmt.Sprintf("measure replicas: peer %s is not in the ring", spec.Peer), Fix: "peer ring (for the peers of the ring)"}
		}
	}
	samples, err := n.kv.Sample(ctx, at, wire.SampleRequest{Keys: spec.Keys, ValueBytes: spec.ValueBytes})
	if err != nil {
		return nil, err
	}
	all := make([]client.Sample, len(samples))
	for i, s := range samples {
		all[i] = make(client.Sample, len(s))
		for j, a := range s {
			all[i][j] = client.SampleAnswer{
				Peer: n.mesh.FormatID(a.Peer), PingUs: float64(a.Ping.Microseconds()), WriteUs: float64(a.Write.Microseconds()), ReadUs: float64(a.Read.Microseconds()),
			}
		}
	}
	return all, nil
}

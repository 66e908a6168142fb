package ring

import (
	"context"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// Share says how large a part of the ring a new peer takes, by Config.Positions and Config.Weight.
type Share struct {
	Positions int    // that a peer of weight 100 takes
	Weight    uint32 // in percent of an ordinary peer's share
	Asked     bool   // the user chose the weight
}

// positions returns the indexes of this peer's positions, and its weight.
//
// A peer chooses its positions once, at its first start, so that they even out the ring which a
// contact shows. They are saved before they are used. Later settings do not change them, since the
// keys would have to move.
func (n *Membership) positions(ctx context.Context, contacts []bootstrap.Contact) (indexes []uint32, weight uint32, err error) {
	indexes, weight, err = replica.LoadPositions(n.replica.Disk)
	if err != nil {
		return nil, 0, mesh.DiskError(err)
	}
	if len(indexes) > 0 {
		if n.Share.Asked && n.Share.Weight != weight {
			n.mesh.Log.Warn("weight not changed: a peer keeps the positions of its first start", "weight", weight, "asked", n.Share.Weight)
		}
		return indexes, weight, nil
	}
	weight = n.Share.Weight
	view := chord.NewView(n.mesh.Self.Peer, n.askPeers(ctx, contacts))
	indexes = chord.NewIndexes(view, n.mesh.Self.Peer, chord.WeightedPositions(n.Share.Positions, weight))
	return indexes, weight, mesh.DiskError(replica.SavePositions(ctx, n.replica.Disk, indexes, weight))
}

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
func (m *Membership) positions(ctx context.Context, contacts []bootstrap.Contact) (indexes []uint32, weight uint32, err error) {
	indexes, weight, err = replica.LoadPositions(m.replica.Disk)
	if err != nil {
		return nil, 0, mesh.DiskError(err)
	}
	if len(indexes) > 0 {
		if m.Share.Asked && m.Share.Weight != weight {
			m.mesh.Log.Warn("weight not changed: a peer keeps the positions of its first start", "weight", weight, "asked", m.Share.Weight)
		}
		return indexes, weight, nil
	}
	weight = m.Share.Weight
	view := chord.NewView(m.mesh.Self.Peer, m.askPeers(ctx, contacts))
	indexes = chord.NewIndexes(view, m.mesh.Self.Peer, chord.WeightedPositions(m.Share.Positions, weight))
	return indexes, weight, mesh.DiskError(replica.SavePositions(ctx, m.replica.Disk, indexes, weight))
}

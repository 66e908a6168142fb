package ring

import (
	"context"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// Share says how large a part of the ring a peer takes, by Config.Positions and Config.Weight.
type Share struct {
	Positions int    // that a peer of weight 100 takes
	Weight    uint32 // in percent of an ordinary peer's share
	Asked     bool   // the user chose the weight
}

// positions returns the indexes of this peer's positions, and its weight.
//
// A peer chooses its positions at its first start, so that they even out the ring which a contact
// shows. They are saved before they are used. At a later start they change only if the settings
// ask for another weight than at the start before. So the later of a setting and SetWeight wins.
func (m *Membership) positions(ctx context.Context, contacts []bootstrap.Contact) (indexes []uint32, weight uint32, err error) {
	disk := m.replica.Disk
	if indexes, weight, err = replica.LoadPositions(disk); err != nil {
		return nil, 0, mesh.DiskError(err)
	}
	before, known, err := replica.LoadAskedWeight(disk)
	if err != nil {
		return nil, 0, mesh.DiskError(err)
	}
	asked := uint32(0)
	if m.Share.Asked {
		asked = m.Share.Weight
	}
	switch {
	case len(indexes) == 0, asked != 0 && asked != before && (known || asked != weight):
		if len(indexes) > 0 && asked != weight {
			m.mesh.Log.Info("the weight of this peer has changed", "weight", asked, "was", weight)
		}
		weight = m.Share.Weight
		if len(indexes) == 0 {
			indexes = m.fromContact(ctx, contacts, weight)
		}
		if len(indexes) != chord.WeightedPositions(m.Share.Positions, weight) {
			indexes = m.choose(m.askPeers(ctx, contacts), indexes, weight)
		}
		err = replica.SavePositions(ctx, disk, indexes, weight)
	case asked != 0 && asked != weight:
		m.mesh.Log.Warn("the weight in the settings does not count, since peer weight has set another one later", "weight", weight, "settings", asked,
			"fix", "change or remove --weight, or run peer weight again")
	}
	if err == nil && asked != before {
		err = replica.SaveAskedWeight(ctx, disk, asked)
	}
	return indexes, weight, mesh.DiskError(err)
}

// choose returns the indexes of the positions for a weight, in a ring of some peers. It keeps those of have, as far as it needs them.
func (m *Membership) choose(peers []chord.Peer, have []uint32, weight uint32) []uint32 {
	self := m.mesh.Self.Peer
	view := rivals(self, m.zone(), peers, m.mesh.Ring.Replicas)
	return chord.ResizeIndexes(view, self, have, chord.WeightedPositions(m.Share.Positions, weight))
}

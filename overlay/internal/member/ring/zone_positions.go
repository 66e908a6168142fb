package ring

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// While a ring has no more zones than replicas, each zone keeps a whole copy, and only the positions within a zone decide the shares
// of its peers. Peers that start at once do not see each other yet, and would all split the same arcs. So a new peer with a zone
// has its contact choose for it, which remembers what it has given to others.
const (
	// joinerFor is how long a contact remembers the positions that it gave to a peer.
	joinerFor = time.Minute
	// maxJoiners bounds the peers whose positions it remembers.
	maxJoiners = 1024
)

// joiners has the positions of peers that are about to join.
type joiners struct {
	mu   sync.Mutex
	byID map[chord.PeerID]joiner
}

// joiner is a peer with its zone and positions, and when it got them.
type joiner struct {
	chord.Peer
	at time.Time
}

// place chooses the positions of a new peer, beside the peers of a ring and those that are about to join it.
func (j *joiners) place(id chord.PeerID, want wire.PositionsRequest, peers []chord.Peer, replicas int) []uint32 {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.byID == nil {
		j.byID = make(map[chord.PeerID]joiner)
	}
	maps.DeleteFunc(j.byID, func(_ chord.PeerID, p joiner) bool { return time.Since(p.at) > joinerFor })
	for _, p := range j.byID {
		peers = append(peers, p.Peer) // of a peer that has joined meanwhile, NewView takes the first record
	}
	indexes := chord.NewIndexes(rivals(id, want.Zone, peers, replicas), id, want.Count)
	if len(j.byID) < maxJoiners {
		j.byID[id] = joiner{chord.Peer{ID: id, Zone: want.Zone, Indexes: indexes}, time.Now()}
	}
	return indexes
}

// rivals returns the view of the peers with which a peer competes for seats. These are the peers of its zone, unless it is the
// first one there, or the ring has more zones than replicas.
func rivals(id chord.PeerID, zone string, peers []chord.Peer, replicas int) *chord.View {
	zones := map[string]bool{zone: true}
	for _, p := range peers {
		zones[p.Zone] = true
	}
	delete(zones, "")
	own := slices.DeleteFunc(slices.Clone(peers), func(p chord.Peer) bool { return p.Zone != zone || p.ID == id })
	if zone != "" && len(own) > 0 && len(zones) <= replicas {
		peers = own
	}
	return chord.NewView(id, peers)
}

// ServePositions answers a new peer with the positions that it should take.
func (m *Membership) ServePositions(_ context.Context, req *rpc.Request) ([]byte, error) {
	want, err := wire.ParsePositionsRequest(req.Payload)
	if err != nil {
		return nil, err
	}
	return wire.AppendIndexes(nil, m.joiners.place(req.From, want, m.mesh.View().Peers(), m.mesh.Ring.Replicas)), nil
}

// fromContact has the first contact choose the positions of this peer, which is new. It returns none if the peer has no zone, or
// the contact gives no answer, as one of an older release does.
func (m *Membership) fromContact(ctx context.Context, contacts []bootstrap.Contact, weight uint32) []uint32 {
	want := wire.PositionsRequest{Count: chord.WeightedPositions(m.Share.Positions, weight), Zone: m.zone()}
	ids := m.mesh.IntroduceContacts(contacts)
	if want.Zone == "" || len(ids) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, mesh.ConfigTimeout)
	defer cancel()
	indexes, err := mesh.Call(ctx, m.mesh, ids[0], rpc.Header{Method: wire.MethodPositions}, wire.AppendPositionsRequest(nil, want), wire.ParseIndexes)
	if err != nil || len(indexes) != want.Count {
		m.mesh.Log.Debug("ask for positions", "peer", m.mesh.FormatID(ids[0]), "err", err)
		return nil
	}
	return indexes
}

// zone returns the zone of this peer, if zones count in its ring.
func (m *Membership) zone() string {
	if m.mesh.Ring.Open {
		return ""
	}
	return m.mesh.Zone
}

package rollback

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

const (
	// marks is the namespace of the records "_disk/ID".
	marks = "_disk"
	// leastNews is by how many commits the disk has to be ahead of the last record for a new one. Each record is a
	// commit at several peers. If one commit were enough, peers without anything to do would keep each other busy.
	leastNews = 32
	// keepFor is how long a record stays after its peer was last heard of. Peers that only visited leave nothing for ever.
	keepFor = 365 * 24 * time.Hour
	// askTime bounds how long a start waits for the record, and maxAsked the peers that are asked for it.
	askTime  = 2 * time.Second
	maxAsked = 8
)

// ErrOutdated says that the disk lacks what this peer has acknowledged.
var ErrOutdated = errors.New("the data of this peer are older than what it has confirmed to others")

// Guard compares this peer's disk with what the ring knows about it.
type Guard struct {
	mesh    *mesh.Peer
	replica *replica.Local
	kv      Records
	host    func() host   // the peer has none yet when the guard is made
	every   time.Duration // between two records
}

// Records reads and writes the marks of disks by quorum.
type Records interface {
	Write(ctx context.Context, placedBy string, rec store.Record, level store.Level) (client.Receipt, error)
	LookUp(ctx context.Context, ns, name string, level store.Level) (client.Record, error)
}

// host is what the guard needs of the peer's p2p.Host.
type host interface {
	Connected(id chord.PeerID) bool
	Call(ctx context.Context, id chord.PeerID, h rpc.Header, payload []byte) ([]byte, error)
	Sign(domain string, data []byte) ([]byte, error)
}

// New returns the guard of a peer.
func New(mesh *mesh.Peer, replica *replica.Local, kv Records, every time.Duration) *Guard {
	return &Guard{mesh: mesh, replica: replica, kv: kv, host: func() host { return mesh.Host }, every: every}
}

// Start tells the ring now and then how far the disk has come, until the peer stops.
func (g *Guard) Start() {
	if g.replica.InFolder() {
		g.mesh.Loop(g.tell)
	}
}

func (g *Guard) tell(ctx context.Context) {
	told, at := uint64(0), time.Now()
	for mesh.Sleep(ctx, g.every) {
		now := g.replica.Disk.Commits()
		if now < told+leastNews && time.Since(at) < keepFor/2 {
			continue
		}
		value, err := mark{g.mesh.Self.Incarnation, now}.encode(g.host().Sign)
		if err == nil {
			key := p2p.FormatPeerID(g.mesh.Self.Peer)
			rec := store.Record{Namespace: marks, Key: key, Position: store.Route(marks, key), Value: value, Expires: time.Now().Add(keepFor).UnixMilli()}
			_, err = g.kv.Write(ctx, "", rec, store.LevelQuorum)
		}
		if err != nil {
			g.mesh.Log.Debug("tell how far the disk has come", "err", err)
			continue
		}
		told, at = now, time.Now()
	}
}

// Check returns ErrOutdated if one of the given peers knows that this peer's disk had come further. Without an answer it
// returns nil: a ring has to start although most of its peers are down.
func (g *Guard) Check(ctx context.Context, ids []chord.PeerID) error {
	ids = slices.DeleteFunc(slices.Clone(ids), func(id chord.PeerID) bool { return !g.host().Connected(id) })
	if !g.replica.InFolder() || !g.mesh.Returning || len(ids) == 0 {
		return nil
	}
	ids = ids[:min(len(ids), maxAsked)]
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	type answer struct {
		value []byte
		err   error
	}
	answers := make(chan answer, len(ids))
	for _, id := range ids {
		g.mesh.Group.Start(func() {
			value, err := g.host().Call(ctx, id, rpc.Header{Method: wire.MethodMark}, nil)
			answers <- answer{value, err}
		})
	}
	for range ids {
		select {
		case a := <-answers:
			if a.err != nil {
				g.mesh.Log.Debug("read the position of the last sync", "err", a.err)
				continue
			}
			m, err := decode(g.mesh.Self.Peer, a.value)
			if err != nil && len(a.value) > 0 {
				g.mesh.Log.Warn("read the position of the last sync", "err", err)
				continue
			}
			if m.incarnation == g.mesh.Self.Incarnation && m.commits > g.replica.Disk.Commits() {
				g.mesh.Log.Warn("the data in this home are older than what this peer has confirmed: setting them aside, and copying the keys from other peers",
					"folder", g.mesh.Home.Path(bootstrap.DataDir)+replica.OutdatedSuffix)
				return ErrOutdated
			}
			return nil
		case <-ctx.Done():
			return nil
		}
	}
	return nil
}

// Register adds the calls of other peers that this part serves.
func (g *Guard) Register(add rpc.Add) {
	add(wire.MethodMark, rpc.Spec{Name: "store.mark"}, g.ServeMark)
}

// ServeMark answers a peer with its record, or with nothing if it has none.
func (g *Guard) ServeMark(ctx context.Context, req *rpc.Request) ([]byte, error) {
	req.Park()
	rec, err := g.kv.LookUp(ctx, marks, p2p.FormatPeerID(req.From), store.LevelQuorum)
	if errors.Is(err, client.ErrNotFound) {
		return nil, nil
	}
	return rec.Value, err
}

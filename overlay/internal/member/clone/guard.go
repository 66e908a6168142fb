package clone

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

const (
	// watchEvery is the mean time between two questions of a running peer.
	watchEvery = 30 * time.Second
	// maxAsked bounds the peers that are asked at a time.
	maxAsked = 8
	// askGrace is how long the others still have to answer, once one peer has said that it knows no clone.
	askGrace = 200 * time.Millisecond
)

// Guard stops this peer if another process with its identity served the ring before it. Its methods
// may be called from any goroutine.
type Guard struct {
	mesh    *mesh.Peer
	replica *replica.Local
	ring    Ring
	kv      Hints
	others  others

	sightings sightings
	yielding  atomic.Bool                  // this peer refuses writes, since it is about to stop for its clone
	cause     atomic.Pointer[client.Error] // why this peer stopped by itself
}

// Ring tells where in the ring this peer stands.
type Ring interface {
	Self() chord.Peer
}

// Hints has another peer keep a record for the voters of a shard.
type Hints interface {
	SendHint(ctx context.Context, peer chord.PeerID, shard store.ShardID, record []byte) (had bool, err error)
}

// others are the calls that the guard makes to other peers.
type others interface {
	FindClone(ctx context.Context, via chord.PeerID) (*p2p.Clone, error)
	AskWrite(ctx context.Context, to store.Voter, id store.ShardID, by replica.CallOptions, record []byte, repair bool) (store.WriteReply, error)
}

// network makes these calls by the peer's host, which is not there yet when the guard is made.
type network struct {
	mesh *mesh.Peer
	*replica.Local
}

func (n network) FindClone(ctx context.Context, via chord.PeerID) (*p2p.Clone, error) {
	return n.mesh.Host.FindClone(ctx, via)
}

// New returns the guard of a peer.
func New(mesh *mesh.Peer, replica *replica.Local, ring Ring, kv Hints) *Guard {
	return &Guard{mesh: mesh, replica: replica, ring: ring, kv: kv, others: network{mesh, replica}}
}

// Start looks for a clone in the background, until the peer stops.
func (g *Guard) Start() { g.mesh.Loop(g.watch) }

// watch asks this peer's neighbours again and again for a clone, and stops the peer if there is one
// that served the ring before it.
func (g *Guard) watch(ctx context.Context) {
	for {
		if clone := g.Find(ctx, g.witnesses()); clone != nil {
			g.Yield(ctx, clone)
			return
		}
		if !mesh.Sleep(ctx, watchEvery/2+rand.N(watchEvery)) {
			return
		}
	}
}

// witnesses returns two peers that come next on the ring. A clone would be connected to them, too.
func (g *Guard) witnesses() []chord.PeerID {
	const count = 2
	var ids []chord.PeerID
	self := g.ring.Self()
	at := chord.Position(self.ID, self.Indexes[rand.N(len(self.Indexes))])
	for _, p := range g.mesh.View().Successors(at, 2*count) {
		if p.ID != g.mesh.Self.Peer {
			ids = append(ids, p.ID)
		}
	}
	rand.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
	return ids[:min(len(ids), count)]
}

// Find asks peers whether another process with this peer's identity served the ring before this one.
// It returns that process, or nil. It waits for the first peer that can tell, and for askGrace longer.
func (g *Guard) Find(ctx context.Context, ids []chord.PeerID) *p2p.Clone {
	ids = ids[:min(len(ids), maxAsked)]
	type answer struct {
		clone *p2p.Clone
		err   error
	}
	answers := make(chan answer, len(ids))
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for _, id := range ids {
		g.mesh.Group.Start(func() {
			clone, err := g.others.FindClone(ctx, id)
			answers <- answer{clone, err}
		})
	}
	var grace <-chan time.Time
	for range ids {
		select {
		case a := <-answers:
			// Of two processes with one identity, the later one stops.
			if a.clone != nil && a.clone.First {
				return a.clone
			}
			if a.err == nil && grace == nil {
				grace = time.After(askGrace)
			}
		case <-grace:
			return nil
		case <-ctx.Done():
			return nil
		}
	}
	return nil
}

// Refusal returns the error with which this peer gives way to its clone.
func (g *Guard) Refusal(t *p2p.Clone) *client.Error {
	return &client.Error{
		Code: client.CodeTwin,
		Message: fmt.Sprintf("another process runs with the identity of this peer, %s, since %s: a peer answers from %s. One of the two homes is a copy of the other, and one identity cannot run twice",
			g.mesh.ID(), t.Started.Local().Format(time.DateTime), t.Addr),
		Fix: "to have one more peer, give it a home of its own: peer run --home NEW --join TOKEN; to move this peer to this machine, stop the other process first, then start this one",
	}
}

// Err does the work of Node.Err, where it is documented.
func (g *Guard) Err() error {
	if e := g.cause.Load(); e != nil {
		return e
	}
	return nil
}

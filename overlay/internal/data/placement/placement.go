package placement

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/data/kv"
	"github.com/chorus-net/chorus/overlay/internal/data/ordered"
	"github.com/chorus-net/chorus/overlay/internal/data/repair"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// Placement moves this peer's shards to where the ring wants them, collects dead records, and keeps
// the list of forgotten peers. Its methods may be called from any goroutine.
type Placement struct {
	mesh    *mesh.Peer
	replica *replica.Local
	repair  *repair.Repairer
	kv      *kv.Store
	logs    *ordered.Logs

	Forgotten  *Forgotten
	gcBlockers *gcBlockers
	backoffs   *backoffs
	fits       *fits
	gifts      gifts
	waits      waits

	handbackPauses *backoffs // of shards whose members did not take this peer's records

	// Survey asks all peers which shards they hold, and how many keys of each.
	Survey func(context.Context) map[store.ShardID]wire.ShardReport
	// Away returns the peers that are missing from the ring, whether or not they still have seats.
	Away func() []mesh.SeenPeer
	// AnnounceShort tells the ring whether this peer is short of room.
	AnnounceShort func(ctx context.Context, short bool) error

	sweepWanted chan struct{} // holds a token while a sweep over all shards is wanted
	checkWanted chan struct{} // holds a token while changed is not empty
	moves       chan struct{} // holds a token for each shard that is being moved
	retries     chan struct{} // the same for shards whose last move got nowhere

	mu        sync.Mutex
	changed   map[store.ShardID]bool           // shards whose configurations changed since the last look at them
	moving    map[store.ShardID]bool           // shards that a goroutine has claimed
	confirmed map[store.ShardID]*confirmations // peers that hold a shard's latest configuration
	collected map[store.ShardID]uint64         // the horizon up to which a shard's dead records were last dropped

	pendingSince  map[store.ShardID]time.Time // when this peer first saw a proposal that is still undecided
	unseatedSince map[store.ShardID]time.Time // when it first saw that it keeps records of a shard without a seat
	absent        map[chord.PeerID]absence    // members of shards that are missing from the ring's view
	unreachable   map[store.Voter]time.Time   // until when a peer that did not answer gets no seat

	handbacks map[store.ShardID]handback // of shards that went on by force

	askingRoom  atomic.Bool // a goroutine asks newcomers whether they have room
	handingBack atomic.Bool // a goroutine hands back records
}

// New returns the part. It starts nothing.
func New(peer *mesh.Peer, local *replica.Local, repair *repair.Repairer, kv *kv.Store, logs *ordered.Logs) *Placement {
	pl := &Placement{
		mesh: peer, replica: local, repair: repair, kv: kv, logs: logs,
		Away:          func() []mesh.SeenPeer { return nil },
		AnnounceShort: func(context.Context, bool) error { return nil },
		gcBlockers:    newGCBlockers(), backoffs: newBackoffs(), handbackPauses: newBackoffs(), fits: newFits(),
		sweepWanted: make(chan struct{}, 1), checkWanted: make(chan struct{}, 1),
		moves: make(chan struct{}, maxMoves), retries: make(chan struct{}, maxRetries),
		changed:       make(map[store.ShardID]bool),
		moving:        make(map[store.ShardID]bool),
		confirmed:     make(map[store.ShardID]*confirmations),
		collected:     make(map[store.ShardID]uint64),
		pendingSince:  make(map[store.ShardID]time.Time),
		unseatedSince: make(map[store.ShardID]time.Time),
		absent:        make(map[chord.PeerID]absence),
		unreachable:   make(map[store.Voter]time.Time),
		waits:         waits{of: make(map[store.ShardID]moveWait)},
		handbacks:     make(map[store.ShardID]handback),
	}
	// A newcomer without room loses its copies at once. Its shards can do without them, and as long as it
	// has them, every write waits for a peer that refuses it.
	local.Full.Noted = func(v store.Voter) {
		peer.Log.Info("a new peer has no room for copies: sending it none for a while", "peer", peer.FormatID(v.Peer), "for", replica.FullFor)
		pl.Kick()
	}
	repair.NewEpoch = pl.newEpoch
	repair.IsGivenUp = func(v store.Voter) bool { return pl.Forgotten.has(v) || pl.emptied(v) }
	return pl
}

// Open loads the list of forgotten peers, and whether this peer was short of room. The disk must be open.
func (pl *Placement) Open() error {
	if err := pl.loadShort(); err != nil {
		return mesh.DiskError(err)
	}
	list, _, err := pl.replica.Disk.GetMeta(metaForgotten)
	if err != nil {
		return mesh.DiskError(err)
	}
	pl.Forgotten, err = loadForgotten(list, func(ctx context.Context, b []byte) error { return pl.replica.Disk.PutMeta(ctx, metaForgotten, b) })
	return err
}

// Start moves shards, collects garbage and watches this peer's room in the background, until the peer stops.
func (pl *Placement) Start() { pl.mesh.Loop(pl.run, pl.Collect, pl.watchRoom) }

// Kick asks for a sweep over all shards soon, since the ring changed.
func (pl *Placement) Kick() { mesh.Signal(pl.sweepWanted) }

// Touch asks for a look at one shard soon, since its configuration changed.
func (pl *Placement) Touch(id store.ShardID) {
	pl.mu.Lock()
	pl.changed[id] = true
	pl.mu.Unlock()
	mesh.Signal(pl.checkWanted)
}

// AtRest reports whether this peer has nothing left to do for a shard.
func (pl *Placement) AtRest(id store.ShardID) bool {
	return pl.plan(id, pl.situation(pl.mesh.View(), id, pl.replica.Shards.Snapshot(id))).Action == store.Rest
}

package repair

import (
	"context"
	"sync"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// Bounds of the work.
const (
	// Pulling is how many shards a peer pulls at a time. Comparisons use up to half of that, so that a new voter
	// always finds room to catch up.
	Pulling = 16
	// repairing is how many of these comparisons may use.
	repairing = Pulling / 2
	// PullTimeout bounds the pull of one shard.
	PullTimeout = 5 * time.Minute
	// compareTimeout bounds the time that a round spends on one peer: the others have their turn, however slowly it
	// answers.
	compareTimeout = time.Minute
)

const (
	// SettleFor is how long replicas may differ because a write reaches them at different times.
	SettleFor = 200 * time.Millisecond
	// slowSettle is that time for large records on a slow line.
	slowSettle = 20 * time.Second
	// recheckMin is after what time a replica that lacks something is looked at again. The time doubles
	// with each look, up to recheckMax.
	recheckMin = time.Second
	recheckMax = 8 * time.Second
)

// Repairer keeps this peer's replicas up to date with those of other voters. It implements
// replica.Syncer.
//
// A peer that is to become a voter catches up by it, and counts only when it has. All others compare
// their replicas now and then, since they may have missed writes. Its methods may be called from any
// goroutine.
type Repairer struct {
	// BeforeRound is called before each round of comparisons, with the peers that share shards with this one.
	BeforeRound func(context.Context, []chord.PeerID)
	// HasLog reports whether this peer has the log of a shard, if the shard has one, up to a configuration that was
	// decided. Only then it has caught up.
	HasLog func(store.ShardID, store.Config) bool

	// NewEpoch has the voters of a shard decide on a configuration after c, if they can.
	NewEpoch func(ctx context.Context, id store.ShardID, c store.Config)
	// IsGivenUp reports whether a voter will not come back with its records.
	IsGivenUp func(store.Voter) bool
	// UsesOf returns the large values to which chunks of a bank belong, by the chunks' full keys. It leaves out those that it cannot find.
	UsesOf func(ctx context.Context, bank int, chunks []string) map[string]ChunkUse

	SafeTimes SafeTimes // up to when this peer holds all that others held
	Lags      *Lags     // what other voters lack

	Slots chan struct{} // holds a value for each pull that is under way

	mesh    *mesh.Peer
	replica *replica.Local
	wake    chan struct{} // holds a token while a round is wanted at once

	restoreWanted chan struct{} // holds a token while a damaged shard is due
	restoring     chan struct{} // holds a token while somebody restores shards

	mu       sync.Mutex
	progress map[store.ShardID]*Progress // of catching up as a new voter
	cut      map[transfer]string         // of transfers that were cut off: the last full key that they covered
	damaged  map[store.ShardID]*damage   // shards with doubts
	missed   map[transfer]bool           // this replica lacked writes that the other voter had when it was damaged
	warned   bool                        // the log tells of damage, and not yet of its end
	warnedAt time.Time                   // when it last told of damage
}

var _ replica.Syncer = (*Repairer)(nil)

// New returns a repairer for the shards of a peer. It starts nothing.
func New(mesh *mesh.Peer, replica *replica.Local) *Repairer {
	return &Repairer{
		mesh: mesh, replica: replica, HasLog: func(store.ShardID, store.Config) bool { return true },
		Slots: make(chan struct{}, Pulling), wake: make(chan struct{}, 1),
		restoreWanted: make(chan struct{}, 1), restoring: make(chan struct{}, 1),
		NewEpoch:  func(context.Context, store.ShardID, store.Config) {},
		IsGivenUp: func(store.Voter) bool { return false },
		UsesOf:    func(context.Context, int, []string) map[string]ChunkUse { return nil },
		Lags:      newLags(),
		progress:  make(map[store.ShardID]*Progress),
		cut:       make(map[transfer]string),
		damaged:   make(map[store.ShardID]*damage),
		missed:    make(map[transfer]bool),
	}
}

// Register adds the calls of other peers that this part serves.
func (p *Repairer) Register(add rpc.Add) {
	add(wire.MethodLearn, rpc.Spec{Name: "store.learn", MaxBytes: 1 << 20}, replica.Parked(replica.OnShards(p.replica, p.Learn)))
	doubts := func(_ *replica.Server, ctx context.Context, id store.ShardID, _ uint64, req wire.DoubtsRequest) (wire.DoubtsReply, error) {
		return p.serveDoubts(ctx, id, req)
	}
	add(wire.MethodDoubts, rpc.Spec{Name: "store.doubts", MaxBytes: 1 << 20}, replica.OnDisk(p.replica, wire.ParseDoubtsRequest, doubts, wire.AppendDoubtsReply))
}

// Start begins to compare this peer's replicas with others, and to restore damaged ones, in the background.
func (p *Repairer) Start() { p.mesh.Loop(p.run, p.keepRestoring) }

// Kick asks for a round of comparisons now, and not only after Config.RepairEvery.
func (p *Repairer) Kick() { mesh.Signal(p.wake) }

// run compares this peer's shards with their other replicas every Config.RepairEvery, until the
// context ends.
//
// If a round found something that this peer lacked, another one follows soon: the replicas with
// which it was compared before may lack the same.
func (p *Repairer) run(ctx context.Context) {
	for again := false; ; {
		pulled := p.replica.Repairs.Records.Load()
		p.compareAll(ctx)
		pause := p.replica.Policy.RepairEvery
		if again = !again && p.replica.Repairs.Records.Load() > pulled; again {
			pause = min(pause, recheckMin)
		}
		if !p.rest(ctx, pause) {
			return
		}
	}
}

// rest waits until the next round is due or wanted. Meanwhile it looks again at voters that lack
// something, so that they are known to be whole soon after they are. It reports false when the
// context has ended.
func (p *Repairer) rest(ctx context.Context, pause time.Duration) bool {
	over := time.After(pause)
	for soon := recheckMin; ; soon = min(2*soon, recheckMax) {
		select {
		case <-ctx.Done():
			return false
		case <-p.wake:
			return mesh.Sleep(ctx, SettleFor)
		case <-over:
			return true
		case <-time.After(soon):
			p.recheck(ctx)
		}
	}
}

package ordered

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/kv"
	"github.com/chorus-net/chorus/overlay/internal/data/repair"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// Logs runs the logs of the shards of which this peer is a member, and finds the leader of any shard. It implements
// service.Service, and any goroutine may call it.
type Logs struct {
	mesh    *mesh.Peer
	replica *replica.Local
	repair  *repair.Repairer
	kv      *kv.Store

	// Marked is told that the log of a shard has an entry of the shard's joint configuration, so that the
	// shard may settle.
	Marked func(store.ShardID)

	// Synced, if set, is called after each write of a log, before the write counts. Tests block in it to act as a slow disk.
	Synced atomic.Pointer[func()]

	Keep Keep // of past revisions, for client.HistoryAuto; it does not change once the peer runs
	// CompareEvery is how often the replicas of a busy log are compared. It does not change once the peer runs.
	CompareEvery time.Duration
	// settings returns the settings of a namespace. Tests without a ring answer in its place.
	settings func(context.Context, string) (client.Namespace, error)

	tails  tails  // of the namespaces that are watched here
	routes routes // to members that do not answer directly
	holds  holds  // of backups

	budget *budget // of memory

	rooms   rooms                   // of this peer and of other voters
	refused atomic.Pointer[refusal] // the last one; nil: none

	spooling chan struct{} // a semaphore that bounds spools
	hashing  chan struct{} // a semaphore for HashKeys, of which one runs at a time

	mu     sync.Mutex // guards all that follows
	groups map[store.ShardID]*group

	// For calls of this peer to any shard.
	sessions  map[store.ShardID][]*session
	leaders   map[store.ShardID]store.Voter // the leader that answered last, or a later one that did not
	silent    map[store.ShardID]store.Voter // the suspect of the last request, until a leader has answered
	latencies map[latencyKey]time.Duration  // recent latencies of leaders, less the round trips
	refreshes map[store.ShardID]bool        // whether refreshConfig is under way

	// For the shards of which this peer is a member, or becomes one.
	learning map[store.ShardID]bool      // whether catchUp is exchanging the configuration with another member
	spools   map[uint64]*spool           // snapshots that others are copying, by random number
	waits    map[store.ShardID]waiting   // since when each move has waited for snapshots
	prepared map[store.ShardID]*prepared // snapshots that this peer copies before it is a member
}

// New returns the part. Start begins its work.
func New(mesh *mesh.Peer, local *replica.Local, repair *repair.Repairer, kv *kv.Store) *Logs {
	lg := &Logs{
		mesh: mesh, replica: local, repair: repair, kv: kv, Marked: func(store.ShardID) {}, Keep: defaultKeep, budget: newBudget(),
		CompareEvery: time.Hour, hashing: make(chan struct{}, 1),
		groups: make(map[store.ShardID]*group), sessions: make(map[store.ShardID][]*session),
		leaders: make(map[store.ShardID]store.Voter), silent: make(map[store.ShardID]store.Voter), latencies: make(map[latencyKey]time.Duration), refreshes: make(map[store.ShardID]bool), learning: make(map[store.ShardID]bool), spools: make(map[uint64]*spool), spooling: make(chan struct{}, maxSpools), waits: make(map[store.ShardID]waiting), prepared: make(map[store.ShardID]*prepared),
	}
	lg.settings = func(ctx context.Context, ns string) (client.Namespace, error) { return kv.Settings.Get(ctx, ns) }
	local.ConfigSaved = lg.configSaved
	return lg
}

// group returns the group of a shard, and starts it if this peer is a member. It returns nil if there is none.
func (lg *Logs) group(id store.ShardID) *group {
	lg.mu.Lock()
	defer lg.mu.Unlock()
	g := lg.groups[id]
	if g != nil || !id.HasLog(lg.mesh.Ring.Shards) || !lg.replica.Shards.SavedConfig(id).IsMember(lg.mesh.Self) {
		return g
	}
	g = newGroup(lg, id)
	g.copying = lg.prepared[id]
	if !lg.mesh.Group.Start(func() { g.run(lg.mesh.Ctx) }) {
		return nil
	}
	lg.groups[id] = g
	return g
}

// configSaved is called with each configuration of a shard, in order, once it is on disk.
func (lg *Logs) configSaved(id store.ShardID, c store.Config) {
	if !id.HasLog(lg.mesh.Ring.Shards) {
		return
	}
	lg.mu.Lock()
	g := lg.groups[id]
	lg.mu.Unlock()
	if g == nil && !c.Stable() && c.IsMember(lg.mesh.Self) {
		// This call must not wait, so the group starts in the background.
		lg.mesh.Group.Start(func() { lg.group(id) })
		return
	}
	if g != nil {
		g.do(func() { g.learn(c) })
	} else if c.Stable() && !c.IsMember(lg.mesh.Self) && lg.replica.Disk.Bytes(id) > 0 {
		lg.mesh.Group.Start(func() { lg.dropUnused(id) }) // an idle log has moved away without this peer
	}
}

// IsMarked reports whether the log allows a joint configuration to complete: its marker is applied here. A majority of the new
// voters then has all entries committed before it. See package raftlog.
func (lg *Logs) IsMarked(id store.ShardID, c store.Config) bool {
	if !id.HasLog(lg.mesh.Ring.Shards) {
		return true
	}
	g := lg.group(id)
	return g != nil && g.epoch.Load() >= c.Epoch
}

// Start reopens the logs that have leases, unapplied entries or damage. Leases expire only under a leader, and no caller may
// ever ask for one. Other logs start on demand. Start also drops the data of shards that have moved away, and
// begins to compare replicas regularly.
func (lg *Logs) Start() { lg.mesh.Loop(lg.resume, lg.watchDoubts, lg.compareRegularly) }

func (lg *Logs) resume(ctx context.Context) {
	var unused []store.ShardID
	_, missing := lg.replica.Disk.Missing()
	for id := range lg.replica.Shards.All() {
		if ctx.Err() != nil {
			return
		}
		c := lg.replica.Shards.SavedConfig(id)
		if !id.HasLog(lg.mesh.Ring.Shards) || c.Epoch == 0 {
			continue
		}
		if !c.IsMember(lg.mesh.Self) {
			if c.Stable() {
				unused = append(unused, id) // the peer may have stopped before it dropped a copy, or a log that has moved away
			}
			continue
		}
		s := storage{disk: lg.replica.Disk, shard: id}
		work, err := s.hasWork()
		if err == nil {
			err = lg.chargeIdle(&s)
		}
		if err != nil && !isDamage(err) {
			lg.mesh.Log.Warn("look for leases", "shard", id, "err", err)
		}
		if work || isDamage(err) || slices.Contains(missing, id) {
			lg.group(id)
		}
	}
	for _, id := range unused {
		if ctx.Err() == nil {
			lg.dropUnused(id)
		}
	}
}

// PeerDown is called when a peer drops out of the ring. The logs that it led elect a new leader now if they have leases, which
// would not expire otherwise. The others wait for their next caller.
func (lg *Logs) PeerDown(id chord.PeerID) {
	lg.mu.Lock()
	defer lg.mu.Unlock()
	for _, g := range lg.groups {
		if l := g.leader.Load(); l != nil && l.Peer == id {
			lg.mesh.Group.Start(func() {
				if g.holdsLeases() {
					g.elect(l.Incarnation)
				}
			})
		}
	}
}

// session numbers the commands that this peer sends to a shard, so that a retried command takes effect once. Its fields make up
// the mvcc.RequestID.
type session struct {
	client uint64   // random
	seq    uint64   // of the newest command
	open   []uint64 // numbers of commands that have no answer yet, in order
	known  uint64   // the highest index of an answer, over all sessions with the shard
}

func newSession() *session {
	s := &session{}
	for s.client == 0 {
		s.client = rand.Uint64()
	}
	return s
}

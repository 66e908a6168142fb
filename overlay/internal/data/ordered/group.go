package ordered

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/raftlog"
)

const (
	// tickEvery is the time between two heartbeats while some member lacks entries. After that calmTicks more follow, which
	// tell the members what is committed. Then an idle leader is silent.
	tickEvery = 100 * time.Millisecond
	calmTicks = 3
	// awayEvery takes the place of tickEvery if the members that lack entries are not in the ring.
	awayEvery = time.Second
	// saveAfter is how long changes of the machine wait for a write of the log that takes them along. They are in no danger:
	// after a crash the entries are applied again.
	saveAfter = 50 * time.Millisecond
	// saveBytes bounds the changes that wait, in bytes.
	saveBytes = 256 << 10
	// reopenAfter is the pause before a group begins anew whose disk failed. It doubles up to maxReopenAfter while the group
	// fails again within that time, since each attempt reads the whole log.
	reopenAfter    = time.Second
	maxReopenAfter = 10 * time.Second
	// maxEntry bounds a command, in bytes: an entry has to fit into one write of the disk.
	maxEntry = maxBatch - 31<<10
	// maxInbox bounds the Raft messages that wait for the loop. More are dropped, and sent again.
	maxInbox = 4096
	// maxWaiting bounds the callers that wait for an entry, and by that the entries that are not applied yet.
	maxWaiting = slots / 4
)

// group is this peer's part in the log of one shard. Its loop, the method run, is the only goroutine that touches the log and
// writes to the disk. Other goroutines hand it functions by do, and read the machine under the lock state.
//
// A group begins when this peer becomes a member of the shard, and ends with the peer. When the shard has moved on to others,
// the group stays with an empty log, since this peer may become a member again.
type group struct {
	logs    *Logs
	id      store.ShardID
	storage storage

	mu    sync.Mutex
	inbox []func() // to be called by the loop, in order
	wake  chan struct{}

	// state guards the fields below, but for what has a lock of its own. Only the loop changes the machine.
	state   sync.RWMutex
	machine *mvcc.Machine // nil until the disk was read
	news    chan struct{} // closed, and replaced, when entries have changed keys
	turns   turns         // who waits until a lock's key is deleted; has its own lock
	copies  copies        // revisions that backups read; has its own lock
	health  health        // how this replica is; has its own lock
	callers callers       // by which peers requests come; has its own lock

	// The loop writes these, and any goroutine reads them.
	leader atomic.Pointer[store.Voter] // nil: not known
	leads  atomic.Bool                 // whether this member is the leader
	epoch  atomic.Uint64               // the highest epoch that an applied marker names, see wantsMarker
	saving atomic.Int64                // when the oldest write under way began, in Unix nanoseconds; 0: there is none

	// electing is set by the one goroutine that is in elect. It owns the two fields below.
	electing   atomic.Bool
	campaigned time.Time     // when this member last stood for election
	patience   time.Duration // how long a leader may take to say that it is alive, see aliveTime

	// All fields from here on belong to the loop.

	log     *raftlog.Group // nil while the group fails, or is set aside
	reopen  time.Time      // when to read the disk again after a failure
	failing time.Duration  // the pause before reopen
	damaged bool           // something on disk is, and refill has to see to it
	renewed time.Time      // when copyOther last began
	told    store.Config   // the newest configuration that learn was given

	// While aside is set, this peer is no member, and copying fills the disk with a copy of the shard's state. See prepare.go.
	aside   bool
	copying *prepared

	waiting map[uint64]chan<- answer // the callers of entries that are not applied yet, by the tags of the entries
	tag     uint64                   // of the last entry that was proposed
	// proposed has the entries that proposeAll is about to append to the log. Their callers are in waiting.
	proposed [][]byte
	deferred []proposal // to be proposed with the next command, see deferProposal
	reads    reads
	leases   leases // of a leader
	ages     ages   // of leases, at each member

	// Writing: what waits for the next write, what is on its way, and what the disk has.
	head    *raftlog.Head // has a newer term or commit index than the disk; nil: nothing waits
	unsaved time.Time     // since when the head or the machine waits; zero: neither does
	pending []*pending    // in the order in which they were queued
	saved   uint64        // the index up to which the state on disk has applied entries

	// What a leader does by the clock.
	candidate    bool          // it has stood for election since it led last
	chosen       time.Time     // when the leader before handed over to it; zero: it was elected, or does not lead
	wanted       chord.PeerID  // the peer by which most requests come, see follow; "": there is none
	wantedAt     time.Time     // when wanted was set
	followed     time.Time     // when follow last tried to hand over to it
	ticked       time.Time     // when it last sent heartbeats
	ticks        int           // how many more to send even if no member lags
	marker       uint64        // the epoch of the last marker that it proposed
	resigned     uint64        // the epoch of the last move in which it tried to hand over
	looked       time.Time     // when it last compared its disk with those of others,
	late         *pending      // and the write that others had finished before it then; nil: none
	transferring time.Time     // since when it hands over to another member; zero: it does not
	ensured      time.Time     // when this member last saw to it that there is a leader,
	ensurePause  time.Duration // and the pause until it does so again; 0: it need not

	// Cutting the log, and compacting the namespaces.
	bytes     uint64   // about what the entries in the log take
	large     []uint64 // indexes of entries whose slots are emptied when they leave the log, see note
	history   history
	written   uint64    // bytes of all commands that were applied since the group began
	garbage   bool      // Machine.Collect may find something
	collected time.Time // when it was last called

	// Copying another replica's state, because the log of the leader begins too late for this one.
	fetching *fetching // the copy that is being made; nil: none is
	copied   *copied   // the one that is whole, until the log goes on behind it

	backlog backlog // entries that have left the log, for others that copy this replica's state
}

// answer is what the caller of propose gets: the result of its entry, or the reason why there may be none.
type answer struct {
	result mvcc.Result
	err    error
}

// errMoved fails callers when this member leads no more. Their entries may be lost, or still be committed by the next leader.
// So they ask that one with the same RequestID, which has a command count once.
var errMoved = errors.New("the leader of the log has changed")

func newGroup(lg *Logs, id store.ShardID) *group {
	return &group{
		logs: lg, id: id, storage: storage{disk: lg.replica.Disk, shard: id}, wake: make(chan struct{}, 1), news: make(chan struct{}),
		waiting: make(map[uint64]chan<- answer), leases: newLeases(),
		tag: rand.Uint64(), // entries that an earlier process has tagged may still be applied here
	}
}

// do has the loop call fn, after all that was handed over before. It does not wait. When the peer stops, fn may never be
// called: who waits for it also waits for the peer's context.
func (g *group) do(fn func()) {
	g.mu.Lock()
	g.inbox = append(g.inbox, fn)
	g.mu.Unlock()
	mesh.Signal(g.wake)
}

// run is the loop. Each round calls the functions in the inbox, and then step does what follows from them. So entries and
// messages that arrive together share a write. It ends with the context.
func (g *group) run(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	defer g.backlog.clear()
	for {
		select {
		case <-ctx.Done():
			g.failAll(g.logs.mesh.OrClosed(ctx.Err()))
			return
		case <-g.wake:
		case <-timer.C:
		}
		if g.log == nil && !g.aside && !time.Now().Before(g.reopen) {
			if err := g.open(ctx); err != nil {
				g.fail(err)
			}
		}
		g.mu.Lock()
		list := g.inbox
		g.inbox = nil
		g.mu.Unlock()
		for _, fn := range list {
			fn()
		}
		if g.log != nil {
			if err := g.step(ctx); err != nil && ctx.Err() == nil {
				g.fail(err)
			}
		}
		g.publishHealth()
		timer.Reset(g.pause())
	}
}

// open makes the log and the machine from what is on disk. It is called at the start, after a failure, and when the shard has
// gone on by force.
func (g *group) open(ctx context.Context) error {
	if g.copying != nil {
		select {
		case <-g.copying.done: // it was begun before this peer became a member
			g.copying = nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	g.abandon()
	c := g.config()
	if copies, err := g.refill(ctx, c); err != nil || copies {
		return err
	}
	saved, err := g.storage.load(ctx)
	if err != nil {
		return err
	}
	if !isWhole(saved) {
		return fmt.Errorf("entries of the log are missing: %w", disk.ErrCorrupt)
	}
	// No state comes to the disk before a head, but for a copy of another replica's. So without a head there is at most the begin
	// of a copy that was interrupted, and an empty machine must not find its keys. MustForget tells that the shard has gone on by
	// force without this replica's entries.
	if saved.Head == (raftlog.Head{}) || raftlog.MustForget(g.logs.mesh.Self, c, saved.Head) {
		saved = raftlog.Saved{}
		if err := g.storage.drop(ctx, nil); err != nil {
			return err
		}
	}
	m, err := mvcc.Open(machineStorage{g.storage.disk, g.id, g.storage.gen})
	if err != nil {
		return err
	}
	if raftlog.GoesOnAlone(g.logs.mesh.Self, c, saved.Head) {
		if saved, err = g.force(ctx, c, saved, m.Applied()); err != nil {
			return err
		}
	}
	log, err := raftlog.New(g.logs.mesh.Self, c, saved, m.Applied())
	if err != nil {
		return err
	}
	term, _ := log.TermOf(m.Applied()) // New has checked that the log knows this entry
	if g.ages, err = loadAges(machineStorage{g.storage.disk, g.id, g.storage.gen}, m, term); err != nil {
		return err
	}
	g.state.Lock()
	g.machine = m
	close(g.news)
	g.news = make(chan struct{})
	g.turns.wakeAll() // the state may be a copy in which some keys are gone
	g.state.Unlock()
	g.epoch.Store(m.Epoch())
	g.storage.disk.Charge(g.id, m.Size())
	g.log, g.head, g.unsaved, g.copied, g.large, g.bytes, g.saved = log, nil, time.Time{}, nil, nil, 0, m.Applied()
	g.garbage = true
	g.backlog.clear()
	log.SetArchive(&g.backlog)
	for _, e := range saved.Entries {
		g.note(e)
	}
	return g.storage.dropOthers(ctx) // until here callers could read the machine before this one
}

// config returns the newest configuration of the shard that is on disk. The log may go by no other: see raftlog.Group.Learn.
func (g *group) config() store.Config {
	c := g.logs.replica.Shards.SavedConfig(g.id)
	if g.told.Epoch > c.Epoch {
		c = g.told // it is on disk already, and SavedConfig is about to show it
	}
	return c
}

// fail stops the group after an error of its disk or its log. After a pause the loop opens it again. Until then callers are
// sent to other members.
func (g *group) fail(err error) {
	g.logs.mesh.Log.Warn("pausing the log of a shard", "shard", g.id, "err", err)
	if time.Since(g.reopen) > maxReopenAfter {
		g.failing = reopenAfter
	} else {
		g.failing = min(max(2*g.failing, reopenAfter), maxReopenAfter)
		g.damaged = g.damaged || isDamage(err) // it was no short fault of the disk
	}
	g.log, g.reopen = nil, time.Now().Add(g.failing)
	g.noteLeader()
	g.failAll(errMoved)
}

// failAll answers all callers that wait for an entry or a read.
func (g *group) failAll(err error) {
	for tag, to := range g.waiting {
		to <- answer{err: err}
		delete(g.waiting, tag)
	}
	for _, p := range g.deferred {
		p.to <- answer{err: err}
	}
	g.deferred, g.proposed = nil, nil
	g.reads.fail(err)
}

// learn has the group go by a newer configuration of the shard. It comes from configSaved, once for each configuration and in
// their order.
func (g *group) learn(c store.Config) {
	if c.Epoch > g.told.Epoch {
		g.told = c
	}
	if g.log == nil {
		if c.IsMember(g.logs.mesh.Self) {
			g.aside = false
		}
		g.reopen = time.Now() // refill may wait for members that are none any more
		return                // open goes by it
	}
	if err := g.settle(g.logs.mesh.Ctx, true); err != nil {
		g.fail(err)
		return
	}
	if raftlog.MustForget(g.logs.mesh.Self, c, g.log.Head()) {
		if err := g.forget(); err != nil {
			g.fail(err)
		}
		return
	}
	if raftlog.GoesOnAlone(g.logs.mesh.Self, c, g.log.Head()) {
		if err := g.reopenForced(); err != nil {
			g.fail(err)
		}
		return
	}
	led, ok := g.log.Leader()
	if err := g.log.Learn(c); err != nil {
		g.fail(err)
		return
	}
	if c.Stable() && !c.IsMember(g.logs.mesh.Self) {
		if err := g.forget(); err != nil {
			g.fail(err)
		}
		return
	}
	g.ensurePause = 0 // a joint configuration needs its marker at once
	if ok && !c.IsMember(led) {
		g.noteLeader() // elect does nothing as long as a leader is known
		g.logs.mesh.Group.Start(func() { g.elect(0) })
	}
}

// forget drops all that this peer has of the shard, and begins with an empty log. Either the shard has other members, or it
// has gone on by force without the entries that are here.
func (g *group) forget() error {
	ctx := g.logs.mesh.Ctx
	g.abandon()
	g.logs.dropPrepared(g.id)
	g.storage.gen = 0
	if err := g.storage.drop(ctx, nil); err != nil {
		return err
	}
	g.log = nil
	return g.open(ctx)
}

// step takes in which writes have ended, does what is due by the clock, and carries out what the log wants done. It waits for
// the disk only if a batch is too large for one write, if the disk's queue is full, or if a copy takes the place of the
// state.
func (g *group) step(ctx context.Context) error {
	if err := g.settle(ctx, false); err != nil {
		return err
	}
	if err := g.due(); err != nil {
		return err
	}
	for len(g.pending) < g.mostPending() {
		if err := g.proposeAll(); err != nil {
			return err
		}
		if !g.log.HasWork() {
			break
		}
		if err := g.work(ctx); err != nil {
			return err
		}
		g.noteLeader()
		if err := g.lead(); err != nil {
			return err
		}
	}
	g.noteLeader()
	g.ensureLeader()
	if err := g.collect(); err != nil {
		return err
	}
	if g.backlog.due() <= 0 {
		g.watchCopiers()
	}
	if g.ages.due() <= 0 {
		g.saveClock()
	}
	if g.isStateDue(saveAfter) {
		if !g.logs.ownRoom().writes { // a write that fails would stop reads too, and the log has these changes
			g.unsaved = time.Now()
			return nil
		}
		if err := g.save(ctx, nil); err != nil {
			return err
		}
	}
	return g.compact(ctx)
}

// pause returns how long the loop may wait, if nobody wakes it, until step has something to do by the clock.
func (g *group) pause() time.Duration {
	next := time.Hour
	if g.aside {
		return next
	}
	if g.log == nil {
		return max(time.Until(g.reopen), time.Millisecond)
	}
	if !g.unsaved.IsZero() {
		next = saveAfter - time.Since(g.unsaved)
	}
	next = min(next, g.backlog.due(), g.ages.due())
	if g.garbage {
		next = min(next, collectPause)
	}
	if g.ensurePause > 0 {
		next = min(next, g.ensurePause-time.Since(g.ensured))
	}
	if g.log.Leads() {
		next = min(next, g.tickDue(), g.leases.next(), g.stallDue(), g.deferredDue(), g.history.due(g.written))
	}
	return max(next, time.Millisecond)
}

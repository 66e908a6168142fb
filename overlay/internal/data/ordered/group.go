package ordered

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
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
	// tickEvery is the heartbeat interval while a member lacks entries. calmTicks more heartbeats then spread the commit index.
	// After that an idle leader is silent.
	tickEvery = 100 * time.Millisecond
	calmTicks = 3
	// awayEvery replaces tickEvery if the lagging members are not in the ring.
	awayEvery = time.Second
	// saveAfter is how long the state machine's changes wait to share a write with the log. A crash loses nothing, since the
	// entries are applied again.
	saveAfter = 50 * time.Millisecond
	// saveBytes bounds the changes that wait, in bytes.
	saveBytes = 256 << 10
	// reopenAfter is the backoff before a group reopens after a disk failure. It doubles up to maxReopenAfter while the group
	// keeps failing, since each attempt reads the whole log.
	reopenAfter    = time.Second
	maxReopenAfter = 10 * time.Second
	// maxEntry bounds a command that is not large, in bytes: earlier releases write an entry in one batch of the disk.
	maxEntry = maxBatch - 31<<10
	// maxInbox bounds the Raft messages that wait for the loop. More are dropped, and Raft resends them.
	maxInbox = 4096
	// maxWaiting bounds the callers that wait for an entry, and so the unapplied entries.
	maxWaiting = slots / 4
)

// group is this peer's replica of one shard's Raft log. Its loop, run, is the only goroutine that touches the log and writes to
// the disk. Other goroutines pass it functions with do, and read the state machine under the state lock.
//
// A group starts when this peer becomes a member of the shard, and ends with the peer. If the shard moves away, the group stays
// with an empty log, since this peer may become a member again.
type group struct {
	logs    *Logs
	id      store.ShardID
	storage storage

	mu    sync.Mutex
	inbox []func() // to be called by the loop, in order
	wake  chan struct{}

	// state guards machine and news. Only the loop changes them.
	state   sync.RWMutex
	machine *mvcc.Machine // nil until the disk was read
	news    chan struct{} // closed, and replaced, when entries have changed keys
	turns   turns         // waiters of locks; has its own lock
	copies  copies        // revisions that backups read; has its own lock
	health  health        // has its own lock
	callers callers       // has its own lock
	memory  memory        // has its own lock for reads

	// The loop writes these, and any goroutine reads them.
	leader atomic.Pointer[store.Voter] // nil: not known
	leads  atomic.Bool                 // whether this member is the leader
	epoch  atomic.Uint64               // the highest epoch that an applied marker names, see wantsMarker
	saving atomic.Pointer[[]*pending]  // the writes in flight, of which some may have ended; nil: there are none

	deleting atomic.Bool            // whether a namespace was busy after the last entry
	unfit    atomic.Pointer[string] // the older peers of which checkNewMembers has last warned

	// election is closed when the running runElection ends; nil: none runs. mu guards it. That goroutine owns the two fields below.
	election   chan struct{}
	campaigned time.Time     // when this member last campaigned
	patience   time.Duration // the current timeout for a leader, see aliveTime

	sending sending
	rounds  rounds
	poll    poll

	// timers guards leases, which only a leader has. Other goroutines than the loop only renew them.
	timers sync.Mutex
	leases leases

	// All fields from here on belong to the loop.

	log     *raftlog.Group // nil after a failure, and while aside is set
	reopen  time.Time      // when to read the disk again after a failure
	failing time.Duration  // the current backoff before reopen
	damaged bool           // the state is wrong, so the log stays closed until another member's has replaced it
	renewed time.Time      // when an attempt at a repair last began or ended
	told    store.Config   // the newest configuration that learn was given

	repair     repairing
	corrupt    bool // the log was last closed for damage
	unrepaired bool // the repair has failed so far

	// While aside is set, this peer is not a member, and copying writes a snapshot to the disk. See prepare.go.
	aside   bool
	copying *prepared

	waiting map[uint64]chan<- answer // the callers of unapplied entries, by tag
	tag     uint64                   // of the last entry that was proposed
	// proposed has the entries that proposeAll is about to append to the log. Their callers are in waiting.
	proposed  [][]byte
	gathering gathering
	deferred  []proposal // proposed with the next command, see deferProposal
	resuming  resuming
	reads     reads
	ages      ages // at every member
	hashes    hashes

	// Writing to disk.
	head    *raftlog.Head // an unsaved head with a newer term or commit index; nil: none
	unsaved time.Time     // since when the head or the state machine has unsaved changes; zero: none
	pending []*pending    // writes in flight, oldest first
	saved   uint64        // the applied index of the state on disk

	// Leadership.
	candidate    bool          // this member has campaigned since it last led
	chosen       time.Time     // when it last got the lead by a transfer; zero: by an election
	wanted       chord.PeerID  // the peer that sends most requests, see followCallers; "": none
	wantedAt     time.Time     // when wanted was set
	followed     time.Time     // when followCallers last tried a transfer
	ticked       time.Time     // when the last heartbeats were sent
	ticks        int           // heartbeats still to send even if no member lags
	marker       uint64        // epoch of the last marker that this leader proposed
	resigned     uint64        // epoch of the last move for which it tried to resign
	looked       time.Time     // when handOver last compared this disk with the others
	late         *pending      // the write that another member had finished first at that time; nil: none
	transferring time.Time     // when the transfer of the lead began; zero: none is under way
	ensured      time.Time     // when ensureLeader last acted
	ensurePause  time.Duration // its backoff; 0: it has nothing to do

	// Cutting the log, and compacting the namespaces.
	bytes     uint64 // approximate size of the entries in the log
	history   history
	written   uint64    // bytes of all commands applied since the group started
	garbage   bool      // Machine.Collect may have work
	collected time.Time // when Collect last ran

	// Snapshots, see copy.go.
	fetching *fetching // the one being copied; nil: none
	copied   *copied   // the one that is complete, until it is installed

	backlog backlog // entries cut from the log, for replicas that copy from this one
}

// answer is the result of a proposed entry, or an error if the outcome is unknown.
type answer struct {
	result mvcc.Result
	err    error
}

// errMoved tells callers that this member no longer leads. Their entries may be lost, or committed by the next leader. They
// retry there with the same RequestID, so a command takes effect once.
var errMoved = errors.New("the leader of the log has changed")

func newGroup(lg *Logs, id store.ShardID) *group {
	return &group{
		logs: lg, id: id, storage: storage{disk: lg.replica.Disk, shard: id}, wake: make(chan struct{}, 1), news: make(chan struct{}),
		waiting: make(map[uint64]chan<- answer), leases: newLeases(), poll: poll{turn: make(chan struct{}, 1)},
		tag: rand.Uint64(), // entries tagged by an earlier process may still be applied here
	}
}

// do queues fn for the loop, and does not wait. If the peer stops, fn may never run, so a caller that waits for it must also
// watch a context.
func (g *group) do(fn func()) {
	g.mu.Lock()
	g.inbox = append(g.inbox, fn)
	g.mu.Unlock()
	mesh.Signal(g.wake)
}

// run is the loop. Each round calls the functions in the inbox, then step. So entries and messages that arrive together share a
// write. It ends with ctx.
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
		if len(g.waiting) >= manyCallers {
			runtime.Gosched() // so that callers who are about to come share this round
		}
		g.beginRound()
		if g.isClosed() && !time.Now().Before(g.reopen) {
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
		g.tendMemory()
		if g.log != nil {
			if err := g.step(ctx); err != nil && ctx.Err() == nil {
				g.fail(err)
			}
		}
		if g.log == nil && g.renewDue() <= 0 {
			g.beginRepair()
		}
		g.publishHealth()
		g.endRound()
		timer.Reset(min(g.pause(), g.memory.due()))
	}
}

// isClosed reports whether the log is closed, and neither a snapshot nor a repair keeps it so.
func (g *group) isClosed() bool {
	return g.log == nil && !g.aside && (g.fetching == nil || !g.fetching.repairs)
}

// open loads the log and the state machine from disk: at the start, after a failure, and after a forced recovery.
func (g *group) open(ctx context.Context) error {
	if g.copying != nil {
		select {
		case <-g.copying.done: // a snapshot begun before this peer became a member
			g.copying = nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	g.abandon()
	g.heedVerdict()
	c := g.config()
	g.repair.left, g.copied = nil, nil
	if g.damaged {
		return fmt.Errorf("its state is to be replaced: %w", mvcc.ErrCorrupt)
	}
	saved, err := g.storage.load(ctx)
	if err != nil {
		return err
	}
	if !isWhole(saved) {
		return fmt.Errorf("entries of the log are missing: %w", disk.ErrCorrupt)
	}
	// State without a head can only be an interrupted snapshot, whose keys an empty state machine must not see. MustForget
	// means that a forced recovery has discarded this replica's entries. And the shard may have moved away while the disk failed.
	if saved.Head == (raftlog.Head{}) || raftlog.MustForget(g.logs.mesh.Self, c, saved.Head) || c.Stable() && !c.IsMember(g.logs.mesh.Self) {
		saved, g.repair.malformed = raftlog.Saved{}, false
		if err := g.storage.drop(ctx, nil); err != nil {
			return err
		}
	}
	g.checkFiles()
	m, err := g.openMachine()
	if err != nil {
		return err
	}
	if m.Applied() < saved.Head.StartIndex || m.Applied() > max(saved.Head.Last, saved.Head.StartIndex) {
		return fmt.Errorf("the log does not go on from entry %d: %w", m.Applied(), disk.ErrCorrupt)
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
	g.turns.wakeAll() // the state may be a snapshot in which some keys are gone
	g.state.Unlock()
	g.epoch.Store(m.Epoch())
	g.storage.disk.Charge(g.id, m.Size())
	g.log, g.head, g.unsaved, g.copied, g.bytes, g.saved = log, nil, time.Time{}, nil, 0, m.Applied()
	g.garbage = true
	g.backlog.clear()
	log.SetArchive(&g.backlog)
	for _, e := range saved.Entries {
		g.note(e)
	}
	if err := g.noteReplaced(); err != nil {
		return err
	}
	defer g.noteDoubts()
	return g.storage.dropOthers(ctx) // only now, since callers could still read the previous state machine
}

// config returns the shard's newest configuration that is on disk. The log may use no other, see raftlog.Group.Learn.
func (g *group) config() store.Config {
	c := g.logs.replica.Shards.SavedConfig(g.id)
	if g.told.Epoch > c.Epoch {
		c = g.told // it is on disk already, and SavedConfig is about to show it
	}
	return c
}

// fail stops the group after an error of its disk or log. The loop reopens it after a backoff. Until then callers are sent to
// other members.
func (g *group) fail(err error) {
	if !errors.Is(err, disk.ErrInDoubt) || g.log != nil { // the disk has told of the doubt, which may be about every shard
		g.logs.mesh.Log.Warn("pausing the log of a shard", "shard", g.id, "err", err)
	}
	if time.Since(g.reopen) > maxReopenAfter {
		g.failing = reopenAfter
	} else {
		g.failing = min(max(2*g.failing, reopenAfter), maxReopenAfter)
	}
	g.log, g.reopen, g.corrupt = nil, time.Now().Add(g.failing), isDamage(err)
	g.repair.left = nil
	g.noteDamage(err)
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
	g.deferred, g.proposed, g.gathering = nil, nil, gathering{}
	g.reads.fail(err)
}

// learn applies a newer configuration of the shard. configSaved passes each configuration once, in order.
func (g *group) learn(c store.Config) {
	if c.Epoch > g.told.Epoch {
		g.told = c
	}
	if g.log == nil {
		if c.IsMember(g.logs.mesh.Self) {
			g.aside = false
		}
		g.abandon() // a repair may be waiting for former members
		g.reopen = time.Now()
		return // open reads the configuration
	}
	if c.Epoch < g.log.Config().Epoch {
		return // open has read a newer one, under which this member may have acknowledged entries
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
		g.elect(0)
	}
}

// forget drops this peer's data of the shard, and starts with an empty log. Either the shard has moved away, or a forced
// recovery has discarded this replica's entries.
func (g *group) forget() error {
	ctx := g.logs.mesh.Ctx
	g.abandon()
	g.logs.dropPrepared(g.id)
	g.storage.gen, g.damaged = 0, false
	if err := g.storage.drop(ctx, nil); err != nil {
		return err
	}
	g.log = nil
	return g.open(ctx)
}

// step handles finished writes, timers, and the work of the log. It blocks on the disk only if a write needs several batches,
// if the disk's queue is full, or to install a snapshot.
func (g *group) step(ctx context.Context) error {
	if err := g.settle(ctx, false); err != nil {
		return err
	}
	if g.renewDue() <= 0 {
		if g.beginRepair(); g.log == nil {
			return nil
		}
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
		g.noteLeader() // before it answers a new leader, a member must stop naming the old one, see ledAfter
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
		if !g.logs.ownRoom().writes { // a failed write would stop reads too, and the log has these changes
			g.unsaved = time.Now()
			return nil
		}
		if err := g.save(ctx, nil); err != nil {
			return err
		}
	}
	return g.compact(ctx)
}

// pause returns the time until step's next timer.
func (g *group) pause() time.Duration {
	next := time.Hour
	if g.isClosed() {
		return max(min(time.Until(g.reopen), g.renewDue()), time.Millisecond)
	}
	if g.log == nil {
		return next
	}
	if !g.unsaved.IsZero() {
		next = saveAfter - time.Since(g.unsaved)
	}
	next = min(next, g.backlog.due(), g.ages.due(), g.renewDue())
	if len(g.pending) < g.mostPending() { // otherwise the end of a write wakes the loop
		next = min(next, g.gatherDue())
	}
	if g.garbage {
		next = min(next, collectPause)
	}
	if g.ensurePause > 0 {
		next = min(next, g.ensurePause-time.Since(g.ensured))
	}
	if g.log.Leads() {
		next = min(next, g.tickDue(), g.expiryDue(), g.stallDue(), g.deferredDue(), g.resumeDue(), g.history.due(g.written))
	}
	return max(next, time.Millisecond)
}

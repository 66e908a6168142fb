package compute

import (
	"fmt"
	"slices"
	"time"

	"github.com/chorus-net/chorus/chord"
)

// owner is the part of a scheduler that keeps the state of the jobs submitted at this peer.
type owner struct {
	jobs    map[ID]*job   // all that are not forgotten
	order   []*job        // unfinished jobs, by time of submission
	done    []*job        // finished jobs, oldest first
	tasks   map[ID]*owned // their tasks, parts and copies, by ID
	left    int           // unfinished tasks of all jobs
	bytes   int64         // inputs of unfinished tasks
	history int64         // bytes that finished jobs take
	frames  int64         // of history, what jobs take beside their results
	counter uint64        // jobs submitted so far
	leaseAt instant       // when to look for silent holders; no lease runs out before
	namedAt instant       // when to look for tasks that their holders no longer name
	endAt   instant       // when to look for expired jobs; no deadline passes before
	lagAt   instant       // when to look for stragglers
	doubtAt instant       // when to ask peers whether they are alive
	trials  []trial       // tasks that wait for the answers
}

// newOwner returns the state of a peer at which no job was submitted.
func newOwner() owner {
	return owner{jobs: make(map[ID]*job), tasks: make(map[ID]*owned), leaseAt: never, endAt: never, lagAt: never, doubtAt: never}
}

// job is one job that was submitted at this peer.
type job struct {
	id         ID
	number     uint64   // jobs are numbered in the order of their submission
	secret     [16]byte // the tokens of its attempts are derived from it
	code       Code
	maxErrors  int                  // errors of the code after which a task fails
	tasks      []owned              // the job's own tasks, by index; their parts are below them
	spawned    int                  // number of parts into which tasks were divided
	left       int                  // unfinished tasks, parts included
	count      [taskStates]int      // tasks and parts in each state, without forgotten ones
	folded     [taskStates]int      // parts that were forgotten after they were joined, by state
	copied     [taskStates]int      // copies of tasks in each state; the other counts leave copies out
	verify     uint8                // number of peers that run each task; 0: one is enough
	near       int                  // tasks that were done at a peer which they name in Near
	times      spans                // how long the runs took whose results count
	backups    int                  // backup copies of stragglers made so far
	underWay   int                  // backups that are not final
	backupsWon int                  // backups that finished before the run they were made for
	byPeer     map[chord.PeerID]int // tasks done, by the peer that did them
	parts      partLog              // when parts ran
	bytes      int64                // memory of the results, and of the log of parts
	submitted  time.Time
	deadline   time.Time // zero: none
	finished   time.Time
	cancelled  bool
	expired    bool         // its deadline has ended it
	touched    bool         // it is in Output.Changed already
	ended      []uint32     // the job's own tasks that are final, in the order in which they ended
	trouble    Trouble      // the latest failure of a task that runs again
	by         chord.PeerID // who submitted it; "": this peer's owner
	run, step  string       // see Spec
	noBackups  bool         // see Spec
	logs       jobLogs
	past       *Past           // see Spec
	suspects   map[*owned]bool // the tasks of which the next owner must know
	version    uint64          // counts the changes of suspects
}

// owned is the owner's record of a task, of a part of a task, or of a copy. While it is unfinished and does
// not wait for parts, exactly one attempt is current, and at says which peer has it.
type owned struct {
	job      *job
	task     Task // as it was when the current attempt left this peer
	state    TaskState
	at       *peer     // the peer that has the current attempt; nil: this peer
	running  bool      // it runs at another peer, as that peer has said
	since    instant   // when it came into its state, or began to run
	named    instant   // when its holder last named it
	errors   int       // attempts in which the code returned an error
	crashes  int       // attempts in which the machinery failed
	lacking  int       // peers in Task.Avoid that cannot run it at all, see CodeLacking
	lost     int       // attempts lost with the peer that ran them
	deaths   []Death   // of peers that it may have ended, the oldest first
	watch    Watch     // how its holder says that it watches the run
	missed   bool      // it was lost with a peer, and that did not count as a death
	key      uint64    // names it at all owners, see Past
	attempts []Attempt // the first and the latest that have ended
	parent   *owned    // the task of which this is a part; nil: it is the job's own
	of       *owned    // the task of which this is a copy; nil: it is none
	copies   []*owned  // its own copies, in the order in which they were made
	tries    int       // attempts of its copies so far
	votes    []Vote    // the answers of its copies, once all have ended
	parts    []owned   // the parts into which it was divided
	open     int       // number of parts that are not final
	forker   *peer     // the peer that divided it; nil: this peer
	kept     bool      // the forker has the parts in its queue
	division [8]byte   // identifies the way in which it was divided, see divisionOf
	result   Result    // of the attempt that settled it, or of the last one that failed
	left     time.Time // when a thief took the current attempt from this peer; zero: none did
}

// settled reports whether no attempt at the task is current: it is final, or waits for its parts or copies.
func (o *owned) settled() bool { return o.state.Final() || o.state == TaskForked }

// root returns the job's own task to which o belongs as a part or a copy, at whatever depth. For the job's
// own task that is o itself.
func (o *owned) root() *owned {
	for o.parent != nil || o.of != nil {
		if o.of != nil {
			o = o.of
		} else {
			o = o.parent
		}
	}
	return o
}

// Cancel ends a job: tasks that have not finished are cancelled, here and at other peers. A job that is
// final stays as it is.
func (s *Scheduler) Cancel(now time.Time, id ID) (Output, error) {
	s.advance(now)
	j := s.owner.jobs[id]
	if j == nil {
		return s.settle(), fmt.Errorf("cancel %s: %w", id, ErrNoJob)
	}
	if j.left == 0 {
		return s.settle(), nil
	}
	j.cancelled = true
	s.endJob(j, "")
	return s.settle(), nil
}

// endJob cancels the unfinished tasks of a job, here and at other peers. why, if not empty, becomes the
// error of those tasks.
func (s *Scheduler) endJob(j *job, why string) {
	var away []*peer
	var open []*owned
	j.each(func(o *owned) {
		if o.state.Final() {
			return
		}
		open = append(open, o)
		if o.at != nil && !slices.Contains(away, o.at) {
			away = append(away, o.at)
		}
	})
	s.cancelAll(open, why)
	for _, p := range away {
		s.send(p, Message{Kind: KindCancel, Job: j.id})
	}
}

// changed lists a job in Output.Changed, once.
func (s *Scheduler) changed(j *job) {
	if !j.touched {
		j.touched = true
		s.out.Changed = append(s.out.Changed, j.id)
	}
}

// setState moves a task from one state to another and keeps all counts right. at is the peer that has it
// from now on, nil for this one.
func (s *Scheduler) setState(o *owned, state TaskState, at *peer) {
	count := &o.job.count
	if o.of != nil {
		count = &o.job.copied
	}
	count[o.state]--
	count[state]++
	// It is one of the job's own tasks and has just ended. Ended returns them in this order.
	if state.Final() && !o.state.Final() && o.parent == nil && o.of == nil {
		o.job.ended = append(o.job.ended, o.task.Index)
	}
	o.state = state
	o.running, o.watch, o.since = false, WatchNone, s.now
	s.setAt(o, at)
	s.changed(o.job)
	s.watchStragglers(o.job)
}

// setAt notes which peer has a task, and counts the tasks at each peer. The first task at a peer begins
// that peer's lease.
func (s *Scheduler) setAt(o *owned, at *peer) {
	if o.at == at {
		return
	}
	if o.at != nil {
		o.at.away--
	}
	o.at = at
	if at == nil {
		return
	}
	if at.away == 0 {
		at.heard = s.now // the lease begins
	}
	at.away++
	o.named = s.now
	s.owner.leaseAt = min(s.owner.leaseAt, s.now+s.cfg.Lease)
}

// ownStarted notes that a worker of this peer has started an own task.
func (s *Scheduler) ownStarted(h *held) {
	if o := s.owner.tasks[h.task.ID]; o != nil {
		s.setState(o, TaskRunning, nil)
		s.pinned(o)
	}
}

// pinned notes that a task has begun to run, and so does not move any more. If it is a copy that verifies a
// task, the next copy can be queued now: it is known which peer that one must avoid.
func (s *Scheduler) pinned(o *owned) {
	if o.of != nil && o.job.verify > 0 {
		s.nextCopy(o.of)
	}
}

// ownGiven notes that a thief takes an own task.
func (s *Scheduler) ownGiven(h *held, p *peer) {
	o := s.owner.tasks[h.task.ID]
	o.task.Hop = h.task.Hop
	o.left = s.start.Add(s.now + s.stalled)
	s.setState(o, TaskAway, p)
}

// ownCameHome queues an own task that this peer has stolen back from another one. Its owner is this peer,
// so the task is no longer away.
func (s *Scheduler) ownCameHome(from *peer, t *Task) {
	o := s.owner.tasks[t.ID]
	switch {
	case o != nil && !s.proves(o, t.Attempt, t.Token):
		return
	case o == nil || o.at == nil || o.task.Attempt != t.Attempt || t.Hop <= o.task.Hop:
		s.stats.Stale++
		return
	case int(t.Hop) >= s.cfg.MaxHops: // it could not leave again, and this peer may not be able to run it
		s.ownReturned(t.ID, t.Attempt, o.at, "came back after too many hops")
		return
	}
	s.stats.StolenIn++
	o.task.Hop = t.Hop
	s.setState(o, TaskQueued, nil)
	s.enqueue(&held{task: o.task, from: from.id}, true)
}

// onHold handles a Hold message: the sender has these attempts. The answer lists those that it is to drop.
func (s *Scheduler) onHold(p *peer, m *Message) {
	var drop []Ref
	for _, r := range m.Refs {
		if !s.locate(p, r) {
			drop = append(drop, Ref{Task: r.Task, Attempt: r.Attempt, Hop: r.Hop})
		}
	}
	s.send(p, Message{Kind: KindHeld, Seq: m.Seq, Refs: drop})
}

// locate notes that a peer has an attempt, and reports whether that peer is to keep it. If two peers claim
// the same attempt, the one with the higher hop number is right, as it was handed the attempt later.
func (s *Scheduler) locate(p *peer, r Ref) bool {
	o := s.owner.tasks[r.Task]
	if o == nil || !s.proves(o, r.Attempt, r.Token) || o.settled() || o.task.Attempt != r.Attempt {
		return false
	}
	moved := r.Hop > o.task.Hop
	switch {
	case o.at == nil:
		return false // it is here: that attempt was never given away, or came home
	case int(r.Hop) > s.cfg.MaxHops+1:
		return false // only a victim that takes an attempt back goes one hop beyond the limit, see reclaim
	// The owner knew this. The report only renews the time at which the attempt was last named.
	case o.at == p && r.Hop >= o.task.Hop:
	// The attempt has moved on since the owner last heard of it.
	case moved && !p.hoards:
		s.setState(o, TaskAway, p)
	default:
		return false
	}
	o.task.Hop, o.named = r.Hop, s.now
	// A later report may have been sent earlier. It cannot make a running task wait again, unless the
	// attempt has moved.
	if r.Running != o.running && (r.Running || moved) { // a run does not go back to the queue
		o.running, o.since = r.Running, s.now
		s.changed(o.job)
		if o.running {
			s.pinned(o)
		}
	}
	if r.Running && r.Watch <= WatchHarmless {
		o.watch = max(o.watch, r.Watch)
	}
	return true
}

// onReturn takes tasks back from a holder that stops. The answer tells the holder to drop all of them.
func (s *Scheduler) onReturn(p *peer, m *Message) {
	for _, r := range m.Refs {
		if s.locate(p, r) {
			s.ownReturned(r.Task, r.Attempt, p, "returned by a stopping peer")
		}
	}
	s.send(p, Message{Kind: KindHeld, Seq: m.Seq, Refs: m.Refs})
}

// onResult handles results from a holder. All are acknowledged, whether they still count or not, so that
// the holder can forget them. The answer names those whose division of a task is refused.
func (s *Scheduler) onResult(p *peer, m *Message) {
	var refused []Ref
	for _, r := range detach(m.Results) {
		r.Peer = p.id
		s.bound(&r)
		if !s.outcome(p, &r) && len(r.Fork) > 0 {
			refused = append(refused, Ref{Task: r.Task, Attempt: r.Attempt})
		}
	}
	for _, r := range m.Refs {
		s.locate(p, r)
	}
	s.send(p, Message{Kind: KindSettled, Seq: m.Seq, Refs: refused})
}

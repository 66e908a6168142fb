package compute

import (
	"bytes"
	"slices"
	"strings"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/tasklog"
)

// holder is the part of a scheduler that queues and runs tasks: those of its own jobs, and those that it
// has stolen.
type holder struct {
	slots    int // workers, and so the tasks that run at once
	queue    queue
	clients  []*client              // one for each owner of foreign tasks here, sorted by owner
	held     map[ID]*held           // queued or running here, at most one attempt of a task
	running  map[run]*held          // attempts that occupy a worker, those that were told to stop included
	waiting  int                    // of running, those that wait for other tasks and have given their workers up
	resuming []*held                // of those, the ones that want a worker again, in the order in which they asked
	gated    []*held                // of running, those that wait at their gates
	alone    *held                  // of running, the one beside which no other may start
	foreign  int                    // tasks of other peers that are queued or running here
	bytes    int64                  // inputs of other peers' tasks, copies of those given away included
	outbox   int64                  // bytes of results that owners have not acknowledged
	costs    map[kind]time.Duration // what a run of each kind of task takes, as a moving average
}

// newHolder returns the state of a peer that has no tasks.
func newHolder(slots int) holder {
	return holder{
		slots:   slots,
		held:    make(map[ID]*held),
		running: make(map[run]*held),
		costs:   make(map[kind]time.Duration),
	}
}

// run names an attempt that occupies a worker. It does so until the driver has reported its end, even if it
// was told to stop.
type run struct {
	task    ID
	attempt uint32
}

// held is an attempt at a task that this peer has in its queue or on a worker, or for which it still owes
// something to the owner or to a thief.
type held struct {
	task    Task
	state   heldState
	client  *client      // what is owed to the task's owner; nil for a task of this peer's own jobs
	from    chord.PeerID // from whose queue it came; "": it was queued here first
	arrival *arrival     // the transfer that brought it, until its owner knows where it is
	pos     int64        // its place in the queue; smaller ones are closer to the top
	queued  instant      // when it came into the queue
	began   instant      // when it began to run
	until   instant      // until when it stays on the shelf, or at its gate
	shelved bool         // it is on the shelf, see queue
	barred  bool         // it must not run here, since another copy of the task ran here

	takes   Resources // what its run was given, if it is large
	waiting bool      // it runs, but waits for other tasks and has no worker
	watch   Watch     // how its run is watched
	gate    gate      // what it waits for before it runs
	told    uint64    // at gateTold: the number of the Hold, or the version of the suspects, that announces it

	parts       []*held // the parts into which it was divided here, until its owner has accepted the division
	provisional bool    // it is such a part, and must not leave this peer yet
	parked      *Result // its result, if it is provisional and has already run
}

// heldState says what this peer still has to do with an attempt.
type heldState uint8

const (
	heldGone    heldState = iota // nothing: it was dropped, or its owner has the result
	heldQueued                   // in the queue
	heldRunning                  // on a worker
	heldGiven                    // it was given to a thief; this copy is kept until the thief has acknowledged it
	heldRan                      // it has run, and its owner has not acknowledged the result
)

// enqueue takes a task into the queue: at the top, where this peer's workers take the next one, or at the
// bottom, where thieves do. A task that has failed here before is left to others for Config.Avoid.
func (s *Scheduler) enqueue(h *held, top bool) {
	s.holder.held[h.task.ID] = h
	h.queued = s.now
	if h.client != nil {
		s.holder.foreign++
	}
	q := &s.holder.queue
	// Another copy of the task has run here. Copies must run at different peers.
	h.barred = h.task.Apart && slices.Contains(h.task.Avoid, s.cfg.Self)
	switch {
	// It has failed here, or it failed elsewhere and this peer cannot run it.
	case !h.task.Apart && len(h.task.Avoid) > 0 && (slices.Contains(h.task.Avoid, s.cfg.Self) || !q.has(h.task.Code.Cap())):
		q.shelve(h, s.now+s.cfg.Avoid)
	case top:
		q.pushTop(h)
	default:
		q.pushBottom(h)
	}
	s.victim.surplus = true
}

// unhold takes a task out of the queue or stops its run. A stopped run keeps its worker until the driver
// has reported its end.
func (s *Scheduler) unhold(h *held) {
	switch h.state {
	case heldQueued:
		s.holder.queue.remove(h)
	case heldRunning:
		if h.gate != gateOpen {
			s.vacate(h) // the driver has never heard of it
			break
		}
		s.out.Stop = append(s.out.Stop, Ref{Task: h.task.ID, Attempt: h.task.Attempt, Hop: h.task.Hop, Running: true})
	case heldGone, heldGiven, heldRan:
		return
	}
	s.letGo(h, heldGone)
}

// letGo removes a task from those that wait or run here. next says what is still owed for it.
func (s *Scheduler) letGo(h *held, next heldState) {
	h.state = next
	delete(s.holder.held, h.task.ID)
	if h.client != nil {
		s.holder.foreign--
	}
}

// startTasks hands tasks to free workers, as many as fit.
func (s *Scheduler) startTasks() {
	for s.freeCores() > 0 {
		h, need := s.popFitting()
		if h == nil {
			return
		}
		h.state, h.began = heldRunning, s.now
		s.holder.running[run{h.task.ID, h.task.Attempt}] = h
		h.takes = need.text()
		if need != nil {
			s.fit.runs = append(s.fit.runs, largeRun{run{h.task.ID, h.task.Attempt}, need})
		}
		s.launch(h)
	}
}

// freeSlots returns the number of workers that may take a task now. There are none while this peer stops,
// while a task runs alone or wants its worker back, or while owners have not acknowledged more than Config.MaxOutbox of results.
func (s *Scheduler) freeSlots() int {
	if s.draining || s.holder.alone != nil || len(s.holder.resuming) > 0 || s.holder.outbox > s.cfg.MaxOutbox {
		return 0
	}
	return s.holder.slots - s.holder.busy()
}

// Ran reports how runs ended. The driver calls it exactly once for each task of Output.Run, also for those
// that were stopped.
func (s *Scheduler) Ran(now time.Time, results ...Result) Output {
	s.advance(now)
	for i := range results {
		s.ran(&results[i])
	}
	return s.settle()
}

// ran handles the end of one run. A result for an own task settles it at once. One for a foreign task is
// sent to the owner.
func (s *Scheduler) ran(r *Result) {
	key := run{r.Task, r.Attempt}
	h, ok := s.holder.running[key]
	if !ok || h.gate != gateOpen {
		s.stats.Unknown++
		return
	}
	s.vacate(h)
	r.Peer, r.Token = s.cfg.Self, h.task.Token
	s.stats.Done++
	s.bound(r)
	s.logRun(h, r)
	// The task was dropped or has been taken back while it ran. Only its worker is free again.
	if h.state != heldRunning {
		return // dropped meanwhile
	}
	s.learnCost(h.task.kind(), r.Elapsed)
	s.letGo(h, heldRan)
	if h.client == nil {
		s.outcome(nil, r)
		return
	}
	// The parts of a divided task stay in this queue if there is room, and the task is no suspect. Otherwise the owner queues them.
	r.Kept = len(r.Fork) > 0 && h.watch == WatchNone && s.keepParts(h, r)
	// The owner does not know the task itself yet.
	if h.provisional {
		s.park(h, r)
		return
	}
	s.post(h, r)
}

// Limits of what a result carries beside its output.
const (
	logLimit = tasklog.Limit // bytes of Result.Log
	errLimit = 4 << 10       // bytes of Result.Err
)

// maxRunningRefs bounds the running tasks that one report to an owner names.
const maxRunningRefs = 256

// bound cuts a result to the limits. An output that is too large becomes an error of the code.
func (s *Scheduler) bound(r *Result) {
	if len(r.Output) > s.cfg.MaxOutput {
		r.Output, r.Err = nil, "output of "+bytesOf(len(r.Output))+", the limit is "+bytesOf(s.cfg.MaxOutput)
		r.Code = CodeTooLarge
	}
	if err := r.checkFork(); err != nil {
		r.Output, r.Err = nil, err.Error()
	}
	if !r.OK() {
		r.Fork = nil
	}
	r.Err = strings.ToValidUTF8(r.Err[:min(len(r.Err), errLimit)], "")
	r.Log = tasklog.Shorten(r.Log, logLimit)
	if len(r.Code) > maxCode || r.OK() {
		r.Code = ""
	}
}

// expireShelf puts tasks back into the queue that have waited long enough for another peer. They may then
// run where they have failed before.
func (s *Scheduler) expireShelf() {
	q := &s.holder.queue
	for len(q.shelf) > 0 && q.shelf[0].until <= s.now {
		h := q.shelf[0]
		q.remove(h)
		if h.client == nil && h.task.Watch == WatchAlone && s.now-h.queued < spareOwner*s.cfg.Avoid || s.awaitsUntried(h) {
			q.shelve(h, s.now+s.cfg.Avoid)
			continue
		}
		h.task.Avoid = nil
		q.pushTop(h)
		s.victim.surplus = true
	}
}

// shelfTimer returns when the first task leaves the shelf.
func (s *Scheduler) shelfTimer() instant {
	if q := &s.holder.queue; len(q.shelf) > 0 {
		return q.shelf[0].until
	}
	return never
}

// runningFor returns the attempts that run here for an owner, in the order of their task IDs.
func (s *Scheduler) runningFor(owner chord.PeerID) []Ref {
	var refs []Ref
	for _, h := range s.holder.running {
		if h.task.Owner == owner && h.state == heldRunning && !h.provisional {
			refs = append(refs, s.refOf(h))
		}
	}
	slices.SortFunc(refs, func(a, b Ref) int { return bytes.Compare(a.Task[:], b.Task[:]) })
	return refs[:min(len(refs), maxRunningRefs)]
}

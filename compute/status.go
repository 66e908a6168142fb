package compute

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/chorus-net/chorus/chord"
)

// TaskState is the state of a task, as its owner knows it.
type TaskState uint8

// The states. The last three are final.
const (
	TaskQueued    TaskState = iota // in the queue of its owner
	TaskRunning                    // on a worker of its owner
	TaskAway                       // in the queue or on a worker of another peer
	TaskForked                     // waits for the parts that it was divided into, or for copies that verify it
	TaskDone                       // has its result
	TaskFailed                     // failed for good
	TaskCancelled                  // cancelled before it finished

	taskStates = int(TaskCancelled) + 1
)

// String returns the state's name in lower case.
func (t TaskState) String() string {
	return [...]string{"queued", "running", "away", "forked", "done", "failed", "cancelled"}[t]
}

// Final reports whether the task will not change any more.
func (t TaskState) Final() bool { return t >= TaskDone }

// Outcome says how an attempt ended.
type Outcome string

// The outcomes.
const (
	OutcomeOK        Outcome = "ok"
	OutcomeForked    Outcome = "forked"    // the code divided the task
	OutcomeError     Outcome = "error"     // the code returned an error
	OutcomeCrashed   Outcome = "crashed"   // the worker or sandbox failed, or the function panicked
	OutcomeLost      Outcome = "lost"      // its peer went down or silent
	OutcomeReturned  Outcome = "returned"  // it came back without having run
	OutcomeCancelled Outcome = "cancelled" // with its job
	OutcomeOvertaken Outcome = "overtaken" // another copy of the task was first
	OutcomeStopped   Outcome = "stopped"   // its owner had no more use for it; only in a Run
)

// Attempt is one try at a task that has ended.
type Attempt struct {
	N       uint32       // number of the attempt, from 1
	Peer    chord.PeerID // the peer that had it
	Outcome Outcome
	Err     string
	Elapsed time.Duration
	Started time.Time // by the clock of Peer; zero: not known
	Worker  uint16    // which of Peer's workers ran it, from 0
	Left    time.Time // when a thief took it from the owner's queue; zero: none did
	Copy    int       // number of the copy of the task, from 1; 0: the task itself
	Log     string    // what it wrote, if it failed and another attempt followed
}

// JobState is the state of a job as a whole.
type JobState string

// The states of a job. It is waiting if tasks are left and none of them can go on for now.
const (
	JobRunning   JobState = "running"
	JobWaiting   JobState = "waiting"
	JobDone      JobState = "done"
	JobFailed    JobState = "failed" // all tasks have ended, and at least one has failed
	JobCancelled JobState = "cancelled"
	JobExpired   JobState = "expired" // its deadline passed before all tasks had ended
)

// PeerCount is the number of a job's tasks that one peer has done.
type PeerCount struct {
	Peer  chord.PeerID
	Tasks int
}

// Trouble is the latest failed attempt at a task that runs again.
type Trouble struct {
	Task uint32 // index of the job's own task
	Peer chord.PeerID
	Err  string // "" if there was no failure
}

// JobStatus sums up a job. The counts of tasks in each state add up to Tasks. All of them include the parts
// into which tasks were divided.
type JobStatus struct {
	ID        ID
	Code      Code
	State     JobState
	Why       string // why it waits or has expired, for people
	Able      int    // if it waits: how many known peers can run its tasks, this one included
	Tasks     int
	Queued    int
	Running   int // at this peer
	Away      int // waiting or running at other peers
	Forked    int // waiting for their parts, or for copies that verify them
	Done      int
	Failed    int
	Cancelled int
	ByPeer    []PeerCount // tasks done by each peer, the highest number first
	Verify    int         // peers that run each task; 0: one is enough
	Near      int         // tasks that were done at a peer which they name in Near
	Backups   int         // copies that were made of stragglers so far
	Overtook  int         // of these, copies that finished before the run they were made for
	Priority  int8
	Submitted time.Time
	Deadline  time.Time    // zero: none
	Finished  time.Time    // zero while unfinished
	Trouble   Trouble      // the latest, while unfinished
	By        chord.PeerID // who submitted it; "": this peer's owner
	Run, Step string       // see Spec
}

// TaskStatus is what the owner knows of one task.
type TaskStatus struct {
	ID       ID
	Index    uint32
	State    TaskState
	Peer     chord.PeerID // the peer that has it, has settled it, or had it when it was cancelled
	Running  bool         // it was running when Peer last reported
	Attempts []Attempt    // the first and the latest ones that have ended
	Tries    int          // attempts so far, including the current one and those of copies
	Votes    []Vote       // if several peers ran it: their answers. The caller must not change them
	Result   *Result      // of the last attempt with an outcome; nil if there is none. The caller must not change it
}

// Job returns the status of a job that was submitted here. It reports false if the job is unknown or was
// forgotten.
func (s *Scheduler) Job(id ID) (JobStatus, bool) {
	j := s.owner.jobs[id]
	if j == nil {
		return JobStatus{}, false
	}
	return s.status(j), true
}

// Jobs returns the jobs that were submitted here, the oldest first. These are all unfinished jobs, and the
// latest finished ones, up to Config.MaxHistory.
func (s *Scheduler) Jobs() []JobStatus {
	done := s.owner.done
	list := slices.Concat(done[max(0, len(done)-s.cfg.MaxHistory):], s.owner.order)
	slices.SortFunc(list, func(a, b *job) int { return cmp.Compare(a.number, b.number) })
	jobs := make([]JobStatus, len(list))
	for i, j := range list {
		jobs[i] = s.status(j)
	}
	return jobs
}

// Ahead returns how many tasks wait at this peer before the first task of a job, and how many of them have
// a higher priority. The call walks through the whole queue, so use it for one job and not for a list.
func (s *Scheduler) Ahead(id ID) (tasks, higher int) { return s.holder.queue.ahead(id) }

// Tasks returns up to n tasks of a job, beginning with index from. It returns nil if the job is unknown
// here.
func (s *Scheduler) Tasks(id ID, from, n int) []TaskStatus {
	j := s.owner.jobs[id]
	if j == nil || from < 0 || from >= len(j.tasks) || n <= 0 {
		return nil
	}
	tasks := make([]TaskStatus, min(n, len(j.tasks)-from))
	for i := range tasks {
		tasks[i] = s.taskStatus(&j.tasks[from+i])
	}
	return tasks
}

// Ended returns up to n tasks of a job that are final, in the order in which they ended, and leaves out the
// first from of them. So a caller can follow a job. Parts of tasks are not listed.
func (s *Scheduler) Ended(id ID, from, n int) []TaskStatus {
	j := s.owner.jobs[id]
	if j == nil || from < 0 || from >= len(j.ended) || n <= 0 {
		return nil
	}
	tasks := make([]TaskStatus, min(n, len(j.ended)-from))
	for i := range tasks {
		tasks[i] = s.taskStatus(&j.tasks[j.ended[from+i]])
	}
	return tasks
}

// Able returns how many known peers can run the code, this one included. It also lists the functions that
// any of them has, up to limit.
func (s *Scheduler) Able(code Code, limit int) (peers int, funcs []string) {
	capability, known := code.Cap(), make(map[string]bool)
	if s.holder.slots > 0 {
		for _, f := range s.cfg.Funcs {
			known[f] = true
		}
		if s.holder.queue.has(capability) {
			peers++
		}
	}
	for _, p := range s.peers.all {
		if p.can(capability) {
			peers++
		}
		for _, f := range p.funcs {
			known[f] = true
		}
	}
	delete(known, CapWASM)
	funcs = slices.Sorted(maps.Keys(known))
	return peers, funcs[:min(len(funcs), limit)]
}

// status makes the status of a job.
func (s *Scheduler) status(j *job) JobStatus {
	st := JobStatus{
		ID: j.id, Code: j.code, State: JobRunning, Tasks: len(j.tasks) + j.spawned,
		Queued: j.count[TaskQueued], Running: j.count[TaskRunning], Away: j.count[TaskAway], Forked: j.count[TaskForked],
		Done: j.total(TaskDone), Failed: j.total(TaskFailed), Cancelled: j.total(TaskCancelled),
		ByPeer: j.byPeerSorted(), Priority: j.tasks[0].task.Priority,
		Verify: int(j.verify), Near: j.near, Backups: j.backups, Overtook: j.backupsWon,
		Submitted: j.submitted, Deadline: j.deadline, Finished: j.finished, By: j.by, Run: j.run, Step: j.step,
	}
	if j.left > 0 {
		st.Trouble = j.trouble
	}
	switch {
	case j.left == 0 && j.expired:
		st.State, st.Why = JobExpired, j.late()
	case j.left == 0 && j.cancelled:
		st.State = JobCancelled
	case j.left == 0 && st.Failed > 0:
		st.State = JobFailed
	case j.left == 0:
		st.State = JobDone
	// All tasks that are left wait here. Is anything about to start?
	case st.Queued+st.Forked == j.left && j.copied[TaskRunning]+j.copied[TaskAway] == 0:
		if why, able := s.why(j); why != "" {
			st.State, st.Why, st.Able = JobWaiting, why, able
		}
	}
	return st
}

// total returns how many tasks and parts of the job ended in a state, including the forgotten ones.
func (j *job) total(state TaskState) int { return j.count[state] + j.folded[state] }

// why explains to people why no task of a job is under way, and returns how many peers could run one. The
// explanation is "" if a task is about to start.
func (s *Scheduler) why(j *job) (why string, able int) {
	capability := j.code.Cap()
	what := "the function " + j.code.Func
	if j.code.Func == "" {
		what = "a sandbox for WebAssembly"
	}
	if j.code.Needs != "" {
		what += " and what the job needs"
	}
	here := s.holder.queue.has(capability)
	others := 0
	for _, p := range s.peers.all {
		if p.can(capability) {
			others++
		}
	}
	able = others
	if here && s.holder.slots > 0 {
		able++
	}
	if able == 0 {
		if lacks := s.Lacks(j.code); lacks != "" {
			return lacks + "; they start when a peer joins that fits", 0
		}
	}
	switch {
	case able > 0 && able < int(j.verify):
		return fmt.Sprintf("each task is for %d different peers, and %d known here have %s; it goes on when more of them join", j.verify, able, what), able
	case here && s.holder.alone != nil:
		return "a task that may have ended a peer runs alone here", able
	// A worker is free. It will take a task at once, unless large tasks are in the way.
	case here && s.holder.slots > 0 && s.holder.busy() < s.holder.slots:
		return s.whyNoRoom(capability), able
	case here && s.holder.slots == 1:
		return "the one worker of this peer is busy", able
	case here && s.holder.slots > 0:
		return fmt.Sprintf("all %d workers of this peer are busy", s.holder.slots), able
	case here:
		return fmt.Sprintf("this peer has no workers, and %s", s.whoCould(what, others)), able
	case others == 0:
		return fmt.Sprintf("no peer known here has %s, and the tasks start when one joins that has it; %s", what, s.knownFuncs()), able
	default:
		return s.whoCould(what, others), able
	}
}

// knownFuncs names the functions that known peers have, for people who have misspelt one.
func (s *Scheduler) knownFuncs() string {
	const shown = 12
	switch _, funcs := s.Able(Code{Func: "none/v1"}, shown+1); {
	case len(funcs) == 0:
		return "no functions are known"
	case len(funcs) > shown:
		return "known functions are " + strings.Join(funcs[:shown], ", ") + " and others"
	default:
		return "known functions are " + strings.Join(funcs, ", ")
	}
}

// whoCould says that the other peers which could run a task are busy, or that there are none.
func (s *Scheduler) whoCould(what string, others int) string {
	switch others {
	case 0:
		return fmt.Sprintf("no other peer known here has %s; the tasks start when one joins that has it", what)
	case 1:
		return fmt.Sprintf("the one peer known here that has %s is busy", what)
	default:
		return fmt.Sprintf("the %d peers known here that have %s are busy", others, what)
	}
}

// taskStatus makes the status of a task.
func (s *Scheduler) taskStatus(o *owned) TaskStatus {
	st := TaskStatus{
		ID: o.task.ID, Index: o.task.Index, State: o.state, Peer: s.whoHas(o),
		Running: o.running || o.state == TaskRunning, Tries: int(o.task.Attempt) + o.tries, Votes: o.votes,
	}
	if o.job.verify > 0 {
		st.Tries = o.tries
		st.Running = slices.ContainsFunc(o.copies, func(c *owned) bool { return c.running || c.state == TaskRunning })
	}
	st.Attempts = append(st.Attempts, o.attempts...)
	if n := len(o.attempts); n > 0 && o.state == TaskCancelled {
		st.Peer = o.attempts[n-1].Peer
	}
	if o.result.Attempt > 0 {
		r := o.result // which another attempt may overwrite
		st.Result = &r
		if o.state == TaskDone || o.state == TaskFailed {
			st.Peer = o.result.Peer
		}
	}
	return st
}

// Stats counts what has happened since the scheduler was made. The first four fields say what is here now.
type Stats struct {
	Queued  int // tasks that wait here, of any owner
	Running int // workers in use
	Foreign int // of both, the tasks of other peers
	Jobs    int // unfinished jobs submitted here

	Done         uint64 // attempts run to their end here
	StolenIn     uint64 // tasks that came by a steal
	StolenOut    uint64 // tasks that were given to thieves
	Steals       uint64 // steals that this peer has tried
	StealsFailed uint64 // of these, steals that brought nothing
	StealsIn     uint64 // steals that other peers have tried here
	Woken        uint64 // wake-ups received
	Reruns       uint64 // further attempts at own tasks
	Lost         uint64 // attempts at own tasks that were lost with the peer that had them
	Fatal        uint64 // own tasks that were given up because they end their peers
	Stale        uint64 // results and tasks that came too late to count
	Unknown      uint64 // results for tasks that are unknown here
	Blamed       uint64 // how often a peer was shunned, since nothing came of the tasks that it took
	Unproven     uint64 // claims and results about own tasks from peers that were never handed the attempt
	Dropped      uint64 // foreign tasks that their owners have cancelled or taken back
	Resent       uint64 // repeats of messages that were not answered
	Refused      uint64 // messages that broke the protocol or came from an earlier life

	Sent     [KindReturn + 1]uint64 // messages by kind
	Received [KindReturn + 1]uint64
}

// Stats returns the counters as they are now.
func (s *Scheduler) Stats() Stats {
	st := s.stats
	st.Queued = s.holder.queue.n
	st.Running = s.holder.busy()
	st.Foreign = s.holder.foreign
	st.Jobs = len(s.owner.order)
	return st
}

package compute

import (
	"cmp"
	"slices"
	"time"

	"github.com/chorus-net/chorus/chord"
)

// maxAttempts bounds the ended attempts that are kept of a task. The first one and the latest ones stay.
const maxAttempts = 16

// outcome applies the result of an attempt that ran at p, or here if p is nil. Only a result of the current
// attempt of an unfinished task counts. Any other changes nothing. It reports whether the result counts, or
// has counted when it came before.
func (s *Scheduler) outcome(p *peer, r *Result) bool {
	o := s.owner.tasks[r.Task]
	switch {
	case o == nil:
		s.stats.Unknown++
		return false
	// The sender does not show the token, so it was never handed this attempt.
	case p != nil && !s.proves(o, r.Attempt, r.Token):
		return false
	// Another attempt has taken over, or this result has come before. A division that was accepted once is
	// accepted again: the message is a repeat, and the parts that its sender keeps are the ones that count.
	case o.settled() || o.task.Attempt != r.Attempt:
		s.stats.Stale++
		return o.state == TaskForked && o.task.Attempt == r.Attempt && o.forker == p && len(r.Fork) > 0 && o.division == divisionOf(r)
	}
	s.keepLog(o.job, r)
	// The result came from another peer, which has shown that it answers for what it takes.
	if p != nil {
		s.redeem(p)
		s.learnCost(o.task.kind(), r.Elapsed)
	}
	switch {
	// Copies that verify a task must run at different peers.
	case o.of != nil && o.job.verify > 0 && o.answeredBy(r.Peer):
		s.endAttempt(o, r.Peer, OutcomeReturned, &Result{Err: "that peer has answered for another copy"})
		s.again(o, "")
		return false
	// A copy has divided the task.
	case o.of != nil && r.OK() && len(r.Fork) > 0:
		s.copyForked(o, r)
		return false
	case o.lacks(r):
		s.lacked(o, r)
	// The machinery failed and not the code: a worker was killed, or the function panicked. The task runs
	// again elsewhere. It fails after Config.MaxCrashes, or if the same panic comes twice in a row.
	case r.Crashed:
		o.crashes++
		s.endAttempt(o, r.Peer, OutcomeCrashed, r)
		alike := r.Panicked() && o.result.Panicked() && r.Err == o.result.Err // so it will again
		o.result = *r
		if o.crashes >= s.cfg.MaxCrashes || alike {
			s.finish(o, TaskFailed)
			break
		}
		s.again(o, r.Peer)
	// The code returned an error. The task runs again if the job allows more than one.
	case r.Err != "":
		o.errors++
		s.endAttempt(o, r.Peer, OutcomeError, r)
		o.result = *r
		if o.errors >= o.job.maxErrors {
			s.finish(o, TaskFailed)
			break
		}
		s.again(o, r.Peer)
	// The code has divided the task. A run of the same task that may still wait or go on here is no longer
	// needed.
	case len(r.Fork) > 0:
		if h := s.holder.held[o.task.ID]; h != nil {
			s.unhold(h)
		}
		s.fork(o, p, r)
		return o.state == TaskForked
	// The result does not fit into what one job may return.
	case o.job.bytes+int64(r.size()) > s.cfg.MaxJobOutput:
		r.Output, r.Err = nil, "results of the job pass the limit of "+bytesOf(s.cfg.MaxJobOutput)
		r.Code = CodeTooLarge
		s.endAttempt(o, r.Peer, OutcomeError, r)
		o.result = *r
		s.finish(o, TaskFailed)
	// The task has succeeded.
	default:
		s.endAttempt(o, r.Peer, OutcomeOK, r)
		o.result = *r
		o.job.times.add(r.Elapsed)
		if o.of == nil {
			o.job.byPeer[r.Peer]++
		}
		if o.task.isNear(r.Peer) && o.of == nil {
			o.job.near++
		}
		s.finish(o, TaskDone)
	}
	return true
}

// whoHas returns the peer that has the current attempt, as far as is known.
func (s *Scheduler) whoHas(o *owned) chord.PeerID {
	if o.at != nil {
		return o.at.id
	}
	return s.cfg.Self
}

// endAttempt records how the current attempt ended. Attempts of a copy are recorded with the task of which
// it is a copy.
func (s *Scheduler) endAttempt(o *owned, at chord.PeerID, outcome Outcome, r *Result) {
	a := Attempt{N: o.task.Attempt, Peer: at, Outcome: outcome}
	if r != nil {
		a.Err, a.Elapsed, a.Started, a.Worker = r.Err, r.Elapsed, r.Started, r.Worker
	}
	a.Left, o.left = o.left, time.Time{}
	if o.of != nil {
		a.Copy = int(o.task.Index) + 1
		o = o.of
	}
	if o.parent != nil {
		s.logPart(o, a)
	}
	if len(o.attempts) == maxAttempts {
		o.attempts = slices.Delete(o.attempts, 1, 2) // the first one tells how it began, so the second one makes room
	}
	o.attempts = append(o.attempts, a)
}

// again queues a task for its next attempt. failedAt is the peer at which it has failed, which the next
// attempt avoids; "" if no peer is to blame.
func (s *Scheduler) again(o *owned, failedAt chord.PeerID) {
	if failedAt != "" {
		o.job.trouble = Trouble{Task: o.root().task.Index, Peer: failedAt, Err: o.result.Err}
	}
	if h := s.holder.held[o.task.ID]; h != nil {
		s.unhold(h)
	}
	s.keepFailedLog(o)
	o.nextAttempt()
	o.watchNext()
	switch {
	case o.of != nil:
		o.of.tries++
		o.task.Avoid = s.siblingsAt(o)
	case failedAt != "" && !slices.Contains(o.task.Avoid, failedAt) && len(o.task.Avoid) < MaxAvoid:
		o.task.Avoid = append(slices.Clip(o.task.Avoid), failedAt)
	}
	s.setState(o, TaskQueued, nil)
	s.stats.Reruns++
	s.enqueue(&held{task: o.task}, true)
}

// finish makes a task final. If it was the last one of its job, the job is finished too.
func (s *Scheduler) finish(o *owned, state TaskState) {
	if h := s.holder.held[o.task.ID]; h != nil {
		s.unhold(h)
	}
	s.setState(o, state, nil)
	s.clear(o)
	j := o.job
	j.bytes += int64(o.result.size())
	// A copy is not counted among the tasks of its job. Its end may settle the task of which it is a copy.
	if o.of != nil {
		o.task.Input, o.task.Blob, o.task.Parts, o.task.Avoid = nil, Blob{}, nil, nil
		if j.verify == 0 {
			j.underWay--
		}
		s.copyEnded(o)
		return
	}
	s.owner.bytes -= int64(o.task.size())
	s.owner.left--
	o.task.Input, o.task.Blob, o.task.Parts, o.task.Avoid = nil, Blob{}, nil, nil
	j.left--
	if len(o.parts)+len(o.copies) > 0 {
		s.cancelParts(o)
	}
	// A part reports to the task that was divided.
	if o.parent != nil {
		s.partEnded(o)
		return
	}
	// Other tasks of the job are left.
	if j.left > 0 {
		return
	}
	j.finished = s.start.Add(s.now + s.stalled)
	j.bytes += j.frame()
	s.owner.history += j.bytes
	s.owner.frames += j.frame()
	i := slices.Index(s.owner.order, j)
	s.owner.order = slices.Delete(s.owner.order, i, i+1)
	s.owner.done = append(s.owner.done, j)
	s.out.Finished = append(s.out.Finished, j.id)
}

const (
	// Memory that a finished job takes beside its results, and what each of its tasks adds. In bytes.
	keptJob  = 2 << 10
	keptTask = 900
	// historyGrace is how long a job that has just finished may go over Config.HistoryBytes. Somebody may
	// still be reading its results. The excess is bounded by what one job may have of outputs and of tasks.
	historyGrace = 30 * time.Second
)

// frame returns the bytes that a finished job takes beside its results.
func (j *job) frame() int64 { return keptJob + int64(len(j.tasks))*keptTask }

// trimHistory forgets the jobs that finished longest ago, until the others are within the limits. It runs
// when a new job is submitted, so a driver can always read a job that has just finished. The latest one
// always stays. Whoever submits thousands of small jobs, and then asks for one after the other, is to find
// them all: so within Config.History only their size counts, and not their number.
func (s *Scheduler) trimHistory() {
	w := &s.owner
	now := s.start.Add(s.now + s.stalled)
	for len(w.done) > 1 {
		age, room := now.Sub(w.done[0].finished), s.cfg.HistoryBytes
		frames := room
		if age < historyGrace {
			frames += int64(s.cfg.MaxTasks) * keptTask
			room = frames + s.cfg.MaxJobOutput
		}
		if w.history <= room && w.frames <= frames && (len(w.done) <= s.cfg.MaxHistory || age < s.cfg.History) {
			return
		}
		s.forget(w.done[0])
	}
}

// Forget drops a finished job and its results. It reports whether there was such a job. Jobs that are
// unfinished stay.
func (s *Scheduler) Forget(id ID) bool {
	j := s.owner.jobs[id]
	if j == nil || j.left > 0 {
		return false
	}
	s.forget(j)
	return true
}

// forget removes a finished job from all tables of the owner.
func (s *Scheduler) forget(j *job) {
	w := &s.owner
	for i := range j.tasks {
		delete(w.tasks, j.tasks[i].task.ID)
	}
	delete(w.jobs, j.id)
	if i := slices.Index(w.done, j); i == 0 {
		w.done[0], w.done = nil, w.done[1:] // usually the oldest job is forgotten
	} else {
		w.done = slices.Delete(w.done, i, i+1)
	}
	w.history -= j.bytes
	w.frames -= j.frame()
}

// ownReturned queues an own task again that came back without having run. That is no failure of the task or
// of the peer.
func (s *Scheduler) ownReturned(id ID, attempt uint32, from *peer, why string) {
	o := s.owner.tasks[id]
	if o == nil || o.settled() || o.task.Attempt != attempt || o.at != from {
		return
	}
	s.endAttempt(o, from.id, OutcomeReturned, &Result{Err: why})
	s.again(o, "")
}

// byPeerSorted returns how many tasks of a job each peer has done, the highest number first.
func (j *job) byPeerSorted() []PeerCount {
	counts := make([]PeerCount, 0, len(j.byPeer))
	for p, n := range j.byPeer {
		counts = append(counts, PeerCount{p, n})
	}
	slices.SortFunc(counts, func(a, b PeerCount) int {
		return cmp.Or(cmp.Compare(b.Tasks, a.Tasks), cmp.Compare(a.Peer, b.Peer))
	})
	return counts
}

package compute

import (
	"slices"

	"github.com/chorus-net/chorus/chord"
)

// CodeLacking is the Result.Code of a crash which says that its peer cannot run this task at all, although it offers the function.
// An example is a command that is not installed there.
const CodeLacking = "unknown-function"

// lacks reports whether a result adds its peer to those that cannot run a task. Once Task.Avoid is full, it counts as any crash.
func (o *owned) lacks(r *Result) bool {
	return r.Crashed && r.Code == CodeLacking && o.of == nil && len(o.task.Avoid) < MaxAvoid && !slices.Contains(o.task.Avoid, r.Peer)
}

// lacked applies such a result. The task fails if all peers that offer its function have given one.
func (s *Scheduler) lacked(o *owned, r *Result) {
	o.lacking++
	s.endAttempt(o, r.Peer, OutcomeCrashed, r)
	o.result = *r
	if o.lacking > len(o.task.Avoid) && !s.hasUntried(&o.task, r.Peer) {
		s.finish(o, TaskFailed)
		return
	}
	s.again(o, r.Peer)
}

// awaitsUntried reports whether a task stays on the shelf of its owner, since only a busy peer may be able to run it.
func (s *Scheduler) awaitsUntried(h *held) bool {
	o := s.owner.tasks[h.task.ID]
	return h.client == nil && o != nil && o.lacking > 0 && s.hasUntried(&h.task, "")
}

// hasUntried reports whether a known peer offers the function of a task, which is not the given one and which the task does not avoid.
func (s *Scheduler) hasUntried(t *Task, but chord.PeerID) bool {
	capability := t.Code.Cap()
	untried := func(id chord.PeerID) bool { return id != but && !slices.Contains(t.Avoid, id) }
	if s.holder.slots > 0 && s.holder.queue.has(capability) && untried(s.cfg.Self) {
		return true
	}
	for _, p := range s.peers.all {
		if p.can(capability) && untried(p.id) {
			return true
		}
	}
	return false
}

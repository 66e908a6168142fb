package compute

import (
	"slices"
	"time"
)

// Waits tells whether a run of Output.Run now waits for other tasks. While it does, its worker takes other tasks. When it no longer
// does, it gets the next free worker, and is then named in Output.Resume. The driver bounds how many runs wait.
func (s *Scheduler) Waits(now time.Time, ref Ref, waits bool) Output {
	s.advance(now)
	w := &s.holder
	switch h := w.running[run{ref.Task, ref.Attempt}]; {
	case h == nil || h.gate != gateOpen: // it has ended meanwhile
	case waits:
		if !h.waiting {
			h.waiting = true
			w.waiting++
		}
		w.forget(h)
	case !h.waiting:
		s.out.Resume = append(s.out.Resume, h.task.ref())
	case !slices.Contains(w.resuming, h):
		w.resuming = append(w.resuming, h)
	}
	return s.settle()
}

// busy returns the number of runs that have a worker.
func (w *holder) busy() int { return len(w.running) - w.waiting }

// forget ends the claims of a run on other workers than the one that it has: to get one back, and to have all to itself.
func (w *holder) forget(h *held) {
	if w.alone == h {
		w.alone = nil
	}
	if h.waiting {
		w.resuming = slices.DeleteFunc(w.resuming, func(x *held) bool { return x == h })
	}
}

// resumeTasks gives free workers to the runs whose wait is over. They come before all tasks in the queue, also while this peer stops.
func (s *Scheduler) resumeTasks() {
	w := &s.holder
	for len(w.resuming) > 0 && w.alone == nil {
		h := w.resuming[0]
		if w.slots-w.busy()-s.extraCores() < max(1, int(h.takes.parse()[Cores])) {
			return
		}
		w.resuming = w.resuming[1:]
		h.waiting = false
		w.waiting--
		s.out.Resume = append(s.out.Resume, h.task.ref())
	}
}

// vacate removes a run, and frees its worker.
func (s *Scheduler) vacate(h *held) {
	w := &s.holder
	delete(w.running, run{h.task.ID, h.task.Attempt})
	s.fit.end(run{h.task.ID, h.task.Attempt})
	w.forget(h)
	if h.waiting {
		h.waiting = false
		w.waiting--
	}
	if h.gate != gateOpen {
		s.ungate(h)
	}
}

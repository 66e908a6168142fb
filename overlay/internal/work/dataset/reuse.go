package dataset

import (
	"sync"
	"time"

	"github.com/chorus-net/chorus/overlay/internal/work/steps"
)

// keepIdle is how long peers keep a broadcast after the last run that has used it.
const keepIdle = time.Minute

// reuse is what an owner knows of a parameter that its runs broadcast. Most are used once, and go with their run. The second run keeps the
// broadcast, so that peers neither fetch nor decode it for the runs after it.
type reuse struct {
	mu    sync.Mutex
	seen  bool        // a run has used it
	kept  *steps.Kept // nil: the next run broadcasts it
	users int         // runs that are under way
	idle  *time.Timer // drops kept; nil while there are users
}

// reuseAt returns what a peer knows of a parameter.
func (p *Param) reuseAt(peer *Peer) *reuse {
	r, _ := p.reuses.LoadOrStore(peer, new(reuse))
	return r.(*reuse)
}

// reuseBroadcasts has the plan read the broadcasts that peers have already, and keep those that it is the second to use. Call done before
// the run is closed. The run may be nil, if it has not begun.
func (pl *planner) reuseBroadcasts() (done func(*steps.Run)) {
	for param, step := range pl.params {
		kept, seen := param.reuseAt(pl.peer).begin()
		if kept == nil {
			pl.steps[step].Keep = seen
			continue
		}
		pl.steps[step].Given, pl.steps[step].About = [][]byte{}, pl.steps[step].About+", kept by an earlier run"
		for i := range pl.steps {
			for k, read := range pl.steps[i].Reads {
				if read.Kept == nil && read.Step == step {
					pl.steps[i].Reads[k].Kept = kept
				}
			}
		}
	}
	return func(run *steps.Run) {
		for param, step := range pl.params {
			var kept *steps.Kept
			if run != nil { // the blocks of a broadcast are given, so they are whole even if the run has failed
				kept = run.Kept(step)
			}
			param.reuseAt(pl.peer).end(kept)
		}
	}
}

// begin notes a run. It returns the broadcast, which stays until end is called, and whether a run has used it before.
func (r *reuse) begin() (kept *steps.Kept, seen bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.users++; r.idle != nil {
		r.idle.Stop()
		r.idle = nil
	}
	seen, r.seen = r.seen, true
	return r.kept, seen
}

// end notes the end of a run, and takes the broadcast that it has kept, which may be nil.
func (r *reuse) end(kept *steps.Kept) {
	r.mu.Lock()
	if r.kept == nil {
		r.kept, kept = kept, nil
	}
	if r.users--; r.users == 0 && r.kept != nil {
		var idle *time.Timer
		idle = time.AfterFunc(keepIdle, func() {
			r.mu.Lock()
			unused := r.kept
			expired := r.idle == idle // else a run has begun meanwhile
			if expired {
				r.kept, r.idle = nil, nil
			}
			r.mu.Unlock()
			if expired {
				unused.Drop()
			}
		})
		r.idle = idle
	}
	r.mu.Unlock()
	if kept != nil { // another run was faster
		kept.Drop()
	}
}

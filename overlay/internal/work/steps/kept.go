package steps

import (
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/work/blocks"
)

// ErrDropped is the error of a plan that reads a Kept which was dropped, or is another peer's.
var ErrDropped = &client.Error{
	Code: client.CodeNotFound, Message: "a plan reads a result that was dropped, or that another node keeps", Fix: "compute it again at this node",
}

// Kept is the result of a step that outlives its run, until Drop or the end of this peer. Later plans read it by Read.Kept. If some of its
// blocks are lost, the run that needs them computes them again. Any goroutine may use it.
type Kept struct {
	steps        *Steps
	stage        *stage // nil once it is dropped; Steps.graph guards it
	tasks, parts int
	bytes, rows  int64
}

// Kept returns the result of a step that has Keep set, and nil for any other. Call it before Close, and after Wait or Outputs has
// succeeded unless the blocks are given. Each result of a call has to be dropped.
func (r *Run) Kept(step int) *Kept {
	r.steps.graph.Lock()
	defer r.steps.graph.Unlock()
	if r.held == nil || !r.stages[step].Keep {
		return nil
	}
	s := r.stages[step]
	s.refs++
	s.fixed = true
	k := &Kept{steps: r.steps, stage: s, tasks: s.width, parts: s.Parts}
	for i := range s.tasks {
		k.bytes, k.rows = k.bytes+s.tasks[i].size(), k.rows+s.tasks[i].Rows
	}
	return k
}

// Tasks returns how many tasks a step has that reads the result ByTask.
func (k *Kept) Tasks() int { return k.tasks }

// Parts returns how many parts each block has.
func (k *Kept) Parts() int { return k.parts }

// Bytes returns the size of all blocks.
func (k *Kept) Bytes() int64 { return k.bytes }

// Rows returns how many rows the tasks have counted.
func (k *Kept) Rows() int64 { return k.rows }

// Drop gives the result up. Its blocks go once no run and no other kept result may need them. Calls after the first do nothing.
func (k *Kept) Drop() {
	k.steps.graph.Lock()
	s := k.stage
	k.stage = nil
	k.steps.graph.Unlock()
	if s != nil {
		k.steps.release(s)
	}
}

// hold returns the stage with one more reference, or nil if a plan of s cannot read it.
func (k *Kept) hold(s *Steps) *stage {
	k.steps.graph.Lock()
	defer k.steps.graph.Unlock()
	if k.stage == nil || k.steps != s {
		return nil
	}
	k.stage.refs++
	return k.stage
}

// OnGone has a function called with each block that leaves this peer, from any goroutine. It is for those who keep blocks decoded.
func (s *Steps) OnGone(gone func(blocks.Key)) { s.blocks.OnGone(gone) }

// Has reports whether this peer has a block. If so, the functions of OnGone will be told when it goes.
func (s *Steps) Has(key blocks.Key) bool { return s.blocks.Has(key) }

package steps

import (
	"errors"
	"fmt"
	"slices"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/compute/shuffle"
	"github.com/chorus-net/chorus/overlay/client"
)

// ErrNotRepeatable is in the error of a run whose function gave another result the second time, after the first one was used.
var ErrNotRepeatable = errors.New("a function does not give the same result each time")

// stage is a step as its owner knows it: which of its blocks exist, and where. The stages of all runs of a peer are one graph, which
// Steps.graph guards. The methods here do no I/O.
type stage struct {
	// These fields do not change.
	Step
	number int       // in its plan
	older  bool      // see older.go
	width  int       // tasks before heavy parts are divided
	pieces [][]piece // of each task; nil: it has no inputs of its own
	shared []piece   // inputs of all tasks
	heavy  int64     // a part of up to twice so many bytes is not divided; 0: none is
	space  *space

	reads   []edge    // nil once it is saved
	readers []*stage  // whose reads name it
	tasks   []written // nil once it is released
	shares  []share   // of each task; nil until that is decided
	served  bool      // the owner serves its inputs
	refs    int       // readers, runs and Kepts that need it
	spoiled int       // counts how often its tasks were spoiled, so that results of earlier inputs are told apart
	fixed   bool      // its blocks were used in a way that cannot be undone, so they must not change
	saved   bool      // the owner has all its blocks, so it needs no lineage
}

// edge is a Read of a stage.
type edge struct {
	from   *stage
	how    How
	spread bool
	tables map[string]bool
}

// readers returns how many tasks a stage must have that reads by part or by task.
func (e edge) readers() int {
	if e.how == ByPart {
		return e.from.Parts
	}
	return e.from.width
}

// written is what a task has written.
type written struct {
	holders []chord.PeerID // who has the block as a file
	atOwner bool           // the owner serves the block too, and does not lose it
	block   []byte         // its name
	index   shuffle.Index  // it stays when the block is lost; nil: there is nothing to compare a new block with
	data    []byte         // the block itself, if it is inline
	inline  bool
	ran     bool    // the task had a result before
	stale   bool    // its inputs have changed, and index is only there for the comparison
	shown   bool    // the block was handed out
	settled bool    // no block is needed: the task has failed, or its block was handed out and dropped
	ms      float64 // how long the task ran
	note    []byte
	result  *client.TaskResult // of a task of a last step, until it is handed out
	figures
}

// exists reports whether the task need not run.
func (w *written) exists() bool { return w.atOwner || w.settled || len(w.holders) > 0 }

// failed reports whether the task has ended without a block.
func (w *written) failed() bool { return w.settled && w.index == nil }

// size returns the bytes of the block.
func (w *written) size() (size int64) {
	for i := range w.index {
		size += w.index[i].Length
	}
	return size
}

// addHolder notes that a peer has a copy of the block.
func (w *written) addHolder(peer chord.PeerID) {
	if len(w.holders) < compute.MaxNear && !slices.Contains(w.holders, peer) {
		w.holders = append(slices.Clip(w.holders), peer)
	}
}

// dropHolders forgets the copies of some peers. It leaves the old slice as it is, which a job may still have.
func (w *written) dropHolders(gone func(chord.PeerID) bool) {
	if slices.ContainsFunc(w.holders, gone) {
		w.holders = slices.DeleteFunc(slices.Clone(w.holders), gone)
	}
}

// isEmpty reports whether nobody needs to read a part of a block of the stage.
func (s *stage) isEmpty(p *shuffle.Part) bool { return p.Length == 0 || s.Sorted && p.Records == 0 }

// missing returns the tasks with some numbers (nil: all) that have to run. It first forgets the copies of peers that are gone.
func (s *stage) missing(numbers []int, gone func(chord.PeerID) bool) (list []int) {
	look := func(i int) {
		if s.tasks[i].dropHolders(gone); !s.tasks[i].exists() {
			list = append(list, i)
		}
	}
	for i := 0; numbers == nil && i < len(s.tasks); i++ {
		look(i)
	}
	for _, number := range numbers {
		for _, i := range s.tasksOf(number) {
			look(i)
		}
	}
	return list
}

// needs returns the numbers of the tasks of e.from whose blocks some tasks read; nil: all.
func (s *stage) needs(e edge, tasks []int) (numbers []int) {
	if e.how != ByTask {
		return nil
	}
	for _, i := range tasks {
		numbers = append(numbers, s.partOf(i))
	}
	slices.Sort(numbers)
	return slices.Compact(numbers)
}

// ready reports whether all blocks exist that some tasks read.
func (s *stage) ready(tasks []int, gone func(chord.PeerID) bool) bool {
	return !slices.ContainsFunc(s.reads, func(e edge) bool { return len(e.from.missing(s.needs(e, tasks), gone)) > 0 })
}

// eachBlock calls visit with each block that a task reads by one of the reads, and the part of it.
func (s *stage) eachBlock(task, read int, visit func(from int, w *written, p *shuffle.Part)) {
	e, number := s.reads[read], s.partOf(task)
	if e.how == ByTask {
		for _, i := range e.from.tasksOf(number) {
			visit(i, &e.from.tasks[i], &e.from.tasks[i].index[0])
		}
		return
	}
	for i := range e.from.tasks {
		w := &e.from.tasks[i]
		if e.how == Whole {
			visit(i, w, &w.index[0])
		} else if p := &w.index[number]; !e.from.isEmpty(p) && !s.leavesOut(task, read, i) {
			visit(i, w, p)
		}
	}
}

// accept makes w the block of a task. If that differs from its earlier block, all tasks that were computed from the earlier one have to
// run again, and spoil is called with each of them.
func (s *stage) accept(task int, w written, spoil func(*stage, int)) error {
	old := &s.tasks[task]
	changed := func(part int) bool { return w.index == nil || old.index[part].Sum != w.index[part].Sum }
	differs := false
	for part := range old.index {
		differs = differs || changed(part)
	}
	switch {
	// The outputs of a list do not depend on each other, so the one that was handed out stands, whatever the task gives now.
	case differs && (s.fixed || old.shown) && !s.MayFail:
		return &client.Error{
			Code: client.CodeTaskFailed, Err: ErrNotRepeatable,
			Message: fmt.Sprintf("%s does not give the same each time: a peer was lost, and part %d of %s has other rows now that it was done again", s.Func, task, s.Name),
			Fix:     "let its functions depend on their arguments alone: no clock, no random numbers, no order of Go maps",
		}
	case differs:
		s.spoilReaders(task, changed, spoil)
	case old.index != nil && old.exists(): // two runs have made it again at the same time
		return nil
	}
	w.ran, w.shown = true, old.shown
	*old = w
	return nil
}

// spoilReaders has all tasks run again that have read the changed parts of a task's block, and those that have read theirs.
func (s *stage) spoilReaders(task int, changed func(part int) bool, spoil func(*stage, int)) {
	for _, reader := range s.readers {
		reader.spoiled++
		for _, e := range reader.reads {
			for i := 0; e.from == s && i < len(reader.tasks); i++ {
				w, number := &reader.tasks[i], reader.partOf(i)
				if w.index == nil || w.stale || e.how == ByPart && !changed(number) || e.how == ByTask && number != s.partOf(task) {
					continue
				}
				reader.forget(i)
				spoil(reader, i)
				reader.spoilReaders(i, func(int) bool { return true }, spoil)
			}
		}
	}
}

// forget gives up the block of a task, whose inputs have changed. If the block must not change, its index stays for the comparison.
func (s *stage) forget(task int) {
	w := &s.tasks[task]
	now := written{ran: w.ran, shown: w.shown}
	if s.fixed || w.shown {
		now.index, now.stale = w.index, true
	}
	*w = now
}

// fix notes that the blocks of a stage must not change, and so neither those that it was computed from.
func (s *stage) fix() {
	for _, e := range s.reads {
		if !e.from.fixed {
			e.from.fixed = true
			e.from.fix()
		}
	}
}

// cutLineage notes that the owner has all blocks of a stage. It returns the stages that nobody needs any more.
func (s *stage) cutLineage() (released []*stage) {
	s.fix()
	s.saved, s.fixed = true, true
	for i := range s.tasks {
		s.tasks[i].atOwner = true
	}
	return s.unlink()
}

// link makes a new stage a reader of those that it reads.
func (s *stage) link() {
	s.tasks = make([]written, s.width)
	for _, e := range s.reads {
		if e.from.refs++; !slices.Contains(e.from.readers, s) {
			e.from.readers = append(e.from.readers, s)
		}
	}
}

// unlink undoes link, and returns the stages that nobody needs any more.
func (s *stage) unlink() (released []*stage) {
	for _, e := range s.reads {
		e.from.readers = slices.DeleteFunc(e.from.readers, func(x *stage) bool { return x == s })
		released = append(released, e.from.unref()...)
	}
	s.reads = nil
	return released
}

// unref takes a reference away, and returns the stages that nobody needs any more.
func (s *stage) unref() (released []*stage) {
	if s.refs--; s.refs > 0 {
		return nil
	}
	s.tasks = nil
	return append(s.unlink(), s)
}

// lineage returns the longest chain of stages that are not saved and end in s, and how long all their tasks ran, in milliseconds.
func (s *stage) lineage() (depth int, ms float64) {
	depths := make(map[*stage]int)
	var visit func(*stage) int
	visit = func(x *stage) int {
		if depth, seen := depths[x]; seen || x.saved {
			return depth
		}
		for i := range x.tasks {
			ms += x.tasks[i].ms
		}
		depth := 0
		for _, e := range x.reads {
			depth = max(depth, visit(e.from))
		}
		depths[x] = depth + 1
		return depth + 1
	}
	depth = visit(s)
	return depth, ms
}

package steps

import (
	"errors"
	"slices"

	"github.com/chorus-net/chorus/compute/shuffle"
)

// This file is all that the engine keeps for the release a2b18ca, which knew only a map step and a reduce step.
//
// Any peer that has a function may steal its tasks, and an owner does not know all peers. So a plan is marked as older if a peer of that
// release may have its function, or may take over its durable job. Its tasks, results and journal entries are translated here on their way
// out, and those of older peers on their way in. Its two steps keep their blocks under one ID, since an older task names only one.

type mapTask struct {
	Number int     `json:"number"`
	Parts  int     `json:"parts"`
	Pieces []piece `json:"pieces"`
}

type reduceTask struct {
	Number int          `json:"number"`
	Peers  [][]byte     `json:"peers"`
	Blocks []blockRange `json:"blocks"`
	Shared []piece      `json:"shared,omitempty"`
}

// shareSpace gives all stages of an older run the space of the run itself. Call it before they are used.
func (r *Run) shareSpace() {
	common := &space{id: r.id}
	for _, s := range r.stages {
		if s.older {
			s.space = common
			r.locked(func() { r.steps.use(s) })
		}
	}
}

// older returns a task as older peers read it. They can neither write nor be sent blocks that are inline.
func (t *task) older() *task {
	old, step := *t, t.Step
	if old.Step = nil; len(step.Reads) == 0 {
		old.Map = &mapTask{Number: step.Number, Parts: step.Parts, Pieces: step.Pieces}
		return &old
	}
	old.Reduce = &reduceTask{Number: step.place(), Peers: step.Peers, Blocks: slices.Clone(step.Reads[0].Blocks), Shared: step.Pieces}
	for i := range old.Reduce.Blocks {
		old.Reduce.Blocks[i].Rows = 0
	}
	return &old
}

// readOlder sets the Step of a task that has come in the older form. It reports false if the task has several forms.
func (t *task) readOlder() bool {
	switch m, r := t.Map, t.Reduce; {
	case m == nil && r == nil:
	case t.Step != nil || m != nil && r != nil:
		return false
	case m != nil:
		t.Step = &stepTask{Sorted: true, Number: m.Number, Parts: m.Parts, Pieces: m.Pieces}
	default:
		t.Step = &stepTask{Sorted: true, Number: r.Number, Parts: 1, Pieces: r.Shared, Peers: r.Peers, Reads: []taskRead{{Run: t.Run, Blocks: r.Blocks}}}
	}
	return true
}

// blockKind returns the word that goes into the name of a task's block. Peers of both releases must get the same name, to verify each other.
func (t *task) blockKind() string {
	switch {
	case t.Map != nil:
		return "map"
	case t.Reduce != nil:
		return "reduce"
	}
	return stepKind
}

// answerOlder puts the result of a task into the form in which the task has come.
func (t *task) answerOlder(r *result) {
	if t.Map == nil && t.Reduce == nil {
		return
	}
	for _, m := range r.Missed {
		r.Lost = append(r.Lost, m.Task)
	}
	if r.Missed = nil; t.Verified {
		r.Figures = figures{}
	}
}

// readOlder sets Missed of the result of a task that was sent in the older form.
func (r *result) readOlder(t *stepTask) {
	for _, task := range r.Lost {
		m := miss{Task: task} // checkMisses refuses it if the task has no such block
		if len(t.Reads) > 0 {
			if i := slices.IndexFunc(t.Reads[0].Blocks, func(x blockRange) bool { return x.Task == task }); i >= 0 {
				m.Peer = t.Peers[t.Reads[0].Blocks[i].Peer]
			}
		}
		r.Missed = append(r.Missed, m)
	}
}

// older puts an entry of a journal into the form that older owners read.
func (e *entry) older() { e.Reduce, e.Step = e.Step > 0, 0 }

// readOlder undoes older.
func (e *entry) readOlder() {
	if e.Reduce {
		e.Step = 1
	}
}

// readOlder makes the Plan of a durable run that is stored as a Spec. The Spec's inputs must have their sources.
func (d *durableSpec) readOlder() (err error) {
	if d.Spec == nil {
		return nil
	}
	if d.Plan != nil || d.Spec.Parts < 0 || d.Spec.Parts > shuffle.MaxParts {
		return errors.New("its description is not valid")
	}
	if d.Plan, d.Sizes, err = d.Spec.plan(d.Sizes); err == nil {
		d.Plan.older = true
	}
	return err
}

package steps

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/overlay/internal/work/blocks"
)

// Output is what a task of the last step of a Plan has written. A durable run stores it as JSON: add fields, never rename one.
type Output struct {
	Task int               `json:"task"` // see Task.Number
	Data *io.SectionReader `json:"-"`    // the block, whole and checked; valid until the next Output
	Rows int64             `json:"rows,omitempty"`
	Note []byte            `json:"note,omitempty"`
	// Result says how the task ended, without its Output. Its Err is not nil only if the step may fail.
	Result client.TaskResult `json:"result"`
}

// Outputs runs the plan, and returns the output of each task of the last step once: as the tasks end or, if inOrder is set, by their
// numbers. A block that is lost before it is returned is made again. Afterwards it goes, unless the step is kept. So the outputs can
// be read once. An error ends them.
func (r *Run) Outputs(ctx context.Context, inOrder bool) iter.Seq2[*Output, error] {
	return func(yield func(*Output, error) bool) {
		err := r.outputs(ctx, inOrder, yield)
		r.end(err)
		if err != nil && !errors.Is(err, errEnough) {
			yield(nil, err)
		}
	}
}

// outlet hands out the blocks of the last stage of a run.
type outlet struct {
	*Run
	yield   func(*Output, error) bool
	inOrder bool
	queue   []int        // tasks that come next
	done    map[int]bool // tasks that were handed out
	busy    bool         // it is handing one out, and may be running tasks for that
}

func (r *Run) outputs(ctx context.Context, inOrder bool, yield func(*Output, error) bool) error {
	if r.last.Parts != 1 || r.last.Sorted {
		return mesh.Usage("%s writes its blocks for another step, so they are no outputs", r.last.Name)
	}
	o := &outlet{Run: r, yield: yield, inOrder: inOrder, done: make(map[int]bool)}
	r.ended = func(task int) error {
		if !inOrder {
			o.queue = append(o.queue, task)
		}
		return o.flush(ctx, false)
	}
	defer func() { r.ended = nil }()
	if err := r.work(ctx); err != nil {
		return err
	}
	if err := o.flush(ctx, true); err != nil {
		return err
	}
	return r.work(ctx) // the last blocks that were made again may have spoiled some that were handed out, and that is an error
}

// flush hands out the blocks whose turn it is. all says that no task is under way any more.
func (o *outlet) flush(ctx context.Context, all bool) error {
	if o.busy {
		return nil
	}
	o.busy = true
	defer func() { o.busy = false }()
	if o.inOrder && o.queue == nil || all {
		o.queue = []int{}
		o.locked(func() {
			for number := range o.last.width {
				o.queue = append(o.queue, o.last.tasksOf(number)...)
			}
		})
	}
	for ; len(o.queue) > 0; o.queue = o.queue[1:] {
		task, ran := o.queue[0], false
		if o.locked(func() { ran = o.last.tasks[task].ran }); !ran && !all {
			return nil
		}
		if o.done[task] {
			continue
		}
		o.done[task] = true
		if err := o.handOut(ctx, task); err != nil {
			return err
		}
	}
	return nil
}

// handOut fetches the block of a task, and yields it.
func (o *outlet) handOut(ctx context.Context, task int) error {
	s := o.last
	w, data, err := o.fetchBlock(ctx, s, task)
	if err != nil {
		return err
	}
	defer data.Close()
	out := &Output{Data: io.NewSectionReader(data, 0, w.size()), Rows: w.Rows, Note: w.note, Result: client.TaskResult{State: "done"}}
	if w.result != nil {
		out.Result = *w.result
	}
	drop := !s.Keep && o.journal == nil // the next owner of a durable run needs all blocks
	o.locked(func() {
		now := &s.tasks[task]
		out.Task, now.shown = s.partOf(task), true
		if drop {
			*now = written{index: now.index, ran: true, shown: true, settled: true}
		}
	})
	out.Result.Index = out.Task
	if drop && len(w.holders) > 0 && s.shares == nil { // two shares of a part may have written the same block
		o.steps.blocks.RemoveAt(w.holders, blocks.Key{Run: s.space.id, Name: wire.BlockName(w.block)})
	}
	if !o.yield(out, nil) {
		return errEnough
	}
	return nil
}

// fetchBlock returns the block of a task, whole and checked. It runs tasks if the block is lost. The caller closes the bytes.
func (r *Run) fetchBlock(ctx context.Context, s *stage, task int) (written, *fetched, error) {
	for range maxRounds {
		var w written
		if r.locked(func() { w = s.tasks[task] }); !w.exists() {
			if err := r.have(ctx, s, r.lostWith(s, task)); err != nil {
				return w, nil, err
			}
			continue
		}
		if w.settled && !w.failed() {
			return w, nil, mesh.Usage("the outputs of a run can be read once")
		}
		data, err := r.steps.readBlock(ctx, s, &w)
		if !errors.Is(err, blocks.ErrGone) {
			return w, data, err
		}
		r.lose(s, task, &w, err)
	}
	return written{}, nil, errLostOften()
}

// source returns the peer that is asked for a block.
func (s *Steps) source(w *written) chord.PeerID {
	if len(w.holders) == 0 || slices.Contains(w.holders, s.mesh.Self.Peer) {
		return s.mesh.Self.Peer
	}
	return w.holders[0]
}

// lostWith returns the number of a task whose block is lost, and those of all others that have lost theirs before they were handed out. They
// run again together, and not one after another.
func (r *Run) lostWith(s *stage, task int) (numbers []int) {
	gone := r.steps.gone()
	r.locked(func() {
		for _, i := range s.missing(nil, gone) {
			if w := &s.tasks[i]; i == task || w.ran && !w.shown {
				numbers = append(numbers, s.partOf(i))
			}
		}
	})
	slices.Sort(numbers)
	return append([]int{}, slices.Compact(numbers)...) // nil would stand for all
}

// errUnserved says that a peer does not have a block or does not answer, and not that the block is damaged.
var errUnserved = fmt.Errorf("%w from its peer", blocks.ErrGone)

// lose notes that the source of a block did not give it, for a reason. A peer that does not serve one block has lost the others too.
func (r *Run) lose(s *stage, task int, w *written, reason error) {
	peer := r.steps.source(w)
	gone := func(p chord.PeerID) bool { return p == peer }
	r.locked(func() {
		if s.tasks[task].dropHolders(gone); errors.Is(reason, errUnserved) {
			s.missing(nil, gone)
		}
	})
}

// readBlock fetches a block that is not sorted to its owner. The error wraps blocks.ErrGone if its source does not give it.
func (s *Steps) readBlock(ctx context.Context, x *stage, w *written) (*fetched, error) {
	if w.inline || w.failed() {
		return &fetched{ReaderAt: memory(w.data)}, nil
	}
	data, err := s.fetchRanges(ctx, x.space.id, s.mesh.Self.Peer, [][]byte{[]byte(s.source(w))}, []blockRange{{Name: w.block, Size: w.size()}})
	switch {
	case err != nil:
		return nil, err
	case len(data.lost) > 0:
		return nil, errUnserved
	}
	if err := verifyAll(data, w.index); err != nil {
		data.Close()
		return nil, err
	}
	return data, nil
}

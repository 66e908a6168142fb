package steps

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute/shuffle"
	"github.com/chorus-net/chorus/overlay/client"
)

// resume replays an earlier owner's journal, and takes over the blocks that still exist.
func (r *Run) resume(ctx context.Context, head *journalHead) error {
	saved := make([][]entry, len(head.Saved))
	err := r.steps.mesh.Each(ctx, len(saved), func(ctx context.Context, i int) error {
		file := r.steps.openFile(ctx, r.journal.job.ID, head.Saved[i].Name, head.Saved[i].Size)
		defer file.Close()
		b, err := io.ReadAll(io.NewSectionReader(file, 0, head.Saved[i].Size)) // allocates only for bytes that exist
		if err != nil {
			return err
		}
		return json.Unmarshal(b, &saved[i])
	})
	if err != nil {
		return err
	}
	var released []*stage
	r.locked(func() {
		for _, e := range slices.Concat(saved...) {
			var more []*stage
			if more, err = r.replay(&e); err != nil {
				return
			}
			released = append(released, more...)
		}
	})
	r.steps.remove(released)
	if err != nil {
		return err
	}
	before := &head.Stats
	r.stats.Again, r.stats.Moved, r.stats.Jobs, r.stats.MedianRecords = before.Again, before.Moved, before.Jobs, before.MedianRecords
	for i, row := range before.Steps[:min(len(before.Steps), len(r.stats.Steps))] {
		r.change(r.stages[i], func(own *client.StepStats) {
			row.Planned = max(row.Planned, own.Planned) // earlier releases do not save it
			*own = row
		})
	}
	r.takeBlocks(ctx)
	return nil
}

// takeBlocks tells the holders of blocks who the owner is, and forgets the blocks of those that have none left.
func (r *Run) takeBlocks(ctx context.Context) {
	type holding struct {
		space *space
		peer  chord.PeerID
	}
	var all []holding
	has := make(map[holding]bool)
	gone := r.steps.gone()
	r.locked(func() {
		for _, s := range r.stages {
			s.missing(nil, gone)
			for i := range s.tasks {
				for _, peer := range s.tasks[i].holders {
					if h := (holding{s.space, peer}); !has[h] {
						all, has[h] = append(all, h), true
					}
				}
			}
		}
	})
	answers := make([]bool, len(all))
	_ = r.steps.mesh.Each(ctx, len(all), func(ctx context.Context, i int) (err error) {
		if answers[i], err = r.steps.blocks.TakeFrom(ctx, all[i].space.id, all[i].peer); err != nil {
			r.steps.mesh.Log.Debug("take blocks over", "peer", r.steps.mesh.FormatID(all[i].peer), "err", err)
		}
		return nil // the tasks of its blocks run again
	})
	r.locked(func() {
		for i, h := range all {
			if has[h] = answers[i]; has[h] {
				h.space.peers[h.peer] = true
			}
		}
		for _, s := range r.stages {
			s.missing(nil, func(peer chord.PeerID) bool { return !has[holding{s.space, peer}] })
		}
	})
}

// replay applies an entry of the journal, and returns the stages that nobody needs any more. The caller holds the lock.
func (r *Run) replay(e *entry) (released []*stage, err error) {
	e.readOlder()
	if e.Step < 0 || e.Step >= len(r.stages) {
		return nil, fmt.Errorf("a durable run of %d steps has saved one with number %d", len(r.stages), e.Step)
	}
	s := r.stages[e.Step]
	if s.refs == 0 || s.saved {
		return nil, nil
	}
	r.steps.use(s)
	switch {
	case e.Shares != nil:
		if len(e.Shares) < len(s.tasks) || slices.ContainsFunc(e.Shares, func(x share) bool { return x.Part < 0 || x.Part >= s.width }) {
			return nil, fmt.Errorf("a durable run has saved shares that do not fit %s", s.Name)
		}
		s.setShares(e.Shares)
	case e.Saved != 0:
		if slices.ContainsFunc(s.tasks, func(w written) bool { return w.index == nil }) {
			return nil, fmt.Errorf("a durable run has saved %s before all its tasks", s.Name)
		}
		r.serveSaved(s, e.Saved)
		return s.cutLineage(), nil
	case e.Task < 0 || e.Task >= len(s.tasks):
		return nil, fmt.Errorf("a durable run of %d tasks has saved one with number %d", len(s.tasks), e.Task)
	case e.Failed:
		s.tasks[e.Task] = written{ran: true, settled: true, result: e.Result}
	case len(e.Peer) == 0 && !e.Inline:
		s.forget(e.Task)
	default:
		return nil, r.replayBlock(s, e)
	}
	return nil, nil
}

// replayBlock applies an entry that names a block.
func (r *Run) replayBlock(s *stage, e *entry) (err error) {
	w := written{block: e.Block, inline: e.Inline, atOwner: e.Inline, data: e.Data, ran: true, ms: e.MS, note: e.Note, result: e.Result}
	if w.index, err = shuffle.DecodeIndex(e.Index); err != nil || s.checkBlock(&w) != nil {
		return fmt.Errorf("a durable run has saved a block that none of its tasks can have written: %w", errors.Join(errTask, err))
	}
	for i := range w.index {
		w.Rows += w.index[i].Records
	}
	if w.inline {
		r.steps.serve(s, &w)
	} else {
		w.holders = []chord.PeerID{chord.PeerID(e.Peer)}
	}
	s.tasks[e.Task] = w
	r.keepNote(s, e.Task, w.note)
	return nil
}

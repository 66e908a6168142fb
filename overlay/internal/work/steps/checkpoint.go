package steps

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/work/blocks"
)

const (
	// A stage is saved if leastDepth stages or more lead to it, and they ran for saveTimes as long as saving takes. It is saved in any
	// case if mostDepth lead to it.
	leastDepth, mostDepth = 4, 32
	saveTimes             = 10
	// fatalDepth is the lineage at which a run ends whose owner has no room to save it.
	fatalDepth = 256
	// Saving is taken to need msOfBlock for each block, and one millisecond for bytesOfMS. In the ring it takes ringTimes as long.
	msOfBlock, bytesOfMS, ringTimes = 1, 100_000, 10
)

// checkpoint saves a stage that has all its blocks, if that is worth it. The stages that it was computed from then go. It reports whether
// it found a block lost.
func (r *Run) checkpoint(ctx context.Context, s *stage) (lost bool, err error) {
	var all []written
	var depth, spoiled int
	r.locked(func() {
		if depth = r.worthSaving(s); depth > 0 {
			all, spoiled = slices.Clone(s.tasks), s.spoiled
		}
	})
	if depth == 0 {
		return false, nil
	}
	gone := make([]bool, len(all))
	err = r.steps.mesh.EachAbreast(ctx, len(all), parallelCopies, func(ctx context.Context, i int) error {
		err := r.save(ctx, s, i, &all[i])
		if gone[i] = errors.Is(err, blocks.ErrGone); gone[i] {
			r.lose(s, i, &all[i], err)
			return nil
		}
		return err
	})
	switch {
	case errors.Is(err, blocks.ErrNoRoom) && depth < fatalDepth:
		return false, nil // the lineage serves as well, and a later stage may be smaller
	case err != nil:
		return false, fmt.Errorf("save the result of %d steps at the peer that owns their run: %w", depth, err)
	case slices.Contains(gone, true):
		return true, nil
	}
	var released []*stage
	r.locked(func() {
		for i := range all { // another run may have made a block again meanwhile
			if s.saved || s.spoiled != spoiled || !slices.Equal(s.tasks[i].block, all[i].block) {
				return
			}
		}
		if r.journal != nil {
			r.serveSaved(s, r.journal.job.Epoch)
			r.journal.saved(s)
		}
		released = s.cutLineage()
	})
	r.steps.remove(released)
	return false, nil
}

// worthSaving returns the length of the lineage of a stage that is to be saved now, and 0 for any other. Sorted blocks are never
// saved, since their sums are not those of their bytes. The caller holds the lock.
func (r *Run) worthSaving(s *stage) (depth int) {
	if s.saved || s.Sorted || s == r.last && !s.Keep {
		return 0
	}
	var cost float64 // in milliseconds
	for i := range s.tasks {
		switch w := &s.tasks[i]; {
		case !w.exists():
			return 0
		case !w.inline:
			cost += msOfBlock + float64(w.size())/bytesOfMS
		}
	}
	if r.journal != nil {
		cost *= ringTimes
	}
	depth, ms := s.lineage()
	if cost == 0 || depth >= mostDepth || depth >= leastDepth && ms >= saveTimes*cost {
		return depth
	}
	return 0
}

// save copies a block to where it lasts as long as its run: to the owner or, in a durable run, into the ring.
func (r *Run) save(ctx context.Context, s *stage, task int, w *written) error {
	if w.inline {
		return nil
	}
	if r.journal == nil {
		key := blocks.Key{Run: s.space.id, Name: wire.BlockName(w.block)}
		_, err := r.steps.copyBlock(ctx, key, r.steps.mesh.Self.Peer, r.steps.source(w), w.index)
		return err
	}
	data, err := r.steps.readBlock(ctx, s, w)
	if err != nil {
		return err
	}
	defer data.Close()
	j := &r.journal.job
	_, err = r.steps.durable.WriteFile(ctx, j.ID, savedName(j.Epoch, s.number, task), io.NewSectionReader(data, 0, w.size()), j.Expires)
	return err
}

func savedName(epoch uint64, step, task int) string {
	return fmt.Sprintf("saved/%d.%d.%d", epoch, step, task)
}

// serveSaved lets tasks read the blocks that the owner of an epoch has saved in the ring. The caller holds the lock.
func (r *Run) serveSaved(s *stage, epoch uint64) {
	r.steps.use(s)
	for i := range s.tasks {
		if w := &s.tasks[i]; !w.inline {
			r.steps.blocks.AddSource(s.space.id, wire.BlockName(w.block), &copied{r.steps.durable, r.journal.job.ID, savedName(epoch, s.number, i)})
		}
	}
}

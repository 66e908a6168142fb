package steps

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"

	"github.com/chorus-net/chorus/compute/shuffle"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/overlay/internal/work/blocks"
)

// rowsAhead is how many bytes of all parts together are read ahead of the rows.
const rowsAhead = 16 << 20

// errEnough ends a merge whose rows nobody wants any more.
var errEnough = errors.New("enough rows")

// Rows returns all rows of a sorted last step in the order of their keys, and of one key in that of the parts and of the calls. A row is valid until the
// next one. An error ends the rows. If a block is lost meanwhile, its task runs again.
func (r *Run) Rows(ctx context.Context) iter.Seq2[client.MapReduceRow, error] {
	return func(yield func(client.MapReduceRow, error) bool) {
		if !r.last.Sorted || r.last.Parts != 1 {
			yield(client.MapReduceRow{}, mesh.Usage("%s writes no sorted rows", r.last.Name))
			return
		}
		r.given = 0
		r.enter("rows")
		for range maxRounds {
			err := r.merge(ctx, yield)
			var lost *lostError
			var source *shuffle.SourceError
			if errors.As(err, &source) && errors.Is(err, shuffle.ErrDamaged) {
				lost = &lostError{source.Source, err}
			}
			if lost != nil || errors.As(err, &lost) {
				r.locked(func() { r.last.tasks[lost.part].holders, r.last.tasks[lost.part].atOwner = nil, false })
				if err = r.have(ctx, r.last, nil); err == nil {
					continue
				}
			}
			if err != nil && !errors.Is(err, errEnough) {
				yield(client.MapReduceRow{}, err)
			}
			return
		}
		yield(client.MapReduceRow{}, fmt.Errorf("the rows were lost %d times", maxRounds))
	}
}

// lostError says that the block of a part is lost.
type lostError struct {
	part int
	err  error
}

func (e *lostError) Error() string { return e.err.Error() }

// merge yields the rows of all parts, without those that were yielded before a block was lost.
func (r *Run) merge(ctx context.Context, yield func(client.MapReduceRow, error) bool) error {
	skip := r.given
	var all []written
	r.locked(func() { all = slices.Clone(r.last.tasks) })
	sources := make([]shuffle.Source, len(all))
	for part := range all {
		w := &all[part]
		if !w.exists() {
			return &lostError{part, blocks.ErrGone}
		}
		peer := r.steps.source(w)
		sources[part] = shuffle.Source{Reader: bytes.NewReader(w.data), Sum: r.steps.sumFrom(peer, w.index[0].Sum), Name: fmt.Sprintf("the rows of part %d", part)}
		if w.inline {
			continue
		}
		reader := newRemote(ctx, r.steps.mesh, w.index[0].Length, func(ctx context.Context, p []byte, at int64) error {
			err := r.steps.blocks.ReadFull(ctx, peer, r.last.space.id, wire.BlockName(w.block), p, at)
			if errors.Is(err, blocks.ErrGone) {
				return &lostError{part, err}
			}
			return err
		})
		defer reader.Close()
		reader.window = max(min(rowsAhead/2/int64(len(sources)), windowBytes), 64<<10)
		sources[part].Reader = io.NewSectionReader(reader, 0, reader.size)
	}
	return shuffle.Read(sources, func(key, value []byte) error {
		if skip > 0 {
			skip--
			return nil
		}
		if r.given++; r.given == 1 {
			r.locked(func() { r.last.fixed = true })
		}
		if !yield(client.MapReduceRow{Key: key, Value: value}, nil) {
			return errEnough
		}
		return nil
	})
}

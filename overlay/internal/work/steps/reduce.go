package steps

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute/shuffle"
	"github.com/chorus-net/chorus/overlay/internal/work/blocks"
)

// runReduce runs a reduce task: it fetches its part of each block, and merges them.
func (s *Steps) runReduce(ctx context.Context, t *task, f *Functions) (result, error) {
	part, err := s.fetchRanges(ctx, t.run(), t.owner(), t.Reduce.Peers, t.Reduce.Blocks)
	if err != nil || len(part.lost) > 0 {
		var r result
		for _, i := range part.lost {
			r.Lost = append(r.Lost, t.Reduce.Blocks[i].Task)
		}
		return r, err
	}
	defer part.Close()
	sources, err := s.compact(t, part, f)
	defer closeAll(sources.files)
	if err != nil {
		return lostBlock(t, err)
	}
	if f.Begin != nil {
		files, copies, err := s.localFiles(ctx, t, t.Reduce.Shared)
		defer closeAll(copies)
		if err != nil {
			return result{}, err
		}
		f.Begin(t.Reduce.Number, files)
	}
	dir, err := s.blocks.Dir()
	if err != nil {
		return result{}, err
	}
	// Rows are sorted by the keys that the function emits, which may be others than it was called with.
	sorter, err := shuffle.NewSorter(shuffle.Options{Memory: s.Bounds.Sort, Dir: dir})
	if err != nil {
		return result{}, err
	}
	defer sorter.Close()
	add := s.watchDisk(sorter.Add)
	keys := newTally()
	err = shuffle.Merge(sources.list, func(key []byte, values iter.Seq[[]byte], emit shuffle.Emit) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		defer keys.end(key)
		return f.Reduce(key, keys.count(values), emit)
	}, add)
	if err == nil && f.FlushReduce != nil {
		err = f.FlushReduce(add)
	}
	if err != nil && len(sources.files) == 0 {
		return lostBlock(t, err)
	}
	if err != nil {
		return result{}, err
	}
	r, err := s.finish(t, "reduce", t.Reduce.Number, sorter)
	keys.report(&r.Figures, f.KeyText)
	return r, err
}

// lostBlock turns the error of a damaged source into a result that names its map task, which then runs again.
func lostBlock(t *task, err error) (result, error) {
	var source *shuffle.SourceError
	if errors.As(err, &source) && errors.Is(err, shuffle.ErrDamaged) && source.Source < len(t.Reduce.Blocks) {
		return result{Lost: []int{t.Reduce.Blocks[source.Source].Task}}, nil
	}
	return result{}, err
}

// sources are what a reduce task merges, and the files that some of them are in.
type sources struct {
	list  []shuffle.Source
	files []*blocks.File
}

func closeAll(files []*blocks.File) {
	for _, f := range files {
		f.Close()
	}
}

// sumFrom returns the checksum to verify a peer's records against. It is zero for this peer's own records, whose blocks have a hash that
// detects damage.
func (s *Steps) sumFrom(peer chord.PeerID, sum []byte) (check [32]byte) {
	if peer != s.mesh.Self.Peer {
		copy(check[:], sum)
	}
	return check
}

// compact returns the ranges of a part as sources. If there are more than Bounds.Sources, it first merges them in groups of that size.
func (s *Steps) compact(t *task, part *fetched, f *Functions) (all sources, err error) {
	var at int64
	for i := range t.Reduce.Blocks {
		b := &t.Reduce.Blocks[i]
		all.list = append(all.list, shuffle.Source{
			Reader: io.NewSectionReader(part, at, b.Size), Sum: s.sumFrom(chord.PeerID(t.Reduce.Peers[b.Peer]), b.Sum),
			Name: fmt.Sprintf("the block of map task %d from %s", b.Task, s.mesh.FormatID(chord.PeerID(t.Reduce.Peers[b.Peer]))),
		})
		at += b.Size
	}
	if len(all.list) <= s.Bounds.Sources {
		return all, nil
	}
	combine := f.Combine
	if f.FlushCombine != nil {
		combine = nil // such a combiner buffers values
	}
	many := all.list
	all.list = nil
	for group := range slices.Chunk(many, s.Bounds.Sources) {
		file, err := s.blocks.Create(t.run(), t.owner())
		if err != nil {
			return all, err
		}
		all.files = append(all.files, file)
		p, err := shuffle.Compact(file, group, combine)
		var source *shuffle.SourceError
		if errors.As(err, &source) {
			source.Source += len(all.list) * s.Bounds.Sources // its place among all blocks
		}
		if err != nil {
			return all, err
		}
		all.list = append(all.list, shuffle.Source{Reader: io.NewSectionReader(file, 0, p.Length), Sum: p.Sum, Name: "compacted blocks"})
	}
	return all, nil
}

package steps

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"sync"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute/shuffle"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/work/blocks"
)

// runReduce runs a reduce task: it fetches its part of each block, and merges them.
func (s *Steps) runReduce(ctx context.Context, t *task, f *Functions) (result, error) {
	part, err := s.fetchPart(ctx, t)
	if err != nil || len(part.lost) > 0 {
		return result{Lost: part.lost}, err
	}
	defer part.Close()
	sources, err := s.compact(t, part, f)
	defer closeAll(sources.files)
	if err != nil {
		return lostBlock(t, err)
	}
	if f.Begin != nil {
		files, err := s.sharedFiles(ctx, t)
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
	var keys sampler
	err = shuffle.Merge(sources.list, func(key []byte, values iter.Seq[[]byte], emit shuffle.Emit) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		if n := keys.next(); n != nil {
			values = counted(values, n)
		}
		return f.Reduce(key, values, emit)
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
	r.Figures.Median = keys.median()
	return r, err
}

// counted returns values, and counts those that are taken.
func counted(values iter.Seq[[]byte], n *int64) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for v := range values {
			*n++
			if !yield(v) {
				return
			}
		}
	}
}

// lostBlock turns the error of a damaged source into a result that names its map task, which then runs again.
func lostBlock(t *task, err error) (result, error) {
	var source *shuffle.SourceError
	if errors.As(err, &source) && errors.Is(err, shuffle.ErrDamaged) && source.Source < len(t.Reduce.Blocks) {
		return result{Lost: []int{t.Reduce.Blocks[source.Source].Task}}, nil
	}
	return result{}, err
}

// fetched is the part of a reduce task, as it was fetched: the ranges one after another.
type fetched struct {
	io.ReaderAt
	file *blocks.File // nil: it is in memory
	lost []int        // map tasks whose blocks could not be read
}

// Close removes the file.
func (p *fetched) Close() error {
	if p.file == nil {
		return nil
	}
	return p.file.Close()
}

// memory is a part in memory.
type memory []byte

func (m memory) ReadAt(p []byte, at int64) (int, error) {
	n := copy(p, m[at:])
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

func (m memory) WriteAt(p []byte, at int64) (int, error) { return copy(m[at:], p), nil }

// fetchPart fetches all ranges of a reduce task, from several peers at a time.
func (s *Steps) fetchPart(ctx context.Context, t *task) (*fetched, error) {
	var size int64
	starts := make([]int64, len(t.Reduce.Blocks)) // where each range goes
	from := make([][]int, len(t.Reduce.Peers))    // the ranges of each peer
	for i := range t.Reduce.Blocks {
		b := &t.Reduce.Blocks[i]
		starts[i] = size
		size += b.Size
		from[b.Peer] = append(from[b.Peer], i)
	}
	part := new(fetched)
	var to io.WriterAt
	if size <= s.Bounds.Part {
		m := make(memory, size)
		part.ReaderAt, to = m, m
	} else {
		file, err := s.blocks.Create(t.run(), t.owner())
		if err != nil {
			return part, err
		}
		if err := file.Grow(size); err != nil {
			file.Close()
			return part, err
		}
		part.ReaderAt, part.file, to = file, file, file
	}
	var mu sync.Mutex
	err := s.mesh.Each(ctx, len(from), func(ctx context.Context, peer int) error {
		err := s.fetchFrom(ctx, t, peer, from[peer], starts, to)
		if !errors.Is(err, blocks.ErrGone) {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		for _, i := range from[peer] {
			part.lost = append(part.lost, t.Reduce.Blocks[i].Task)
		}
		return nil
	})
	if err != nil || len(part.lost) > 0 {
		part.Close()
	}
	slices.Sort(part.lost)
	return part, err
}

// fetchFrom fetches the ranges that one peer has.
func (s *Steps) fetchFrom(ctx context.Context, t *task, peer int, which []int, starts []int64, to io.WriterAt) error {
	ranges := make([]wire.BlockRange, len(which))
	for i, b := range which {
		r := &t.Reduce.Blocks[b]
		ranges[i] = wire.BlockRange{Name: wire.BlockName(r.Name), At: r.At, Size: r.Size}
	}
	var done int64 // of the present range
	last := -1
	return s.blocks.Read(ctx, chord.PeerID(t.Reduce.Peers[peer]), t.run(), ranges, func(i int, p []byte) error {
		if i != last {
			last, done = i, 0
		}
		_, err := to.WriteAt(p, starts[which[i]]+done)
		done += int64(len(p))
		return err
	})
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

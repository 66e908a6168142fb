package steps

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute/shuffle"
	"github.com/chorus-net/chorus/compute/worker"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// memoryOfTask estimates the bytes that a task of a sorted step needs for its Sorter, its part and its functions. Running tasks may use a
// quarter of the peer's memory, and further ones wait. That cannot deadlock, because a task that waits for others gives up its share.
const memoryOfTask = 128 << 20

// DoSorted is Do for the tasks of a step that is Sorted. The function writes its block by Task.Sort, and reads others by Task.Merge.
func (s *Steps) DoSorted(ctx context.Context, input []byte, do func(ctx context.Context, t *Task) error) ([]byte, error) {
	in, err := parseTask(input)
	if err != nil || !in.Step.Sorted {
		return nil, mesh.Usage("this function runs in steps, and cannot be submitted alone: call its Run method, or peer mapreduce")
	}
	release, err := worker.Hold(ctx, s.room)
	if err != nil {
		return nil, err
	}
	defer release()
	return s.do(ctx, in, do)
}

// Combiner makes fewer values of those of a key. Its zero value does nothing.
type Combiner struct {
	Combine shuffle.Reducer
	Flush   func(emit shuffle.Emit) error // emits the rest, if Combine buffers its output; else nil
}

// Sort writes the task's whole block: the records that fill emits, divided into parts by the hash of their keys, and sorted by key.
func (t *Task) Sort(c Combiner, fill func(emit shuffle.Emit) error) error {
	if len(t.index) > 0 || t.part.Length > 0 {
		return errParts
	}
	dir, err := t.steps.blocks.Dir()
	if err != nil {
		return err
	}
	sorter, err := shuffle.NewSorter(shuffle.Options{Parts: t.Parts, Memory: t.steps.Bounds.Sort, Dir: dir, Combine: c.Combine, Flush: c.Flush})
	if err != nil {
		return err
	}
	defer sorter.Close()
	if err := fill(t.steps.watchDisk(sorter.Add)); err != nil {
		return err
	}
	if t.index, err = sorter.Finish(&t.block); err != nil {
		return err
	}
	for i := range t.index {
		t.figures.Rows, t.part.Offset = t.figures.Rows+t.index[i].Records, t.part.Offset+t.index[i].Length
	}
	t.Spilled += sorter.Spilled()
	return nil
}

// watchDisk wraps add so that it fails before the disk is full. It checks after each 16 MiB.
func (s *Steps) watchDisk(add shuffle.Emit) shuffle.Emit {
	const every = 16 << 20 // bytes
	since := 0
	return func(key, value []byte) error {
		if since += len(key) + len(value); since >= every {
			since = 0
			if err := s.blocks.CheckDisk(0); err != nil {
				return err
			}
		}
		return add(key, value)
	}
}

// Merge calls reduce with each key that the task reads of sorted blocks, and all its values. If a block is damaged, the function should
// return the error: the block is made again, and so is the task.
func (t *Task) Merge(c Combiner, reduce shuffle.Reducer, emit shuffle.Emit) error {
	sections := slices.Concat(t.Reads...)
	sources := make([]shuffle.Source, len(sections))
	for i, x := range sections {
		peer := chord.PeerID(x.from.Peer)
		sources[i] = shuffle.Source{
			Reader: x.data, Sum: t.steps.sumFrom(peer, x.sum), Name: fmt.Sprintf("the block of task %d from %s", x.from.Task, t.steps.mesh.FormatID(peer)),
		}
	}
	if len(sources) <= t.steps.Bounds.Sources {
		return t.missDamaged(sections, shuffle.Merge(sources, reduce, emit))
	}
	var fewer []shuffle.Source
	for at := 0; at < len(sources); at += t.steps.Bounds.Sources {
		end := min(at+t.steps.Bounds.Sources, len(sources))
		source, err := t.compact(c, sources[at:end])
		if err != nil {
			return t.missDamaged(sections[at:end], err)
		}
		fewer = append(fewer, source)
	}
	return shuffle.Merge(fewer, reduce, emit)
}

// compact merges some sources into a file, which goes when the task ends.
func (t *Task) compact(c Combiner, sources []shuffle.Source) (shuffle.Source, error) {
	if c.Flush != nil { // such a combiner buffers values
		c.Combine = nil
	}
	file, err := t.steps.blocks.Create(t.task.run(), t.task.owner())
	if err != nil {
		return shuffle.Source{}, err
	}
	t.cleanup = append(t.cleanup, file.Close)
	p, err := shuffle.Compact(file, sources, c.Combine)
	return shuffle.Source{Reader: io.NewSectionReader(file, 0, p.Length), Sum: p.Sum, Name: "compacted blocks"}, err
}

// missDamaged returns the error of a merge of some sections. If it says that one of them is damaged, the task has missed that block.
func (t *Task) missDamaged(sections []*Section, err error) error {
	var source *shuffle.SourceError
	if errors.As(err, &source) && errors.Is(err, shuffle.ErrDamaged) && source.Source < len(sections) {
		t.missed = append(t.missed, sections[source.Source].from)
	}
	return err
}

// sumFrom returns the checksum to verify a peer's records against. It is zero for this peer's own records, whose blocks have a hash that
// detects damage.
func (s *Steps) sumFrom(peer chord.PeerID, sum [32]byte) [32]byte {
	if peer == s.mesh.Self.Peer {
		return [32]byte{}
	}
	return sum
}

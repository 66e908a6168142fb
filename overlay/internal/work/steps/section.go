package steps

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute/shuffle"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/work/blocks"
)

// Section is what a task reads of one block. Its bytes are at this peer before the task's function is called.
type Section struct {
	Size int64 // bytes
	Rows int64 // as Task.EndPart was told
	// Key names a whole block that stays at this peer after the task, and is zero for any other section. A key always stands for the same
	// bytes. So a function may keep them decoded under it, until Steps.OnGone tells that the block has left.
	Key blocks.Key

	task     *Task
	from     miss // where it came from
	sum      [sha256.Size]byte
	path     string            // of the file of a whole block
	data     *io.SectionReader // nil until that file is open
	verified bool
}

// Open returns a reader of the section, which is valid until the task's function returns. It first checks all the bytes. After an error the
// function should return: the block is made again, and so is the task.
func (x *Section) Open() (*io.SectionReader, error) {
	if err := x.check(); err != nil {
		if x.path != "" && errors.Is(err, blocks.ErrGone) {
			x.task.steps.blocks.Remove(x.Key)
		}
		if errors.Is(err, blocks.ErrGone) {
			x.task.missed = append(x.task.missed, x.from)
		}
		return nil, err
	}
	return io.NewSectionReader(x.data, 0, x.Size), nil
}

func (x *Section) check() error {
	if x.data == nil {
		file, err := os.Open(x.path)
		if errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("%w: %w", blocks.ErrGone, err)
		}
		if err != nil {
			return err
		}
		x.task.cleanup, x.data = append(x.task.cleanup, file.Close), io.NewSectionReader(file, 0, x.Size)
	}
	if !x.verified {
		if err := verify(x.data, x.sum); err != nil {
			return err
		}
		x.verified = true
	}
	return nil
}

// fetch brings all that the task reads to this peer, and notes what is lost.
func (t *Task) fetch(ctx context.Context) error {
	step := t.task.Step
	for read := range step.Reads {
		from := &step.Reads[read]
		sections := make([]*Section, len(from.Blocks))
		for i := range from.Blocks {
			x := &from.Blocks[i]
			sections[i] = &Section{Size: x.Size, Rows: x.Rows, task: t, sum: [sha256.Size]byte(x.Sum), from: miss{Read: read, Task: x.Task, Peer: step.Peers[x.Peer]}}
		}
		fetch := t.fetchParts
		if from.Whole {
			fetch = t.fetchBlocks
		}
		if err := fetch(ctx, from, sections); err != nil {
			return err
		}
		t.Reads = append(t.Reads, sections)
	}
	return nil
}

// fetchParts fetches a part of many blocks, for this task alone.
func (t *Task) fetchParts(ctx context.Context, from *taskRead, sections []*Section) error {
	part, err := t.steps.fetchRanges(ctx, wire.RunID(from.Run), t.task.owner(), t.task.Step.Peers, from.Blocks)
	if err != nil {
		return err
	}
	t.cleanup = append(t.cleanup, part.Close)
	for _, i := range part.lost {
		t.missed = append(t.missed, sections[i].from)
	}
	var at int64
	for _, x := range sections {
		x.data, at = io.NewSectionReader(part, at, x.Size), at+x.Size
	}
	return nil
}

// fetchBlocks fetches whole blocks that this peer does not have yet. It has them from then on.
func (t *Task) fetchBlocks(ctx context.Context, from *taskRead, sections []*Section) error {
	owner := t.task.owner()
	var absent []*Section
	for i, x := range sections {
		block := &from.Blocks[i]
		if block.carried() {
			x.data = io.NewSectionReader(memory(block.Data), 0, x.Size)
			continue
		}
		x.Key = blocks.Key{Run: wire.RunID(from.Run), Name: wire.BlockName(block.Name)}
		var here bool
		if x.path, here = t.steps.blocks.Local(x.Key.Run, owner, x.Key.Name); !here {
			absent = append(absent, x)
		}
	}
	err := t.steps.mesh.Each(ctx, len(absent), func(ctx context.Context, i int) (err error) {
		x := absent[i]
		x.path, err = t.steps.copyBlock(ctx, x.Key, owner, chord.PeerID(x.from.Peer), shuffle.Index{{Length: x.Size, Sum: x.sum}})
		if errors.Is(err, blocks.ErrGone) {
			return nil
		}
		return err
	})
	for _, x := range sections {
		switch {
		case x.data != nil:
		case x.path == "":
			t.missed = append(t.missed, x.from)
		default:
			x.from.Peer = []byte(t.steps.mesh.Self.Peer) // damage that is found later is that of this peer's copy
		}
	}
	if err != nil {
		t.missed = nil
	}
	return err
}

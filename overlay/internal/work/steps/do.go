package steps

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"iter"
	"os"
	"slices"

	"github.com/chorus-net/chorus/compute/shuffle"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/overlay/internal/work/blocks"
)

// MaxNote bounds Task.Note, in bytes.
const MaxNote = 16 << 10

// Task is a task of a Plan, as its function sees it. The function writes the task's block to it, part after part. One goroutine may use it,
// until the function returns.
type Task struct {
	Number int // in its step; all shares of a heavy part have the same
	Parts  int // that its block has
	Params []byte
	Item   []byte
	// Reads has, for each of Step.Reads, what the task reads of each block, in the order of the tasks that wrote them.
	Reads [][]*Section

	// The function may set these.
	Note    []byte // for the owner: see Run.Notes
	Spilled int64  // bytes that it had on disk since they did not fit into memory

	steps   *Steps
	task    *task
	cleanup []func() error
	missed  []miss

	block   block
	index   shuffle.Index // of the parts that have ended
	part    shuffle.Part  // the present one
	sum     hash.Hash     // of the present part
	figures figures
	yielder yielder
}

// Do runs a task of any peer's Plan. A registered function calls it with its input, and returns what it returns. If a block that the task
// reads is lost, do is not called or its result does not count, and the task runs again once the block is back.
func (s *Steps) Do(ctx context.Context, input []byte, do func(ctx context.Context, t *Task) error) ([]byte, error) {
	in, err := parseTask(input)
	if err != nil || in.Step.Sorted {
		return nil, mesh.Usage("this function runs the tasks of a list or a dataset, and cannot be submitted alone")
	}
	return s.do(ctx, in, do)
}

func (s *Steps) do(ctx context.Context, in *task, do func(ctx context.Context, t *Task) error) ([]byte, error) {
	t := &Task{Number: in.Step.Number, Parts: in.Step.Parts, Params: in.Params, Item: in.Step.Item, steps: s, task: in, sum: sha256.New()}
	t.block.task = t
	defer t.close()
	err := t.fetch(ctx)
	if err == nil && len(t.missed) == 0 {
		err = t.compute(ctx, do)
	}
	r := result{Missed: t.missed}
	if len(t.missed) == 0 {
		if err == nil {
			r, err = t.finish()
		}
		if err != nil {
			return nil, s.taskError(err)
		}
	}
	in.answerOlder(&r)
	return json.Marshal(&r)
}

// compute calls the task's function. Messages that are about to leave go first: they may bring other peers their tasks.
func (t *Task) compute(ctx context.Context, do func(ctx context.Context, t *Task) error) error {
	computing.Add(1)
	defer computing.Add(-1)
	t.yielder.alone = len(t.steps.mesh.Others()) == 0
	t.yield()
	return do(ctx, t)
}

func (t *Task) close() {
	for _, f := range t.cleanup {
		if err := f(); err != nil {
			t.steps.mesh.Log.Warn("remove the files of a task", "err", err) // the next start removes them
		}
	}
}

// Records calls read with the records of each piece of the task's inputs, and the name of that input. Shared inputs are left out.
func (t *Task) Records(ctx context.Context, read func(name string, records iter.Seq2[shuffle.Record, error]) error) error {
	own := slices.DeleteFunc(slices.Clone(t.task.Step.Pieces), func(p piece) bool { return p.Shared })
	return t.steps.eachPiece(ctx, t.task, own, read)
}

// Files returns the task's inputs, each of them whole, as files of this peer. The shared ones come last.
func (t *Task) Files(ctx context.Context) ([]LocalFile, error) {
	files, copies, err := t.steps.localFiles(ctx, t.task, t.task.Step.Pieces)
	for _, file := range copies {
		t.cleanup = append(t.cleanup, file.Close)
	}
	return files, err
}

// Open returns a reader of an input of the task, which is not copied to this peer. The caller must close it.
func (t *Task) Open(ctx context.Context, shared bool, name string) (io.ReadCloser, error) {
	pieces := t.task.Step.Pieces
	at := slices.IndexFunc(pieces, func(p piece) bool { return p.Shared == shared && p.Name == name })
	if at < 0 {
		return nil, fmt.Errorf("the task has no input %q", name)
	}
	in, err := t.steps.openInput(ctx, t.task, &pieces[at])
	if err != nil {
		return nil, err
	}
	return struct {
		io.Reader
		io.Closer
	}{io.NewSectionReader(in, 0, pieces[at].Size), in}, nil
}

// CheckDisk returns an error if the disk of this peer is nearly full. A function that returns it has its task run at another peer.
func (t *Task) CheckDisk() error { return t.steps.blocks.CheckDisk(0) }

// Dir makes a folder, which is removed when the function has returned.
func (t *Task) Dir() (string, error) {
	dir, err := t.steps.blocks.Dir()
	if err == nil {
		dir, err = os.MkdirTemp(dir, "task-")
	}
	if err == nil {
		t.cleanup = append(t.cleanup, func() error { return os.RemoveAll(dir) })
	}
	return dir, err
}

// errParts is the error for a function that writes more parts than its step has.
var errParts = errors.New("the task has written all its parts")

var _ io.Writer = (*Task)(nil)

// Write adds to the present part of the block. It does not buffer, so it is best called with some KiB at a time.
func (t *Task) Write(p []byte) (int, error) {
	if len(t.index) == t.Parts {
		return 0, errParts
	}
	if n, err := t.block.Write(p); err != nil {
		return n, err
	}
	t.part.Length += int64(len(p))
	return t.sum.Write(p)
}

// EndPart ends the present part, which has so many rows. The next one begins. Parts that the function does not end are ended without rows.
func (t *Task) EndPart(rows int64) error {
	if len(t.index) == t.Parts {
		return errParts
	}
	t.part.Records, t.part.Bytes = max(rows, 0), t.part.Length
	t.figures.Rows += t.part.Records
	t.sum.Sum(t.part.Sum[:0])
	t.sum.Reset()
	t.index, t.part = append(t.index, t.part), shuffle.Part{Offset: t.part.Offset + t.part.Length}
	return nil
}

// finish keeps the block, and returns the result of the task.
func (t *Task) finish() (result, error) {
	if len(t.Note) > MaxNote {
		return result{}, fmt.Errorf("a task has a note of %d bytes, and %d are allowed", len(t.Note), MaxNote)
	}
	if t.task.Step.Sorted && len(t.index) == 0 {
		return result{}, errors.New("a task of a sorted step has sorted nothing")
	}
	for t.EndPart(0) == nil {
	}
	name := blockName(t.task.blockKind(), t.Number, t.index)
	r := result{Block: name[:], Index: t.index.AppendTo(nil), Note: t.Note, Figures: t.figures}
	if r.Figures.Spilled = t.Spilled; t.task.Verified { // peers that compare their results may spill differently
		r.Figures = figures{Rows: t.figures.Rows}
	}
	if t.block.file == nil {
		r.Inline, r.Data = true, t.block.small
		return r, nil
	}
	if t.block.file.Size() != t.part.Offset {
		return result{}, errors.New("a task went on after it could not write its block")
	}
	return r, t.block.file.Keep(name)
}

// block has the bytes that a task has written.
type block struct {
	task  *Task
	small []byte       // while it may be inline
	file  *blocks.File // once it is larger
}

// Write implements io.Writer.
func (b *block) Write(p []byte) (int, error) {
	t := b.task
	if b.file == nil && len(b.small)+len(p) <= t.task.Step.Inline {
		b.small = append(b.small, p...)
		return len(p), nil
	}
	if b.file == nil {
		file, err := t.steps.blocks.Create(t.task.run(), t.task.owner())
		if err != nil {
			return 0, err
		}
		b.file, t.cleanup = file, append(t.cleanup, file.Close)
		if _, err := file.Write(b.small); err != nil {
			return 0, err
		}
	}
	return b.file.Write(p)
}

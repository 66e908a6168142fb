package list

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/chorus-net/chorus/internal/program"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/work/steps"
)

const (
	// rowBytes is how many bytes of outputs one row has at most.
	rowBytes = 256 << 10
	// maxTable bounds the table of files at the end of a block, in bytes.
	maxTable = 16 << 20
)

// Write runs the list, and hands on its results as the rows that package wire describes. A row is valid until emit returns.
func (r *Run) Write(ctx context.Context, emit func(client.MapReduceRow) error) error {
	buf := make([]byte, rowBytes)
	for out, err := range r.outputs(ctx) {
		if err != nil {
			return err
		}
		result, size, err := r.resultOf(out)
		if err != nil {
			return err
		}
		key, err := json.Marshal(&result)
		if err != nil {
			return err
		}
		for at := int64(0); at < size || key != nil; key = nil {
			part := buf[:min(size-at, rowBytes)]
			if n, err := out.Data.ReadAt(part, at); n < len(part) {
				return fmt.Errorf("read the output of task %d: %w", out.Task, err)
			}
			if err := emit(client.MapReduceRow{Key: key, Value: part}); err != nil {
				return err
			}
			at += int64(len(part))
		}
	}
	return nil
}

// resultOf returns the result of a task, and how many bytes of its block are outputs.
func (r *Run) resultOf(out *steps.Output) (result wire.ListResult[client.TaskResult], size int64, err error) {
	if out.Task < 0 || out.Task >= len(r.note.Items) {
		return result, 0, fmt.Errorf("a list of %d items has a result for task %d", len(r.note.Items), out.Task)
	}
	result.Item, result.Task = r.note.Items[out.Task], out.Result
	result.Task.History = nil // `peer job show` has it
	switch {
	case result.Task.Err() != nil:
		return result, 0, nil
	case r.note.Run == "":
		result.Outputs = []wire.ListOutput{{Size: out.Data.Size()}}
	case !bytes.Equal(out.Note, proof(r.note.Run, result.Item.Number)):
		err = errors.New("the task was changed on its way: it ran another item")
	default:
		result.Outputs, err = outputsOf(out.Data)
	}
	if err != nil {
		result.Task.State, result.Task.Error, result.Outputs = "failed", err.Error(), nil
	}
	for _, o := range result.Outputs {
		size += o.Size
	}
	return result, size, nil
}

var errBlock = errors.New("the peer that ran the task sent outputs that cannot be read")

// outputsOf returns the outputs in a program's block, of which the first is standard output. The block comes from another peer.
func outputsOf(block *io.SectionReader) ([]wire.ListOutput, error) {
	left := block.Size()
	if left == 0 {
		return []wire.ListOutput{{}}, nil
	}
	var length [4]byte
	if n, _ := block.ReadAt(length[:], left-4); n < 4 {
		return nil, errBlock
	}
	size := int64(binary.BigEndian.Uint32(length[:]))
	if left -= 4 + size; left < 0 || size > maxTable {
		return nil, errBlock
	}
	var files []wire.ListOutput
	if size > 0 && json.NewDecoder(io.NewSectionReader(block, left, size)).Decode(&files) != nil {
		return nil, errBlock
	}
	for _, f := range files {
		if !f.File || f.Size < 0 || f.Size > left {
			return nil, errBlock
		}
		if err := program.CheckSuffix(string(f.Suffix)); err != nil {
			return nil, err
		}
		left -= f.Size
	}
	return append([]wire.ListOutput{{Size: left}}, files...), nil
}

package steps

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"

	"github.com/chorus-net/chorus/compute/shuffle"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
)

const (
	// maxPlain is the largest input of a task that the scheduler takes, in bytes.
	maxPlain = 512 << 10
	// plainOfJob bounds the inputs of a plain step in all, which the owner reads into memory.
	plainOfJob = 1 << 30
)

// inlineBlock returns bytes that the owner has as the block of a task.
func inlineBlock(task int, data []byte) written {
	index := shuffle.Index{{Length: int64(len(data)), Bytes: int64(len(data)), Sum: sha256.Sum256(data)}}
	name := blockName(stepKind, task, index)
	return written{block: name[:], index: index, data: data, inline: true, atOwner: true, ran: true}
}

// serve lets tasks fetch an inline block from this peer, for which their input may have no room.
func (s *Steps) serve(x *stage, w *written) {
	s.blocks.AddSource(x.space.id, wire.BlockName(w.block), memory(w.data))
}

// plainInputs sets the inputs of the job of a plain step. A task whose input cannot be read fails here, and leaves the batch.
func (r *Run) plainInputs(ctx context.Context, b *batch, spec *client.JobSpec) error {
	var total int64
	for i := range b.tasks {
		for _, p := range b.tasks[i].Step.Pieces {
			total += min(p.Size, maxPlain)
		}
	}
	if total > plainOfJob {
		return &client.Error{
			Code: client.CodeOverloaded, Message: fmt.Sprintf("the inputs of a function or module have %d MiB in all, and %d are allowed", total>>20, plainOfJob>>20),
			Fix: "submit them in several lists, or store them under keys and submit the keys",
		}
	}
	inputs, errs := make([][]byte, len(b.tasks)), make([]error, len(b.tasks))
	err := r.steps.mesh.Each(ctx, len(b.tasks), func(ctx context.Context, i int) error {
		if inputs[i], errs[i] = r.steps.plainInput(ctx, &b.tasks[i]); !b.stage.MayFail || isOfRing(errs[i]) {
			return errs[i]
		}
		return ctx.Err()
	})
	if err != nil {
		return err
	}
	all := *b
	b.list, b.tasks = nil, nil
	for i, err := range errs {
		if err == nil {
			b.list, b.tasks, spec.Inputs = append(b.list, all.list[i]), append(b.tasks, all.tasks[i]), append(spec.Inputs, inputs[i])
		} else if err := r.take(&all, i, &client.TaskResult{State: "failed", Error: err.Error(), Code: string(client.AsError(err).Code)}); err != nil {
			return err
		}
	}
	b.done = all.done
	return nil
}

// plainInput returns the input of a task of a plain step.
func (s *Steps) plainInput(ctx context.Context, t *task) ([]byte, error) {
	name, size := "an item", int64(len(t.Step.Item))
	if len(t.Step.Pieces) > 0 {
		name, size = t.Step.Pieces[0].Name, t.Step.Pieces[0].Size
	}
	switch {
	case len(t.Step.Pieces) > 1:
		return nil, fmt.Errorf("a function or module takes one file, not %d", len(t.Step.Pieces))
	case size > maxPlain:
		return nil, &client.Error{
			Code: client.CodeValueTooLarge, Message: fmt.Sprintf("%s has %d bytes, and the input of a function or module may have %d", name, size, maxPlain),
			Fix: "store it under a key and let the task read it, or run a program",
		}
	case len(t.Step.Pieces) == 0:
		return t.Step.Item, nil
	}
	in, err := s.openInput(ctx, t, &t.Step.Pieces[0])
	if err != nil {
		return nil, err
	}
	defer in.Close()
	input := make([]byte, size)
	_, err = io.ReadFull(io.NewSectionReader(in, 0, size), input)
	return input, err
}

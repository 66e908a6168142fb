package dataset

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"iter"
	"strings"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/overlay/internal/work/job"
	"github.com/chorus-net/chorus/overlay/internal/work/steps"
)

// Request asks for the rows of a dataset.
type Request struct {
	Root     *Node
	Key      uint64 // the shape of its keys, see [Coder.Shape]
	Value    uint64 // and of its values
	Job      client.JobSpec
	Progress func(client.MapReduceStats)
}

// meta is what a durable run keeps, so that its rows are not read as other types.
func (r *Request) meta() []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64([]byte{'d', format}, r.Key), r.Value)
}

func (pl *planner) finish(r *Request) *steps.Plan {
	return &steps.Plan{Name: pl.name(), Steps: pl.steps, Job: r.Job, Meta: r.meta(), Progress: r.Progress}
}

// Emit takes an encoded row, which is valid until it returns. It reports whether it wants more.
type Emit func(key, value []byte) bool

// Rows runs a plan, and emits its rows part after part.
func (p *Peer) Rows(ctx context.Context, r *Request, emit Emit) error {
	if r.Job.Durable {
		name, err := p.Start(ctx, r)
		if err != nil {
			return err
		}
		return p.Result(ctx, name, r, emit)
	}
	pl, err := p.plan(ctx, r.Root, false)
	if err != nil {
		return err
	}
	done := pl.reuseBroadcasts()
	run, err := p.steps.Open(ctx, pl.finish(r))
	if err != nil {
		done(nil)
		return err
	}
	defer run.Close()
	defer done(run)
	if err := readOutputs(run.Outputs(ctx, true), emit); err != nil {
		return err
	}
	for _, k := range pl.keeps {
		if blocks := run.Kept(k.step); blocks != nil {
			k.keep.set(p, &kept{blocks, k.layout})
		}
	}
	return nil
}

// Start begins a durable run, and returns its job.
func (p *Peer) Start(ctx context.Context, r *Request) (string, error) {
	pl, err := p.plan(ctx, r.Root, true)
	if err != nil {
		return "", err
	}
	id, err := p.steps.SubmitPlan(ctx, pl.finish(r))
	if err != nil {
		return "", err
	}
	return id.String(), nil
}

// Result waits for a durable run, and emits its rows. It does not use the request's Root.
func (p *Peer) Result(ctx context.Context, name string, r *Request, emit Emit) error {
	id, err := job.ParseJob(name)
	if err != nil {
		return err
	}
	rows, err := p.steps.Follow(ctx, id, r.Progress)
	if err != nil {
		return err
	}
	defer rows.Close()
	if !bytes.Equal(rows.Meta(), r.meta()) {
		return mesh.Usage("the rows of job %s have other types; ask for those of the dataset that was started", name)
	}
	return readOutputs(rows.Outputs(ctx, true), emit)
}

func readOutputs(outputs iter.Seq2[*steps.Output, error], emit Emit) error {
	var r recordReader
	for out, err := range outputs {
		if err != nil {
			return err
		}
		for r.reset(out.Data); r.next(); {
			if !emit(r.key, r.value) {
				return nil
			}
		}
		if r.err != nil {
			return r.err
		}
	}
	return nil
}

// Explain returns the steps that a run would have now, one on each line.
func (p *Peer) Explain(ctx context.Context, root *Node) (string, error) {
	pl, err := p.plan(ctx, root, false)
	if err != nil {
		return "", err
	}
	var b strings.Builder
	for i, step := range pl.steps {
		fmt.Fprintf(&b, "%d: %s", i+1, step.About)
		for _, read := range step.Reads {
			switch {
			case read.Kept != nil:
				b.WriteString("; reads a kept set in place")
			case read.How == steps.ByTask:
				fmt.Fprintf(&b, "; reads %d in place", read.Step+1)
			case read.How == steps.ByPart:
				fmt.Fprintf(&b, "; shuffles %d", read.Step+1)
			default:
				fmt.Fprintf(&b, "; reads all of %d", read.Step+1)
			}
		}
		if step.Parts > 1 {
			fmt.Fprintf(&b, "; writes %d parts", step.Parts)
		}
		if step.Keep {
			b.WriteString("; is kept")
		}
		b.WriteByte('\n')
	}
	return b.String(), nil
}

package list

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"sync/atomic"

	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/overlay/internal/work/job"
	"github.com/chorus-net/chorus/overlay/internal/work/steps"
)

// noteFormat is the format of a durable list's note.
const noteFormat = 1

// Lists starts the lists of this peer's clients.
type Lists struct {
	mesh  *mesh.Peer
	job   *job.Driver
	steps *steps.Steps

	runs, failed, refused atomic.Uint64 // see Stats
}

// Stats counts the tasks of programs at this peer, since its start.
type Stats struct {
	Runs    uint64 // that passed the check of their signature, and have ended
	Failed  uint64 // of these
	Refused uint64 // by that check, or by the entry
}

// Stats returns the counters.
func (l *Lists) Stats() Stats { return Stats{l.runs.Load(), l.failed.Load(), l.refused.Load()} }

// New returns the lists of a peer.
func New(mesh *mesh.Peer, job *job.Driver, steps *steps.Steps) *Lists {
	return &Lists{mesh: mesh, job: job, steps: steps}
}

// Caller is the client of a list.
type Caller struct {
	// Read fills p from one of the client's files: those of the items, and then the shared ones.
	Read     func(ctx context.Context, file int, p []byte, at int64) error
	Progress func(client.MapReduceStats)
}

// note is what is needed to report a list's results. A durable list keeps it in the ring, as JSON: add fields, never rename one.
type note struct {
	Format int             `json:"list"`
	Run    string          `json:"run,omitempty"` // as the submitter signed it; "": the tasks run a function or a module
	Items  []wire.ListItem `json:"items"`
}

// Run is a list whose results can be written.
type Run struct {
	Job   string
	Tasks int

	note    note
	outputs func(context.Context) iter.Seq2[*steps.Output, error]
	close   func()
}

// Close cancels the tasks that have not ended, and removes their outputs. A durable list goes on.
func (r *Run) Close() { r.close() }

// Start starts a list, or follows a durable one. A program's list must have been signed.
func (l *Lists) Start(ctx context.Context, spec client.JobSpec, req *wire.ListRequest, c Caller) (*Run, error) {
	if req.Follow != "" {
		return l.follow(ctx, req.Follow, req.InOrder)
	}
	plan, err := l.plan(ctx, spec, req, c)
	if err != nil {
		return nil, err
	}
	n := note{Format: noteFormat, Run: req.Run, Items: make([]wire.ListItem, len(req.Items))}
	for i, item := range req.Items {
		n.Items[i] = wire.ListItem{Number: item.Number, Text: item.Text, Name: item.Name, Ext: item.Ext}
	}
	r := &Run{Tasks: len(n.Items), note: n}
	if spec.Durable {
		if plan.Meta, err = json.Marshal(&n); err != nil {
			return nil, err
		}
		id, err := l.steps.SubmitPlan(ctx, plan)
		if err != nil {
			return nil, err
		}
		r.Job, r.close = id.String(), func() {}
		r.outputs = func(ctx context.Context) iter.Seq2[*steps.Output, error] {
			return func(yield func(*steps.Output, error) bool) {
				stored, err := l.steps.Follow(ctx, id, nil)
				if err != nil {
					yield(nil, err)
					return
				}
				stored.Outputs(ctx, req.InOrder)(yield)
			}
		}
		return r, nil
	}
	run, err := l.steps.Open(ctx, plan)
	if err != nil {
		return nil, err
	}
	inOrder := req.InOrder
	r.Job, r.close = run.ID(), run.Close
	r.outputs = func(ctx context.Context) iter.Seq2[*steps.Output, error] { return run.Outputs(ctx, inOrder) }
	return r, nil
}

// follow waits for a durable list.
func (l *Lists) follow(ctx context.Context, name string, inOrder bool) (*Run, error) {
	id, err := job.ParseJob(name)
	if err != nil {
		return nil, err
	}
	stored, err := l.steps.Follow(ctx, id, nil)
	if err != nil {
		return nil, err
	}
	r := &Run{Job: name, close: stored.Close}
	if err := json.Unmarshal(stored.Meta(), &r.note); err != nil || r.note.Format == 0 {
		return nil, &client.Error{
			Code: client.CodeUsage, Fix: "peer job show " + name,
			Message: fmt.Sprintf("job %s is no durable list; read a MapReduce with peer mapreduce result, and a dataset with data.Result in Go", id),
		}
	}
	if r.note.Format > noteFormat {
		return nil, &client.Error{Code: client.CodeNotAvailable, Message: fmt.Sprintf("job %s is a list of a later release", id), Fix: "upgrade this peer"}
	}
	r.Tasks = len(r.note.Items)
	r.outputs = func(ctx context.Context) iter.Seq2[*steps.Output, error] { return stored.Outputs(ctx, inOrder) }
	return r, nil
}

// source is a file of the client.
type source struct {
	read func(ctx context.Context, file int, p []byte, at int64) error
	file int
}

// ReadRange implements blocks.Source.
func (s source) ReadRange(ctx context.Context, p []byte, at int64) error {
	return s.read(ctx, s.file, p, at)
}

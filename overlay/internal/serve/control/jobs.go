package control

import (
	"context"
	"errors"

	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
)

// maxJobPart bounds the results in one answer, in bytes, whatever the client asks for: a message
// holds no more.
const maxJobPart = 16 << 20

// partSize returns the size of the answer for a client that asks for some bytes; 0 means as many as
// there is room for.
func partSize(asked int) int {
	if asked <= 0 {
		return maxJobPart
	}
	return min(asked, maxJobPart)
}

// submit submits a job whose inputs are in the request. The body is the WebAssembly module, if the
// job has one.
func (d *Handlers) submit(ctx context.Context, in client.JobSpec, body []byte) (any, []byte, error) {
	in.Code.Module = body
	id, err := d.server.calls.Submit(ctx, in)
	return wire.ControlName{ID: id}, nil, err
}

// job answers with the state of a job and some of its results.
func (d *Handlers) job(ctx context.Context, in client.JobQuery) (client.JobPart, error) {
	in.Bytes = partSize(in.Bytes)
	return d.server.calls.JobPart(ctx, in)
}

// wait is a long poll: it answers when the job has ended, or after wire.JobPoll with the job's
// present state. The client asks again then.
func (d *Handlers) wait(ctx context.Context, in client.JobQuery) (client.JobPart, error) {
	in.Bytes = partSize(in.Bytes)
	bounded, cancel := context.WithTimeout(ctx, wire.JobPoll)
	defer cancel()
	part, err := d.server.calls.WaitPart(bounded, in)
	if err == nil || bounded.Err() == nil || ctx.Err() != nil {
		return part, err
	}
	// The poll may have ended while the results of a job were read, which can take longer than it.
	part, err = d.server.calls.JobPart(ctx, in)
	if errors.Is(err, client.ErrQuorum) || errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		return client.JobPart{Job: client.Job{ID: in.ID, State: "running"}}, nil // as far as anybody can tell
	}
	return part, err
}

// results is a long poll for a job's next results. It answers with none after wire.JobPoll.
func (d *Handlers) results(ctx context.Context, in client.ResultsQuery) (client.ResultsPart, error) {
	in.Bytes = partSize(in.Bytes)
	bounded, cancel := context.WithTimeout(ctx, wire.JobPoll)
	defer cancel()
	part, err := d.server.calls.ResultsPart(bounded, in)
	if err != nil && bounded.Err() != nil && ctx.Err() == nil {
		return client.ResultsPart{}, nil
	}
	return part, err
}

// cancelJob ends a job. The answer is empty.
func (d *Handlers) cancelJob(ctx context.Context, in wire.ControlName) (any, error) {
	return nil, d.server.calls.CancelJob(ctx, in.ID)
}

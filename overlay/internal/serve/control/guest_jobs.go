package control

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/overlay/internal/work/durable"
	"github.com/chorus-net/chorus/overlay/internal/work/job"
	"github.com/chorus-net/chorus/store"
)

// submit submits a job for a guest. The job gets no grant, which would let its modules write keys
// with the rights of this member.
func (g *GuestServer) submit(ctx context.Context, in client.JobSpec, body []byte) (any, []byte, error) {
	by := mesh.CallerOf(ctx)
	if err := checkGrant(&in, by.Role); err != nil {
		return nil, nil, err
	}
	if in.Each != "" && len(in.Inputs) == 0 { // one task a key: they are listed here, since the bound on tasks needs their number
		keys, err := g.server.ordered.ListInputs(ctx, in.Each)
		if err != nil {
			return nil, nil, err
		}
		in.Inputs, in.Keys, in.Each = keys, true, ""
	}
	g.Reserve(by.ID, len(in.Inputs))
	defer g.Reserve(by.ID, -len(in.Inputs))
	if err := g.CheckRoom(ctx, by.ID); err != nil {
		return nil, nil, err
	}
	in.Code.Module = body // the WebAssembly module travels as the body of the request
	id, err := g.server.job.SubmitAs(ctx, in, by.ID)
	if err != nil {
		return nil, nil, err
	}
	g.mu.Lock()
	g.Submitters[id] = by.ID
	g.mu.Unlock()
	return wire.ControlName{ID: id.String()}, nil, nil
}

// checkGrant refuses a job with a grant, unless its caller may write keys.
func checkGrant(spec *client.JobSpec, role rpc.Role) error {
	if spec.Grant == "" || role.Allows(rpc.RoleMember) {
		return nil
	}
	return &client.Error{
		Code: client.CodeRefused, Message: fmt.Sprintf("submit: a granted namespace can be written to, which needs role member, caller has %s", role),
		Fix: "submit without --grant, and put what the tasks need into their inputs",
	}
}

// own remembers that a job is a guest's, so that the guest may see it.
func (g *GuestServer) own(by chord.PeerID, job string) {
	id, err := compute.ParseID(job)
	if err != nil {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.Submitters) < MaxGuestJobs {
		g.Submitters[id] = by
	}
}

// Reserve counts tasks of a job that a guest is submitting, until the scheduler counts them. A negative
// number ends that. Without it, a guest could pass the bound by jobs that it submits at the same time.
func (g *GuestServer) Reserve(guest chord.PeerID, tasks int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.reserved[guest] += tasks; g.reserved[guest] == 0 {
		delete(g.reserved, guest)
	}
}

// CheckRoom returns an error if a guest would have too many jobs or tasks under way with those that
// it has reserved. If this member knows the submitters of MaxGuestJobs jobs, it forgets some: those
// of jobs that the scheduler has forgotten, and then those that ended first.
func (g *GuestServer) CheckRoom(ctx context.Context, guest chord.PeerID) error {
	g.mu.Lock()
	tasks := g.reserved[guest]
	known := make([]compute.ID, 0, len(g.Submitters))
	own := make(map[compute.ID]bool)
	for id, by := range g.Submitters {
		if _, over := g.Ended[id]; !over {
			known = append(known, id)
			own[id] = by == guest
		}
	}
	g.mu.Unlock()
	// The scheduler forgets jobs some time after their end. A durable job may be unknown to it and
	// go on.
	durable := make(map[compute.ID]int) // tasks without a result of the durable jobs that this member owns
	for _, id := range known {
		if left := g.server.job.DurableLeft(id); left > 0 {
			durable[id] = left
		}
	}
	var open int
	var gone []compute.ID
	var ended []compute.JobStatus
	err := g.server.job.Look(ctx, func(core *compute.Scheduler) {
		for _, id := range known {
			switch st, ok := core.Job(id); {
			case !ok && durable[id] == 0:
				gone = append(gone, id)
			case ok && !st.Finished.IsZero():
				ended = append(ended, st)
			case own[id]:
				open++
				tasks += st.Tasks - st.Done - st.Failed - st.Cancelled + durable[id]
			}
		}
	})
	if err != nil {
		return err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, st := range ended {
		g.Ended[st.ID] = st.Finished
	}
	// Make room only when it is needed: a guest whose job is forgotten cannot see its results any more.
	if len(g.Submitters) >= MaxGuestJobs {
		oldest := slices.SortedFunc(maps.Keys(g.Ended), func(a, b compute.ID) int { return g.Ended[a].Compare(g.Ended[b]) })
		for _, id := range slices.Concat(gone, oldest[:min(len(oldest), MaxGuestJobs/8)]) {
			delete(g.Submitters, id)
			delete(g.Ended, id)
		}
	}
	if tasks > MaxGuestTasks || open >= MaxGuestJobsEach || len(g.Submitters) >= MaxGuestJobs {
		return &client.Error{
			Code: client.CodeOverloaded, Message: fmt.Sprintf("submit: a guest has at most %d jobs and %d tasks under way at one member", MaxGuestJobsEach, MaxGuestTasks),
			Fix: "peer job ls (wait for one to end), or submit fewer tasks at a time",
		}
	}
	return nil
}

// owns reports whether a guest submitted a job. The record of a durable job says who did, wherever that
// was. Of other jobs the member where they were submitted knows.
func (g *GuestServer) owns(ctx context.Context, guest chord.PeerID, id compute.ID) (bool, error) {
	g.mu.Lock()
	by, known := g.Submitters[id]
	g.mu.Unlock()
	if known {
		return by == guest, nil
	}
	if by := g.server.job.RunBy(id); by != "" {
		return by == guest, nil
	}
	// This member did not take the job, or has forgotten it. The record of a durable job says who submitted
	// it.
	rec, err := g.server.kv.LookUp(ctx, durable.Namespace, id.String()+"/spec", store.LevelQuorum)
	if errors.Is(err, client.ErrNotFound) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	spec, err := wire.ParseDurableSpec(rec.Value)
	return err == nil && spec.Submitter == guest, err
}

// named returns the ID of the job that a request is about. queried and asked do the same for other
// requests.
func named(in wire.ControlName) string { return in.ID }

// queried returns the ID of the job in a query.
func queried(in client.JobQuery) string { return in.ID }

// asked returns the ID of the job in a query for results.
func asked(in client.ResultsQuery) string { return in.ID }

// ownJob restricts an operation on a job to the guest that submitted the job. To others it looks as if
// there were no such job.
func ownJob[In any](g *GuestServer, which func(In) string, op operation[In]) operation[In] {
	return func(ctx context.Context, in In, body []byte) (any, []byte, error) {
		id, err := job.ParseJob(which(in))
		if err != nil {
			return nil, nil, err
		}
		switch mine, err := g.owns(ctx, mesh.CallerOf(ctx).ID, id); {
		case err != nil:
			return nil, nil, err
		case !mine:
			return nil, nil, job.ErrNoJob(id)
		}
		return op(ctx, in, body)
	}
}

// list returns the jobs that a guest submitted here.
func (g *GuestServer) list(ctx context.Context) ([]client.Job, error) {
	by := mesh.CallerOf(ctx).ID
	mine := []client.Job{}
	jobs, err := g.server.calls.Jobs(ctx)
	if err != nil {
		return nil, err
	}
	for _, j := range jobs {
		id, err := compute.ParseID(j.ID)
		if err != nil {
			return nil, err
		}
		ownRun := g.server.job.RunBy(id) == by
		g.mu.Lock()
		if ownRun || g.Submitters[id] == by {
			mine = append(mine, j)
		}
		g.mu.Unlock()
	}
	return mine, nil
}

package guest

import (
	"context"
	"errors"
	"slices"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/work/job"
)

const (
	// maxHolders is for how many jobs a guest remembers which member has them.
	maxHolders = 4096
	// maxInquired is how many members are asked for a job, if it is not known which one has it.
	maxInquired = 64
)

// recordingConn is a connection to any member that records which one answered.
type recordingConn struct {
	anyMember
	at *chord.PeerID
}

// Call implements client.Conn.
func (c recordingConn) Call(ctx context.Context, h rpc.Header, payload []byte) (reply []byte, err error) {
	reply, *c.at, err = c.g.send(ctx, h, payload)
	return reply, err
}

// Submit has a member take a job, and remembers which one did.
func (g *Guest) Submit(ctx context.Context, spec client.JobSpec) (string, error) {
	var at chord.PeerID
	name, err := client.New(recordingConn{anyMember{g}, &at}).Submit(ctx, spec)
	if err != nil {
		return "", err
	}
	id, err := job.ParseJob(name)
	if err != nil {
		return "", err
	}
	g.Mu.Lock()
	defer g.Mu.Unlock()
	for other := range g.Holders { // any will do: who has it is asked for
		if len(g.Holders) < maxHolders {
			break
		}
		delete(g.Holders, other)
		delete(g.durable, other)
	}
	g.Holders[id], g.durable[id] = at, spec.Durable
	return name, nil
}

// atHolder does something at the member that has a job. If that member is gone, or not known, it
// asks the others one after the other: they know durable jobs.
func (g *Guest) atHolder(ctx context.Context, name string, do func(*client.Client) error) error {
	id, err := job.ParseJob(name)
	if err != nil {
		return err
	}
	g.Mu.Lock()
	holder, held := g.Holders[id]
	durable := g.durable[id]
	g.Mu.Unlock()
	// The member that took the job comes first, unless any will do. The others follow, contacts before the rest of the ring.
	var members []chord.PeerID
	if held && !durable {
		members = append(members, holder)
	}
	for _, other := range append(g.Contacts(), g.members()...) {
		if len(members) < maxInquired && !slices.Contains(members, other) {
			members = append(members, other)
		}
	}
	err = job.ErrNoGuestJob(id)
	for _, member := range members {
		bad := do(g.at(member, durable))
		switch {
		case bad == nil || ctx.Err() != nil || g.mesh.Ctx.Err() != nil:
			return bad
		case errors.Is(bad, client.ErrNotFound):
		case errors.Is(bad, &client.Error{Code: client.CodeNoAnswer}), errors.Is(bad, client.ErrClosed): // it died, before the call or during it
			if member == holder {
				err = lostJob(id)
			}
		default:
			return bad
		}
	}
	return err
}

// lostJob returns the error for a job whose only member is gone.
func lostJob(id compute.ID) error {
	return &client.Error{
		Code: client.CodeNotFound, Message: "job " + id.String() + ": the member that had it does not answer, and no other knows it",
		Fix: "peer submit --durable (such a job outlives the member that takes it)",
	}
}

// The calls about a job are made at the member that has it.

// Job returns a job with all its results.
func (g *Guest) Job(ctx context.Context, id string) (j client.Job, err error) {
	err = g.atHolder(ctx, id, func(c *client.Client) (err error) { j, err = c.Job(ctx, id); return err })
	return j, err
}

// JobPart returns a job with some of its results.
func (g *Guest) JobPart(ctx context.Context, q client.JobQuery) (p client.JobPart, err error) {
	err = g.atHolder(ctx, q.ID, func(c *client.Client) (err error) { p, err = c.JobPart(ctx, q); return err })
	return p, err
}

// Wait returns a job with all its results once it has ended.
func (g *Guest) Wait(ctx context.Context, id string) (j client.Job, err error) {
	err = g.atHolder(ctx, id, func(c *client.Client) (err error) { j, err = c.Wait(ctx, id); return err })
	return j, err
}

// WaitPart returns a job with some of its results once it has ended.
func (g *Guest) WaitPart(ctx context.Context, q client.JobQuery) (p client.JobPart, err error) {
	err = g.atHolder(ctx, q.ID, func(c *client.Client) (err error) { p, err = c.WaitPart(ctx, q); return err })
	return p, err
}

// LogsPart returns the next logs of a job's tasks.
func (g *Guest) LogsPart(ctx context.Context, q client.LogQuery) (p client.LogPart, err error) {
	err = g.atHolder(ctx, q.ID, func(c *client.Client) (err error) { p, err = c.LogsPart(ctx, q); return err })
	return p, err
}

// ResultsPart returns the next results of a job that may run still.
func (g *Guest) ResultsPart(ctx context.Context, q client.ResultsQuery) (p client.ResultsPart, err error) {
	err = g.atHolder(ctx, q.ID, func(c *client.Client) (err error) { p, err = c.ResultsPart(ctx, q); return err })
	return p, err
}

// CancelJob ends a job.
func (g *Guest) CancelJob(ctx context.Context, id string) error {
	return g.atHolder(ctx, id, func(c *client.Client) error { return c.CancelJob(ctx, id) })
}

// Jobs returns the jobs of this guest, as far as its contacts know them and the members that took one.
// It is an error if none of these members answers.
func (g *Guest) Jobs(ctx context.Context) ([]client.Job, error) {
	members := g.Contacts()
	g.Mu.Lock()
	for _, holder := range g.Holders {
		if !slices.Contains(members, holder) {
			members = append(members, holder)
		}
	}
	g.Mu.Unlock()
	all, answered := []client.Job{}, false
	for _, member := range members[:min(len(members), maxInquired)] {
		jobs, err := g.at(member, false).Jobs(ctx)
		if err != nil {
			g.mesh.Log.Debug("list jobs", "peer", g.mesh.FormatID(member), "err", err)
		}
		all, answered = append(all, jobs...), answered || err == nil
	}
	if !answered {
		return g.Client.Jobs(ctx) // of another member, or the reason
	}
	return all, nil
}

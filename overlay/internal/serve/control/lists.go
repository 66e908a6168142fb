package control

import (
	"context"
	"errors"
	"time"

	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/overlay/internal/work/list"
)

const (
	// listPage is about how many bytes of results one answer has at most.
	listPage = 2 << 20
	// ownListIdle replaces runIdle for the lists of the peer's owner, whose reader may be a person with a pager. Such a list ends with its
	// client's connection.
	ownListIdle = 24 * time.Hour
)

// listCall is the request that starts a list.
type listCall struct {
	Job client.JobSpec `json:"job"`
	wire.ListRequest
}

// listMethods are the calls that begin a list. It continues with those of a MapReduce.
func (d *Handlers) listMethods() []method {
	return []method{
		withConn(answers(d, wire.MethodCtlStartList, d.startList)),
		answers(d, wire.MethodCtlKindOf, forward(d.server.Lists.KindOf)),
		answers(d, wire.MethodCtlPrograms, forward(noInput(d.server.Lists.Programs))),
	}
}

// startList begins a list, and answers with its name.
func (d *Handlers) startList(ctx context.Context, in listCall, module []byte) (any, []byte, error) {
	by := mesh.CallerOf(ctx).ID
	if by == "" { // a member signs nothing for another peer
		if err := d.server.Lists.Sign(&in.ListRequest); err != nil {
			return nil, nil, err
		}
	}
	r := newClientRun(by)
	if by == "" {
		r.patience = ownListIdle
	}
	if d.server.mesh.AsGuest {
		return d.relayList(ctx, r, in, module)
	}
	in.Job.Code.Module = module
	name, err := d.beginRun(ctx, r, func(ctx context.Context) { d.runList(ctx, r, &in) })
	return name, nil, err
}

// runList runs a list, and hands its results on as they come.
func (d *Handlers) runList(ctx context.Context, r *clientRun, in *listCall) {
	known := 0 // jobs that d.ran was told of
	run, err := d.server.Lists.Start(ctx, in.Job, &in.ListRequest, list.Caller{Read: r.read, Progress: func(s client.MapReduceStats) {
		for ; d.ran != nil && known < len(s.Jobs); known++ {
			d.ran(r.by, s.Jobs[known])
		}
	}})
	if err != nil {
		r.give(ctx, page{err: err})
		return
	}
	if d.ran != nil {
		d.ran(r.by, run.Job)
	}
	r.progress(client.MapReduceStats{Job: run.Job, Inputs: run.Tasks})
	rows := make(chan page, 8)
	if !d.server.mesh.Group.Start(func() { r.gatherRows(ctx, rows) }) {
		run.Close()
		return
	}
	send := func(p page) error {
		select {
		case rows <- p:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	err = run.Write(ctx, func(row client.MapReduceRow) error { return send(page{rows: client.AppendRow(nil, row)}) })
	run.Close()
	_ = send(page{last: true, err: err}) // it fails only if nobody asks any more
}

// gatherRows offers the client each row at once, and adds further rows to the page until the client takes it.
func (r *clientRun) gatherRows(ctx context.Context, rows <-chan page) {
	var next page
	for {
		from, to := rows, r.pages
		if len(next.rows) >= listPage || next.last {
			from = nil
		}
		if len(next.rows) == 0 && !next.last {
			to = nil
		}
		select {
		case p := <-from:
			if p.err != nil && len(next.rows) > 0 && !r.give(ctx, next) { // an answer with an error has no rows
				return
			}
			next = page{rows: append(next.rows, p.rows...), last: p.last, err: p.err}
		case to <- next:
			if next.last {
				return
			}
			next = page{}
		case <-ctx.Done():
			return
		}
	}
}

// relayList hands a guest's signed list to a member. The client's further calls go to that member.
func (d *Handlers) relayList(ctx context.Context, r *clientRun, in listCall, module []byte) (any, []byte, error) {
	member, err := d.server.guest.OneMember(ctx)
	if err != nil {
		return nil, nil, err
	}
	var there wire.ControlName
	if _, err := callAt(ctx, member, wire.MethodCtlStartList, in, module, &there); err != nil {
		return nil, nil, err
	}
	r.relay = func(ctx context.Context, next client.MapReduceNext, body []byte) (any, []byte, error) {
		var part client.MapReducePart
		next.ID = there.ID
		rows, err := callAt(ctx, member, wire.MethodCtlMapReduceNext, next, body, &part)
		return part, rows, err
	}
	name, err := d.beginRun(ctx, r, func(ctx context.Context) {
		<-ctx.Done()
		ctx, cancel := context.WithTimeout(d.server.mesh.Ctx, mesh.OpTimeout)
		defer cancel()
		_, _ = callAt(ctx, member, wire.MethodCtlMapReduceEnd, there, nil, nil) // else the member ends it when nobody asks
	})
	return name, nil, err
}

// callAt makes a call at a member. Its error keeps the code and the advice that the member gave.
func callAt(ctx context.Context, member client.Conn, m rpc.Method, in any, body []byte, out any) ([]byte, error) {
	payload, err := wire.AppendControl(nil, in, body)
	if err != nil {
		return nil, err
	}
	answer, err := member.Call(ctx, rpc.Header{Method: m}, payload)
	var e *rpc.Error
	switch {
	case errors.As(err, &e) && e.Code == rpc.CodeUnknownMethod:
		return nil, &client.Error{Code: client.CodeNotAvailable, Message: "the member that was asked is of a release without lists", Fix: "upgrade the members"}
	case errors.As(err, &e):
		return nil, &client.Error{Code: client.ErrorCode(e.Code), Message: e.Message, Fix: string(e.Detail)}
	case err != nil:
		return nil, err
	}
	return wire.ParseControl(answer, out)
}

// startList begins a guest's list, on the terms of a guest's jobs.
func (g *GuestServer) startList(ctx context.Context, in listCall, module []byte) (any, []byte, error) {
	by := mesh.CallerOf(ctx)
	if err := checkGrant(&in.Job, by.Role); err != nil {
		return nil, nil, err
	}
	g.Reserve(by.ID, len(in.Items))
	defer g.Reserve(by.ID, -len(in.Items))
	if err := g.CheckRoom(ctx, by.ID); err != nil {
		return nil, nil, err
	}
	return g.handlers.startList(ctx, in, module)
}

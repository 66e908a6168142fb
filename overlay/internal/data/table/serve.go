package table

import (
	"bytes"
	"context"
	"errors"

	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// Register adds the call by which other peers forward appends.
func (ts *Tables) Register(add rpc.Add) {
	add(wire.MethodAppend, rpc.Spec{Name: "table.append", MaxBytes: maxForward}, ts.serveAppend)
}

// serveAppend commits the appends that another peer has forwarded.
func (ts *Tables) serveAppend(ctx context.Context, req *rpc.Request) ([]byte, error) {
	ctx, cancel := mesh.Bounded(ctx)
	defer cancel()
	list, err := parseForwarded(ctx, bytes.Clone(req.Payload)) // the appender may use the events after this call returns
	if err != nil {
		return nil, err
	}
	req.Park()
	a := ts.appender(list[0].spec.Table)
	if err := a.queue(list...); err != nil {
		return nil, rpc.ErrBusy
	}
	var reply wire.Appended
	for _, p := range list {
		r, err := a.await(p)
		reply.Results = append(reply.Results, wire.AppendResult{Done: err == nil, First: r.First, Next: r.Next, Repeated: r.Repeated})
		reply.Unknown = reply.Unknown || errors.Is(err, client.ErrUnknownOutcome)
	}
	reply.Leads = ts.logs.LastLeader(ctx, a.table) == ts.mesh.Self.Peer
	return wire.AppendControl(nil, reply, nil)
}

// parseForwarded returns the appends of a request, at least one, validated as those of any caller.
func parseForwarded(ctx context.Context, payload []byte) (list []*appending, err error) {
	var in []wire.ForwardedAppend
	body, err := wire.ParseControl(payload, &in)
	if err != nil {
		return nil, err
	}
	events, err := wire.ParseEvents(body)
	if err != nil {
		return nil, err
	}
	malformed := errors.New("forwarded appends are malformed")
	for _, one := range in {
		if one.Events < 0 || one.Events > len(events) || one.Table != in[0].Table {
			return nil, malformed
		}
		s := client.AppendSpec{Table: one.Table, Sender: one.Sender, Number: one.Number, Counted: one.Counted, Events: events[:one.Events]}
		lines, err := checkAppend(s)
		if err != nil {
			return nil, err
		}
		p := newAppending(ctx, s, lines)
		p.passed, events, list = true, events[one.Events:], append(list, p)
	}
	if len(list) == 0 || len(list) > maxGroupSenders+1 || len(events) > 0 {
		return nil, malformed
	}
	return list, nil
}

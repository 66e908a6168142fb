package control

import (
	"bytes"
	"context"

	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// tableMethods returns the calls about tables and streams.
func (d *Handlers) tableMethods() []method {
	tables, streams := d.server.tables, d.server.streams
	return []method{
		answers(d, wire.MethodCtlAppend, inTime(d.append)),
		answers(d, wire.MethodCtlReadTable, d.readTable),
		answers(d, wire.MethodCtlTableInfo, byName(tables.Info)),
		answers(d, wire.MethodCtlTables, inTime(forward(noInput(tables.List)))),
		answers(d, wire.MethodCtlMakeTable, byName(tables.Make)),
		answers(d, wire.MethodCtlKeepTable, inTime(forward(func(ctx context.Context, in client.TableInfo) (any, error) {
			return tables.Keep(ctx, in.Name, in.TableKeep)
		}))),
		answers(d, wire.MethodCtlDropTable, byName(noOutput(tables.Drop))),
		answers(d, wire.MethodCtlMadeTable, byName(tables.Made)),
		answers(d, wire.MethodCtlMakeRows, inTime(forward(func(ctx context.Context, in wire.ControlMakeRows) (any, error) {
			return tables.NextVersion(ctx, in.Table, in.Anew)
		}))),
		answers(d, wire.MethodCtlPublish, inTime(forward(func(ctx context.Context, in wire.ControlPublish[client.MadeTable]) (any, error) {
			return tables.Publish(ctx, in.Table, in.Version)
		}))),
		answers(d, wire.MethodCtlDropMadeTable, byName(noOutput(tables.DropMade))),
		answers(d, wire.MethodCtlStartStream, inTime(forward(streams.Start))),
		answers(d, wire.MethodCtlStreams, inTime(forward(noInput(streams.List)))),
		answers(d, wire.MethodCtlStopStream, byName(noOutput(streams.Stop))),
	}
}

// byName makes an operation of a function that takes the name of a table or a stream.
func byName[Out any](call func(context.Context, string) (Out, error)) operation[wire.ControlName] {
	return inTime(forward(func(ctx context.Context, in wire.ControlName) (Out, error) { return call(ctx, in.ID) }))
}

// noOutput lets byName take a function that returns an error alone.
func noOutput(call func(context.Context, string) error) func(context.Context, string) (empty, error) {
	return func(ctx context.Context, name string) (empty, error) { return empty{}, call(ctx, name) }
}

// append appends the events in the body of the request. It copies them, since the part may still use them after this call has given up.
func (d *Handlers) append(ctx context.Context, in wire.ControlAppend, body []byte) (any, []byte, error) {
	events, err := wire.ParseEvents(bytes.Clone(body))
	if err != nil {
		return nil, nil, mesh.Usage("append to %q: %w", in.Table, err)
	}
	r, err := d.server.tables.Append(ctx, client.AppendSpec{Table: in.Table, Sender: in.Sender, Number: in.Number, Counted: in.Counted, Events: events})
	return r, nil, err
}

// readTable answers with a page of events.
func (d *Handlers) readTable(ctx context.Context, in wire.ControlReadTable, _ []byte) (any, []byte, error) {
	first, events, err := d.server.tables.Page(ctx, client.ReadTableSpec{Table: in.Table, From: in.From, Follow: in.Wait})
	return first, wire.AppendEvents(nil, events), err
}

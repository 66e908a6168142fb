package control

import (
	"bytes"
	"context"

	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// Tables keeps the tables of the ring. Package table implements it.
type Tables interface {
	Append(ctx context.Context, s client.AppendSpec) (client.AppendResult, error)
	Page(ctx context.Context, s client.ReadTableSpec) (first int64, events [][]byte, err error)
	Info(ctx context.Context, name string) (client.TableInfo, error)
	List(ctx context.Context) ([]client.TableInfo, error)
	Make(ctx context.Context, name string) (client.TableInfo, error)
	Keep(ctx context.Context, name string, keep client.TableKeep) (client.TableInfo, error)
	Drop(ctx context.Context, name string) error
	Made(ctx context.Context, name string) (client.MadeTable, error)
	NextVersion(ctx context.Context, name string, anew bool) (wire.ControlTableVersion, error)
	Publish(ctx context.Context, t client.MadeTable, v wire.ControlTableVersion) (client.MadeTable, error)
	DropMade(ctx context.Context, name string) error
}

// Streams is the list of the ring's streams. Package stream implements it.
type Streams interface {
	Start(ctx context.Context, s client.StreamSpec) (client.StreamInfo, error)
	List(ctx context.Context) ([]client.StreamInfo, error)
	Stop(ctx context.Context, name string) error
}

// tableMethods returns the calls about tables and streams. They do not cross the network: a guest carries them out by itself with
// calls on keys, for which its member checks the role.
func (d *Handlers) tableMethods() []method {
	tables, streams := d.server.Tables, d.server.Streams
	spec := func(name string) rpc.Spec {
		return rpc.Spec{Name: name, Role: rpc.RoleControl, MaxBytes: wire.MaxControl} // the part says what is too large
	}
	return []method{
		answers(d, wire.MethodCtlAppend, spec("append"), inTime(d.append)),
		answers(d, wire.MethodCtlReadTable, spec("readtable"), d.readTable),
		answers(d, wire.MethodCtlTableInfo, spec("tableinfo"), byName(tables.Info)),
		answers(d, wire.MethodCtlTables, spec("tables"), inTime(forward(noInput(tables.List)))),
		answers(d, wire.MethodCtlMakeTable, spec("maketable"), byName(tables.Make)),
		answers(d, wire.MethodCtlKeepTable, spec("keeptable"), inTime(forward(func(ctx context.Context, in client.TableInfo) (any, error) {
			return tables.Keep(ctx, in.Name, in.TableKeep)
		}))),
		answers(d, wire.MethodCtlDropTable, spec("droptable"), byName(noOutput(tables.Drop))),
		answers(d, wire.MethodCtlMadeTable, spec("madetable"), byName(tables.Made)),
		answers(d, wire.MethodCtlMakeRows, spec("makerows"), inTime(forward(func(ctx context.Context, in wire.ControlMakeRows) (any, error) {
			return tables.NextVersion(ctx, in.Table, in.Anew)
		}))),
		answers(d, wire.MethodCtlPublish, spec("publish"), inTime(forward(func(ctx context.Context, in wire.ControlPublish[client.MadeTable]) (any, error) {
			return tables.Publish(ctx, in.Table, in.Version)
		}))),
		answers(d, wire.MethodCtlDropMadeTable, spec("dropmadetable"), byName(noOutput(tables.DropMade))),
		answers(d, wire.MethodCtlStartStream, spec("startstream"), inTime(forward(streams.Start))),
		answers(d, wire.MethodCtlStreams, spec("streams"), inTime(forward(noInput(streams.List)))),
		answers(d, wire.MethodCtlStopStream, spec("stopstream"), byName(noOutput(streams.Stop))),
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
	r, err := d.server.Tables.Append(ctx, client.AppendSpec{Table: in.Table, Sender: in.Sender, Number: in.Number, Counted: in.Counted, Events: events})
	return r, nil, err
}

// readTable answers with a page of events.
func (d *Handlers) readTable(ctx context.Context, in wire.ControlReadTable, _ []byte) (any, []byte, error) {
	first, events, err := d.server.Tables.Page(ctx, client.ReadTableSpec{Table: in.Table, From: in.From, Follow: in.Wait})
	return first, wire.AppendEvents(nil, events), err
}

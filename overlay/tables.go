package overlay

import (
	"context"
	"iter"

	"github.com/chorus-net/chorus/overlay/client"
)

// Tables that grow.
type (
	// AppendSpec says what is appended to a table, see Node.Append.
	AppendSpec = client.AppendSpec
	// AppendResult tells where events are.
	AppendResult = client.AppendResult
	// TableEvent is an event of a table.
	TableEvent = client.TableEvent
	// ReadTableSpec says which events are read, see Node.ReadTable.
	ReadTableSpec = client.ReadTableSpec
	// TableInfo is the state of a table.
	TableInfo = client.TableInfo
	// TableKeep bounds what a table keeps.
	TableKeep = client.TableKeep
)

// ErrEventsGone means that a table does not keep the events from which a reader wants to go on.
var ErrEventsGone = client.ErrEventsGone

// Append appends events to the end of a table. When it returns without an error, a majority of the replicas has them on
// disk, and all readers see them, in one order. It happens once, also if it had to be sent again. Appends that are made at
// the same time share a transaction.
//
// The code "outcome-unknown" means that there was no answer in time. Append the same again, with the same sender and number,
// and the events count once.
func (n *Node) Append(ctx context.Context, s AppendSpec) (AppendResult, error) {
	return n.tables.Append(ctx, s)
}

// ReadTable returns the events of a table in their order, without gaps. A later reader goes on at the last position plus 1.
// An error is the last thing that it returns: ErrEventsGone if the table does not keep the next event any more.
//
// A reader that follows is told of new events, and asks for nothing meanwhile. It waits for peers that do not answer.
func (n *Node) ReadTable(ctx context.Context, s ReadTableSpec) iter.Seq2[TableEvent, error] {
	return n.tables.Read(ctx, s)
}

// TableInfo returns the state of a table of either kind. The error is ErrNotFound if there is none of the name, and ErrDamaged
// if the table is damaged.
func (n *Node) TableInfo(ctx context.Context, name string) (TableInfo, error) {
	return n.tables.Info(ctx, name)
}

// Tables returns all tables, in the order of their names. One that is damaged or cannot be read is listed with its problem.
func (n *Node) Tables(ctx context.Context) ([]TableInfo, error) { return n.tables.List(ctx) }

// MakeTable makes a table without events. That there is one already is no error.
func (n *Node) MakeTable(ctx context.Context, name string) (TableInfo, error) {
	return n.tables.Make(ctx, name)
}

// DropTable deletes a table with its events, also a damaged one. The error is ErrConflict while a stream reads the table or writes it.
func (n *Node) DropTable(ctx context.Context, name string) error {
	return n.tables.Drop(ctx, name)
}

// KeepTable changes what a table keeps. What is beyond the new bounds is deleted before it returns.
func (n *Node) KeepTable(ctx context.Context, name string, keep TableKeep) (TableInfo, error) {
	return n.tables.Keep(ctx, name, keep)
}

package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"
	"unicode/utf8"

	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
)

// AppendSpec says what is appended to a table.
type AppendSpec struct {
	// Table is the name of the table. It is made if there is none.
	Table string
	// Sender is any name by which repetitions are recognised; "": none are. A sender makes one append at a time. The table
	// remembers the last 1,000 senders at least.
	Sender string
	// Number is that of the append among those of the sender, and rises with each. If the table has the number already, or
	// a higher one, nothing is appended.
	Number uint64
	// Counted says that Number is how many events the sender has appended when this append is done. Then what counts once
	// is each event, however a repeated input is divided into appends.
	Counted bool
	// Events are JSON objects. One has up to 511 KiB, and all up to 1 MiB.
	Events [][]byte
}

// AppendResult tells where events are.
type AppendResult struct {
	First int64 `json:"first"` // position of the first event
	Next  int64 `json:"next"`  // position behind the last one
	// Repeated says that the events were there before. First and Next are then 0 unless the number is the sender's last one.
	Repeated bool `json:"repeated,omitempty"`
}

// TableInfo is the state of a table.
type TableInfo struct {
	Name  string `json:"name"`
	First int64  `json:"first"` // position of the first event that is kept
	Next  int64  `json:"next"`  // position that the next event will have; the first one ever has 1
	Bytes int64  `json:"bytes"` // of the events that are kept, compressed, at each replica
	TableKeep
	// Made is set if a query has made the table. It has no events then.
	Made *MadeTable `json:"made,omitempty"`
	// Problem and Fix say, in a list of tables, why this one cannot be used. The numbers above may then be 0.
	Problem string `json:"problem,omitempty"`
	Fix     string `json:"fix,omitempty"`
	// Damaged says that the problem is in the table's keys. Otherwise it may pass, as when too few replicas answer.
	Damaged bool `json:"damaged,omitempty"`
}

// TableKeep bounds what a table keeps. The peers delete what is beyond it within about a minute, the oldest first, in whole batches.
type TableKeep struct {
	Age  time.Duration `json:"keep_ns,omitempty"`    // since events were appended, in whole seconds; 0: for ever
	Size int64         `json:"keep_bytes,omitempty"` // of TableInfo.Bytes; 0: any
}

// ErrEventsGone means that a table does not keep the events from which a reader wants to go on.
var ErrEventsGone error = &Error{Code: CodeEventsGone, Message: "the table does not keep these events"}

// checkTable refuses a name that a document cannot carry as it is. The peer checks the rest.
func checkTable(name string) error {
	if utf8.ValidString(name) {
		return nil
	}
	return &Error{Code: CodeBadKey, Message: fmt.Sprintf("table %.40q: it is not valid UTF-8", name), Fix: "take a name such as clicks"}
}

// callNamed makes a call about one table or stream.
func (c *Client) callNamed(ctx context.Context, m rpc.Method, name string, out any) error {
	if err := checkTable(name); err != nil {
		return err
	}
	_, err := c.call(ctx, m, wire.ControlName{ID: name}, nil, out)
	return err
}

// Append appends events to the end of a table. When it returns without an error, a majority of the replicas has them on
// disk, and all readers see them, in one order. It happens once, also if the peer had to send it again. Appends that are made at
// the same time share a transaction, whichever programs make them.
//
// [ErrUnknownOutcome] means that there was no answer in time. Append the same again, with the same sender and number, and
// the events count once.
func (c *Client) Append(ctx context.Context, s AppendSpec) (r AppendResult, err error) {
	if err := checkTable(s.Table); err != nil {
		return r, err
	}
	if !utf8.ValidString(s.Sender) {
		return r, &Error{Code: CodeUsage, Message: fmt.Sprintf("append to %q: the name of the sender is not valid UTF-8", s.Table)}
	}
	select {
	case c.appends <- struct{}{}:
		defer func() { <-c.appends }()
	case <-ctx.Done():
	}
	if ctx.Err() != nil {
		return r, fmt.Errorf("append to %q: nothing was appended: %w", s.Table, ctx.Err())
	}
	in := wire.ControlAppend{Table: s.Table, Sender: s.Sender, Number: s.Number, Counted: s.Counted}
	_, err = c.call(ctx, wire.MethodCtlAppend, in, wire.AppendEvents(nil, s.Events), &r)
	if err != nil && !errors.Is(err, ErrUnknownOutcome) && (ctx.Err() != nil || errors.Is(err, ErrClosed)) {
		err = &Error{
			Code: CodeUnknownOutcome, Message: fmt.Sprintf("append to %q: no answer, so the events may be there or not (%v)", s.Table, err),
			Fix: "append them again with the same sender and number: then they count once", Err: err,
		}
	}
	return r, err
}

// EventFault says why a text is no event of a table, or returns "".
func EventFault(event []byte) string {
	switch event = bytes.TrimSpace(event); {
	case len(event) == 0:
		return "is empty"
	case event[0] != '{' || !json.Valid(event):
		return "is no JSON object"
	case !utf8.Valid(event):
		return "is not valid UTF-8"
	}
	return ""
}

// TableInfo returns the state of a table of either kind. The error is [ErrNotFound] if there is none of the name, and [ErrDamaged]
// if the table is damaged.
func (c *Client) TableInfo(ctx context.Context, name string) (info TableInfo, err error) {
	err = c.callNamed(ctx, wire.MethodCtlTableInfo, name, &info)
	return info, err
}

// Tables returns all tables, in the order of their names. One that is damaged or cannot be read is listed with its problem.
func (c *Client) Tables(ctx context.Context) (list []TableInfo, err error) {
	_, err = c.call(ctx, wire.MethodCtlTables, nil, nil, &list)
	return list, err
}

// MakeTable makes a table without events. That there is one already is no error.
func (c *Client) MakeTable(ctx context.Context, name string) (info TableInfo, err error) {
	err = c.callNamed(ctx, wire.MethodCtlMakeTable, name, &info)
	return info, err
}

// KeepTable changes what a table keeps. What is beyond the new bounds is deleted before it returns.
func (c *Client) KeepTable(ctx context.Context, name string, keep TableKeep) (info TableInfo, err error) {
	if err = checkTable(name); err == nil {
		_, err = c.call(ctx, wire.MethodCtlKeepTable, TableInfo{Name: name, TableKeep: keep}, nil, &info)
	}
	return info, err
}

// DropTable deletes a table with its events, or one that a query has made, also if it is damaged. Who appends to it later makes a
// new one, whose positions begin at 1 again. The error is [ErrConflict] while a stream reads the table or writes it. After another
// error the table may have lost events; DropTable then goes on where it ended.
func (c *Client) DropTable(ctx context.Context, name string) error {
	return c.callNamed(ctx, wire.MethodCtlDropTable, name, nil)
}

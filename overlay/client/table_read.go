package client

import (
	"context"
	"errors"
	"iter"
	"time"

	"github.com/chorus-net/chorus/internal/wire"
)

// TableEvent is an event of a table.
type TableEvent struct {
	Position int64  `json:"position"`
	Data     []byte `json:"data"` // a JSON object in one line
}

// ReadTableSpec says which events are read.
type ReadTableSpec struct {
	Table string
	From  int64 // position of the first one; 0: the first that the table keeps
	// Follow has the reader wait for new events at the end, for ever. Otherwise it ends behind the last one.
	Follow bool
}

// followPause is the pause after a call that failed while a table is followed.
const followPause = 100 * time.Millisecond

// ReadTable returns the events of a table in their order, without gaps. A later reader goes on at the last position plus 1.
// An error is the last thing that it returns: [ErrEventsGone] if the table does not keep the next event any more.
//
// A reader that follows gets new events as soon as they are there. It waits for peers that do not answer.
func (c *Client) ReadTable(ctx context.Context, s ReadTableSpec) iter.Seq2[TableEvent, error] {
	return func(yield func(TableEvent, error) bool) {
		for in := (wire.ControlReadTable{Table: s.Table, From: s.From, Wait: s.Follow}); ; {
			first, events, err := c.tablePage(ctx, in)
			if s.Follow && ctx.Err() == nil && (passes(err) || errors.Is(err, ErrLagging) || errors.Is(err, ErrLapsed)) {
				select {
				case <-ctx.Done():
				case <-time.After(followPause):
				}
				continue
			}
			if err != nil {
				yield(TableEvent{}, err)
				return
			}
			for i, data := range events {
				if !yield(TableEvent{Position: first + int64(i), Data: data}, nil) {
					return
				}
			}
			if in.From = first + int64(len(events)); len(events) == 0 && !s.Follow {
				return
			}
		}
	}
}

// tablePage returns the next events of a table, and the position of the first.
func (c *Client) tablePage(ctx context.Context, in wire.ControlReadTable) (first int64, events [][]byte, err error) {
	if err := checkTable(in.Table); err != nil {
		return 0, nil, err
	}
	body, err := c.call(ctx, wire.MethodCtlReadTable, in, nil, &first)
	if err == nil {
		events, err = wire.ParseEvents(body)
	}
	return first, events, err
}

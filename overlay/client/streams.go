package client

import (
	"cmp"
	"context"
	"time"

	"github.com/chorus-net/chorus/internal/tablefmt"
	"github.com/chorus-net/chorus/internal/wire"
)

// StreamsNamespace is the ordered namespace with the streams of a ring. It holds these keys:
//
//	streams/NAME/spec    the StreamSpec
//	streams/NAME/state   where the stream is; package stream has its form
//	streams/NAME/note    the StreamNote
//	streams/NAME/run     the lock of the peer that runs the stream
//	streams/NAME/stopped the spec and the state of a stream that was stopped, until it is continued or its table is dropped
const StreamsNamespace = "streams"

// StreamSpec says what a stream does: it asks a query of each window of a table that grows, for ever.
type StreamSpec struct {
	// Question is in SQL, and names its window: select page, count(*) from clicks group by page, window(1 minute).
	Question string `json:"question"`
	// Table is the one that the query reads, so that DropTable refuses to delete it. If it is not set, DropTable refuses each table
	// whose name stands in the query.
	Table string `json:"table,omitempty"`
	// Into is the table that gets the answers, and the name of the stream. It is made if there is none.
	Into string `json:"into"`
	// Late is the table that gets events which do not count in all their windows, or cannot be used. The default is Into with
	// "_late" behind it. It is made when there is such an event.
	Late string `json:"late,omitempty"`
	// Delay is how much later than its time an event may be appended.
	Delay time.Duration `json:"delay_ns,omitempty"`
	// Time is the column with the event's time. The default is the only column that is a time in the first events.
	Time string `json:"time,omitempty"`
	// Text names columns that are text, whatever their first values look like.
	Text []string `json:"text,omitempty"`
	// Types, Null, Dates and Decimal say how values are read, like the fields of tabular.Options with these names.
	Types   []string `json:"types,omitempty"`
	Null    []string `json:"null,omitempty"`
	Dates   string   `json:"dates,omitempty"`
	Decimal string   `json:"decimal,omitempty"`
	// TimeZone is a name such as "Europe/Berlin". Days, weeks and months begin at midnight there, and times without a zone are
	// local times there. The default is UTC.
	TimeZone string `json:"time_zone,omitempty"`
	// Files has the keys for each name in single quotes: their values are Parquet files with the rows. StopStream deletes the keys.
	Files map[string][]string `json:"files,omitempty"`
	// ID tells the stream from others of the same name. StartStream sets it.
	ID string `json:"id"`
}

// StreamNote tells how a stream is getting on. The peer that runs it writes one every few seconds while events come.
type StreamNote struct {
	Peer string    `json:"peer"` // name of the one that runs it
	Next int64     `json:"next"` // position of the next event that it reads
	Mark time.Time `json:"mark,omitzero"`
	// Late is how many events the stream has put into its table of late events.
	Late int64 `json:"late"`
	// Failed is how many windows are set aside because the query failed on their events, see [StreamSpec.FailedTable]. Cause says
	// why the last one failed.
	Failed int64  `json:"failed"`
	Cause  string `json:"cause,omitempty"`
	// Lost is how many events the table deleted while the stream was stopped, although open windows may have needed them.
	Lost int64 `json:"lost,omitempty"`
	// Problem and Fix say what keeps the stream from going on. It tries again by itself.
	Problem string `json:"problem,omitempty"`
	Fix     string `json:"fix,omitempty"`
}

// StreamInfo is a stream of the ring.
type StreamInfo struct {
	StreamSpec
	Note StreamNote `json:"note"` // the zero one until a peer has begun to run the stream
	// Behind is how many events its table has beyond Note.Next. The note may be a few seconds old.
	Behind int64 `json:"behind,omitempty"`
	// Damaged says that a key of the stream cannot be parsed. Note.Problem says which, and the spec may have Into alone.
	Damaged bool `json:"damaged,omitempty"`
	// Continues says that Into had results already, so that the stream goes on after them. Only StartStream sets it.
	Continues bool `json:"continues,omitempty"`
}

// LateTable returns Late, or its default.
func (s StreamSpec) LateTable() string {
	if s.Late != "" {
		return s.Late
	}
	return s.Into + "_late"
}

// FailedTable returns the table that lists the windows which were set aside, each with its cause: Into with "_failed_windows" behind it.
// It is made when there is such a window.
func (s StreamSpec) FailedTable() string { return tablefmt.FailedWindows(s.Into) }

// StreamKey returns the key of a part of a stream: "spec", "state", "note", "run" or "stopped".
func StreamKey(name, part string) string { return StreamsNamespace + "/" + name + "/" + part }

// StartStream adds a stream to the ring. Some peer that has the program peer-sql runs it, and another one when that dies. What
// is wrong with the query shows in [Client.Streams]. The error is [ErrConflict] if there is a stream of the name.
//
// If Into has results, the stream continues after the last of their windows, and counts the windows again that were set aside. The query
// and its settings may differ from before. The error is [ErrConflict] if its table, its column of time or its windows differ.
func (c *Client) StartStream(ctx context.Context, s StreamSpec) (info StreamInfo, err error) {
	if err = cmp.Or(checkTable(s.Into), checkTable(s.Late)); err == nil {
		_, err = c.call(ctx, wire.MethodCtlStartStream, s, nil, &info)
	}
	return info, err
}

// Streams returns all streams of the ring, in the order of their names. One that is damaged is listed with its damage.
func (c *Client) Streams(ctx context.Context) (list []StreamInfo, err error) {
	_, err = c.call(ctx, wire.MethodCtlStreams, nil, nil, &list)
	return list, err
}

// StopStream ends a stream, also a damaged one. Its tables stay, and StartStream continues it. The error is [ErrNotFound]
// if there is no stream of the name.
func (c *Client) StopStream(ctx context.Context, name string) error {
	return c.callNamed(ctx, wire.MethodCtlStopStream, name, nil)
}

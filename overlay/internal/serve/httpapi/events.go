package httpapi

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"

	"github.com/chorus-net/chorus/overlay/client"
)

// maxAppendBody bounds the body of an append. The events may have 1 MiB without the blanks between them.
const maxAppendBody = 2 << 20

// postEvents appends the events of the body, all or none.
func postEvents(w http.ResponseWriter, r request) error {
	number, err := parseNumber("number", r.query.Get("number"))
	spec := client.AppendSpec{Table: r.key, Sender: r.query.Get("sender"), Number: uint64(number)}
	if err != nil || number < 0 || (spec.Sender == "") != (number == 0) {
		return usage("send both, and number the appends of a sender from 1 on", "append: sender %.40q and number %.40q", spec.Sender, r.query.Get("number"))
	}
	end, err := r.roomFor()
	if err != nil {
		return err
	}
	defer end()
	body, err := r.readAll(maxAppendBody, "append")
	if err != nil {
		return err
	}
	if spec.Events, err = splitEvents(body); err != nil {
		return err
	}
	done, err := r.api.peer.Append(r.Context(), spec)
	return respond(w, done, inUse(err))
}

// splitEvents returns the events of JSON Lines, or of a JSON array.
func splitEvents(body []byte) (events [][]byte, err error) {
	in := json.NewDecoder(bytes.NewReader(bytes.TrimPrefix(body, []byte("\uFEFF"))))
	for {
		list := make([]json.RawMessage, 1)
		if err = in.Decode(&list[0]); err == nil && list[0][0] == '[' {
			err = json.Unmarshal(bytes.Clone(list[0]), &list)
		}
		if errors.Is(err, io.EOF) {
			return events, nil
		} else if err != nil {
			return nil, usage("send JSON objects, one in each line or in an array", "append: event %d is no JSON, so nothing was appended: %v", len(events)+1, err)
		}
		for _, e := range list {
			events = append(events, e)
		}
	}
}

// getEvents answers with the events of a table as JSON Lines, or follows the table.
func getEvents(w http.ResponseWriter, r request) error {
	from, badFrom := parseNumber("from", r.query.Get("from"))
	limit, badLimit := parseNumber("limit", r.query.Get("limit"))
	last, badID := parseNumber("Last-Event-ID", r.Header.Get("Last-Event-ID"))
	follow, err := r.flag("follow")
	if err := cmp.Or(badFrom, badLimit, badID, err); err != nil {
		return err
	}
	if r.query.Has("limit") && (limit < 1 || follow) {
		return usage("take a number above 0, and leave follow out", "limit: %d", limit)
	}
	end, err := r.by.watches.take()
	if err != nil {
		return err
	}
	defer end()
	info, err := r.api.peer.TableInfo(r.Context(), r.key)
	if err != nil {
		return err
	}
	switch {
	case last > 0:
		from = last + 1
	case from == 0:
		from = info.First
	case from < 0:
		from = max(info.Next+from, info.First)
	}
	switch {
	case info.Made != nil:
		return usage("read it with a query: /v1/sql", "table %q was made by a query, and has no events", r.key)
	case from > info.Next:
		return usage(fmt.Sprintf("take a position of up to %d", info.Next), "table %q has not got to position %d", r.key, from)
	case from < info.First:
		return &client.Error{Code: client.CodeEventsGone, Message: fmt.Sprintf("table %q no longer keeps position %d", r.key, from), Fix: fmt.Sprintf("go on with from=%d", info.First)}
	case follow:
		r.followEvents(w, from)
		return nil
	case limit > 0:
		info.Next = from + min(limit, info.Next-from)
	}
	w.Header().Set("Chorus-First", strconv.FormatInt(from, 10))
	w.Header().Set("Chorus-Next", strconv.FormatInt(info.Next, 10))
	return sendLines(w, func(yield func([]byte, error) bool) {
		if from == info.Next {
			return
		}
		for e, err := range r.api.peer.ReadTable(r.Context(), client.ReadTableSpec{Table: r.key, From: from}) {
			if from = e.Position + 1; !yield(e.Data, err) || from >= info.Next {
				return
			}
		}
		yield(nil, &client.Error{Code: client.CodeEventsGone, Message: fmt.Sprintf("table %q was replaced while it was read", r.key), Fix: "read it again"})
	})
}

// followEvents sends events as server-sent events whose IDs are their positions, until the caller goes.
func (r request) followEvents(w http.ResponseWriter, next int64) {
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("X-Accel-Buffering", "no") // nginx would hold events back
	flush := http.NewResponseController(w).Flush
	// send sends the events that are there. With wait it waits for one, and sends only that.
	send := func(ctx context.Context, wait bool) error {
		for e, err := range r.api.peer.ReadTable(ctx, client.ReadTableSpec{Table: r.key, From: next, Follow: wait}) {
			if err == nil {
				_, err = fmt.Fprintf(w, "id: %d\ndata: %s\n\n", e.Position, e.Data)
				next = e.Position + 1
			}
			if err != nil || wait {
				return err
			}
		}
		return nil
	}
	fmt.Fprintf(w, "id: %d\n\n", next-1) // so that a caller whose connection ends at once misses nothing
	for flush() == nil && r.Context().Err() == nil {
		ctx, cancel := context.WithTimeout(r.Context(), beat)
		err := send(ctx, true)
		late := ctx.Err() != nil
		cancel()
		switch {
		case err == nil:
			_ = send(r.Context(), false) // an error that lasts ends the next wait
		case late:
			fmt.Fprint(w, ":\n\n") // a comment, which callers pass over
		default:
			_, _ = w.Write(appendFailure(nil, err)) // the caller may have gone
			return
		}
	}
}

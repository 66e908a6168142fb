package stream

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/chorus-net/chorus/compute/window"
	"github.com/chorus-net/chorus/internal/tablefmt"
	"github.com/chorus-net/chorus/overlay/client"
)

const (
	maxAppend = 1 << 20   // bytes of one append, with a line end for each event
	maxEvent  = 511 << 10 // bytes of an event
	maxAsked  = 64 << 20  // bytes of rows for which the engine is asked at once; one window may have more
	// logEvery is the shortest time between two lines of the log about the late events and failed windows of a stream.
	logEvery = 10 * time.Minute
)

// results are what a step gives.
type results struct {
	late     [][]byte // events, each with its reason
	outcomes []outcome
}

// publish appends the results of a step to the tables of the stream, and counts them.
func (r *runner) publish(ctx context.Context, res results) error {
	var rows, listed [][]byte
	p, failed := r.progress, 0
	for _, o := range res.outcomes {
		at, again := slices.BinarySearch(p.Aside, o.Start)
		if p.Aside = p.Aside[at:]; again {
			p.Aside, p.Failed = p.Aside[1:], p.Failed-1
		}
		if o.failure != nil {
			p.Failed, p.Cause, failed = p.Failed+1, o.cause(), failed+1
		}
		if o.failure != nil || again {
			line, err := o.entry(r.query)
			if err != nil {
				return err
			}
			listed = append(listed, line)
		}
		if rows = append(rows, o.rows...); len(o.rows) > 0 && (p.Last == nil || o.End > *p.Last) {
			p.Last = &o.End
		}
	}
	if p.Late += int64(len(res.late)); p.Failed == 0 {
		p.Cause = ""
	}
	for i, events := range [][][]byte{rows, res.late, listed} {
		if err := r.append(ctx, outputs(r.spec)[i], events); err != nil {
			return err
		}
	}
	if r.progress = p; len(res.late)+len(listed) > 0 {
		r.saved = time.Time{} // so that the note has the new counts soon
	}
	if len(res.late)+failed > 0 && time.Since(r.logged) > logEvery {
		r.logged = time.Now()
		r.log.Warn("a stream has late events or failed windows", "stream", r.spec.Into, "late", p.Late, "failed", p.Failed, "cause", p.Cause)
	}
	return nil
}

// append appends the events that a step gives to a table. What was appended before is not appended again.
func (r *runner) append(ctx context.Context, table string, events [][]byte) error {
	for part := uint64(0); len(events) > 0; part++ {
		n, size := 0, 0
		for n < len(events) && size+len(events[n])+1 <= maxAppend {
			size += len(events[n]) + 1
			n++
		}
		if n == 0 || len(events[0]) > maxEvent || part == tablefmt.StepAppends {
			return &client.Error{
				Code: client.CodeValueTooLarge, Message: fmt.Sprintf("an answer has a row of %d bytes, and a table takes %d", len(events[0]), maxEvent),
				Fix: "select less, such as count(*) instead of list(...)",
			}
		}
		spec := client.AppendSpec{Table: table, Sender: tablefmt.StreamSender(r.spec.ID), Number: r.batch*tablefmt.StepAppends + part, Events: events[:n]}
		err := r.patiently(ctx, func(ctx context.Context) error {
			_, err := r.tables.Append(ctx, spec)
			return err
		})
		if err != nil {
			return err
		}
		events = events[n:]
	}
	return nil
}

// reasonColumn is what an event in the table of late events has besides its own columns.
const reasonColumn = "late_because"

// apart returns the events that are to be seen in the table of late events, in their order.
func apart(list []client.TableEvent, late []window.Apart, bad []unfit) (events [][]byte) {
	for _, a := range late {
		at, _ := slices.BinarySearchFunc(list, a.Event.Position, func(e client.TableEvent, p int64) int { return int(e.Position - p) })
		bad = append(bad, unfit{event: list[at], why: string(a.Reason)})
	}
	slices.SortFunc(bad, func(a, b unfit) int { return int(a.event.Position - b.event.Position) })
	for _, u := range bad {
		events = append(events, withReason(u.event.Data, u.why))
	}
	return events
}

// withReason adds the reason to an event, which is a JSON object. If it gets too long it stays as it is.
func withReason(event []byte, why string) []byte {
	reason, err := json.Marshal(why)
	inner := bytes.TrimSuffix(bytes.TrimSpace(event), []byte("}"))
	if err != nil || len(event)+len(reason)+len(reasonColumn)+5 > maxEvent {
		return event
	}
	comma := ","
	if bytes.Equal(bytes.TrimSpace(inner), []byte("{")) {
		comma = ""
	}
	return fmt.Appendf(nil, `%s%s"%s":%s}`, inner, comma, reasonColumn, reason)
}

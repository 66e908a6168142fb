package stream

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/chorus-net/chorus/compute/window"
	"github.com/chorus-net/chorus/internal/tablefmt"
	"github.com/chorus-net/chorus/overlay/client"
)

const (
	maxAppend = 1 << 20   // bytes of one append, with a line end for each event
	maxEvent  = 511 << 10 // bytes of an event
	maxAsked  = 64 << 20  // bytes of rows for which the engine is asked at once; one window may have more
)

// answer asks the question of windows. The rows come in the order of the windows.
func (r *runner) answer(ctx context.Context, windows []window.Window) (rows [][]byte, err error) {
	for len(windows) > 0 {
		n, size := 0, 0
		for n < len(windows) && (n == 0 || size < maxAsked) {
			for _, e := range windows[n].Events {
				size += len(e.Row)
			}
			n++
		}
		answers, err := r.engine.Answer(ctx, r.spec, r.question, r.columns, windows[:n])
		if err != nil {
			return nil, err
		}
		for _, list := range answers {
			rows = append(rows, list...)
		}
		windows = windows[n:]
	}
	return rows, nil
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
		bad = append(bad, unfit{list[at], string(a.Reason)})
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

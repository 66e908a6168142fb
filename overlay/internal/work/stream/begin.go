package stream

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"

	"github.com/chorus-net/chorus/compute/live"
	"github.com/chorus-net/chorus/compute/window"
	"github.com/chorus-net/chorus/internal/tablefmt"
	"github.com/chorus-net/chorus/overlay/client"
)

// maxAgain bounds the failed windows that one start of a stream counts again, since the state lists them. The earliest come first.
const maxAgain = 8192

// begin saves and returns the state of a stream that has read nothing. It reads its table from the first event, also if it continues
// another stream: the query may need other columns now. The first events tell which columns there are.
func (r *runner) begin(ctx context.Context) (st state, err error) {
	in, err := r.tables.Info(ctx, r.query.Table)
	if err != nil {
		return st, err
	}
	var first [][]byte
	from := in.Next
	for e, err := range r.tables.Read(ctx, client.ReadTableSpec{Table: r.query.Table}) {
		if err != nil {
			return st, err
		}
		if len(first) == 0 {
			from = e.Position
		}
		if first = append(first, e.Data); len(first) == samples {
			break
		}
	}
	columns, err := live.Learn(r.query, first, r.spec.Time, r.spec.Text)
	if err != nil {
		return st, err
	}
	st = state{Format: stateFormat, Batch: 1, Columns: *columns, Windows: window.State{From: from, Next: from}}
	if err := r.inherit(ctx, &st, in.Next); err != nil {
		return st, err
	}
	return st, r.save(ctx, st, client.Step{Do: "delete", Key: client.StreamKey(r.spec.Into, "stopped")})
}

// inherit makes a new state continue the results that are there. end is the end of the table that the stream reads.
func (r *runner) inherit(ctx context.Context, st *state, end int64) error {
	out, err := r.tables.Make(ctx, r.spec.Into)
	if err != nil {
		return err
	}
	was, _, err := loadStopped(ctx, r.ring, r.spec.Into)
	if err != nil {
		return err
	}
	if was != nil {
		switch why := was.differs(r.query, st.Columns.Time); {
		case why != "" && out.Next > 1:
			return cannotContinue(r.spec, why)
		case why != "", was.State.Last != nil && out.Next <= 1: // it has left no results
			was = nil
		}
	}
	if was != nil {
		if err := r.takeOver(ctx, st, was, out, end); err != nil {
			return err
		}
	}
	if err := r.readResults(ctx, st); err != nil {
		return err
	}
	if was == nil && st.Last != nil {
		st.Read, st.Guessed = end, true
	}
	return nil
}

// takeOver carries the counts and the position of a stopped stream over to a new state.
func (r *runner) takeOver(ctx context.Context, st *state, was *stopped, out client.TableInfo, end int64) error {
	if was.Replaced = was.Replaced || was.State.Windows.Next > end; !was.Replaced && was.State.Step != nil {
		if err := r.finish(ctx, was, out); err != nil {
			return err
		}
	}
	old := was.State
	st.Late, st.Lost, st.Last = old.Late, old.Lost, old.Last
	if !was.Replaced {
		st.Read, st.Guessed = max(old.Windows.Next, old.Read), old.Guessed && old.Read > old.Windows.Next
		st.Lost += max(st.Windows.From-old.Windows.From, 0)
	}
	return nil
}

// finish repeats the step that was under way when a stream was stopped, with its query and its numbers. So no window stays half appended,
// and an append of its last runner that is still on its way is not counted again. A step that cannot be repeated is left to the new stream.
func (r *runner) finish(ctx context.Context, was *stopped, out client.TableInfo) error {
	last, err := r.lastAppend(ctx, was.Spec)
	if err != nil {
		return err
	}
	if last.Number/tablefmt.StepAppends >= was.State.Batch {
		was.State.Read = max(was.State.Read, was.State.Step.To)
	} else if was.Stuck {
		return nil
	}
	// The files that it joined are gone, or somebody else has appended to the table since.
	if len(was.Spec.Files) > 0 || out.Next > 1 && last.Next != out.Next {
		return nil
	}
	old := &runner{ring: r.ring, tables: r.tables, spec: was.Spec, engine: r.engine, log: r.log, room: r.room}
	if err = old.study(ctx); err == nil {
		err = old.resume(ctx, was.State, func(context.Context) error {
			was.State = old.snapshot()
			return nil
		})
	}
	if ctx.Err() != nil || passes(err) {
		return err
	}
	return nil
}

// lastAppend returns what the table of results remembers of a stream. It is zero if the stream has appended nothing.
func (r *runner) lastAppend(ctx context.Context, s client.StreamSpec) (last tablefmt.Sender, err error) {
	name := tablefmt.StreamSender(s.ID)
	rec, err := r.ring.Get(ctx, s.Into+tablefmt.SlotOf(name))
	if errors.Is(err, client.ErrNotFound) {
		return last, nil
	}
	var senders []tablefmt.Sender
	if err == nil {
		err = json.Unmarshal(rec.Value, &senders)
	}
	if at := slices.IndexFunc(senders, func(s tablefmt.Sender) bool { return s.Name == name }); at >= 0 {
		last = senders[at]
	}
	return last, err
}

// readResults finds the last window that has appeared, and the failed windows that have not.
func (r *runner) readResults(ctx context.Context, st *state) error {
	failed := make(map[int64]failedRow) // by their starts
	for e, err := range r.tables.Read(ctx, client.ReadTableSpec{Table: r.spec.FailedTable()}) {
		var row failedRow
		switch {
		case errors.Is(err, client.ErrNotFound):
		case err != nil:
			return err
		case json.Unmarshal(e.Data, &row) != nil || !r.query.Spec.Has(row.Start.UnixMicro(), row.End.UnixMicro()):
		case row.Counted:
			delete(failed, row.Start.UnixMicro())
		default:
			failed[row.Start.UnixMicro()] = row
		}
	}
	for e, err := range r.tables.Read(ctx, client.ReadTableSpec{Table: r.spec.Into}) {
		if err != nil {
			return err
		}
		b, ok := parseResult(e.Data)
		if !ok {
			continue
		}
		if err := checkWindow(r.spec, r.query, b); err != nil {
			return err
		}
		if delete(failed, b.Start); st.Last == nil || b.End > *st.Last {
			st.Last = &b.End
		}
	}
	st.countAgain(failed)
	return nil
}

// countAgain sets which windows a new state gives: those after the last result, and the failed ones whose events the table has.
func (st *state) countAgain(failed map[int64]failedRow) {
	st.Windows.Given = st.Last
	for _, start := range slices.Sorted(maps.Keys(failed)) {
		row := failed[start]
		end := row.End.UnixMicro()
		given := st.Windows.Given != nil && end <= *st.Windows.Given
		switch gone := row.From < st.Windows.From; {
		case gone && !given:
			st.Windows.Given = &end
		case gone:
		case len(st.Aside) < maxAgain:
			st.Aside = append(st.Aside, start)
		case !given:
			continue // it is counted like any other window after the last result
		}
		st.Failed, st.Cause = st.Failed+1, row.Cause
	}
	st.Windows.Again = st.Aside
}

// knownApart reports whether the stream that this one continues has dealt with an event: it was counted, or is in the table of late events.
func (r *runner) knownApart(a window.Apart) bool {
	return a.Event.Position < r.Read && (a.Reason != window.Ahead || !r.Guessed)
}

// knownUnfit is knownApart for an event that does not fit. One that is missing from a window which is yet to appear is named again, since it
// may have fitted the earlier query.
func (r *runner) knownUnfit(u unfit) bool {
	return u.event.Position < r.Read && (u.timed && !r.windows.Wants(u.time) || !u.timed && !r.Guessed)
}

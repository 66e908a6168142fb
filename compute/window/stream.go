package window

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"
)

// Event is a row of the table with its time.
type Event struct {
	Position int64
	Time     int64 // microseconds since 1970
	Row      []byte
}

// Window is a window that is complete, with all events that count in it, in the order of their positions.
type Window struct {
	Start, End int64 // microseconds since 1970; End is no part of it
	Events     []Event
}

// Reason tells why an event is kept apart.
type Reason string

// The reasons.
const (
	Late   Reason = "late"        // all its windows were complete
	Partly Reason = "partly late" // it counts in some of its windows, and the others were complete
	Ahead  Reason = "ahead"       // its time is ahead of the clock
)

// Apart is an event that is not in all windows of its time.
type Apart struct {
	Event  Event
	Reason Reason
}

// Output is what a step has found.
type Output struct {
	Complete []Window // in the order of their ends; none is empty
	Apart    []Apart
}

// ErrFull means that the open windows have more rows than a stream holds.
var ErrFull = errors.New("the open windows have too many rows")

const (
	recent = 63               // events whose median time counts
	ahead  = int64(60e6)      // microseconds: clocks of senders may be wrong by that much beside the delay
	steps  = 64               // how often the limit rises during the life of a window
	cost   = int64(64)        // bytes that an event takes beside its row
	never  = math.MaxInt64    // end of the next window, if there is none
	room   = int64(256 << 20) // default of Stream.Room
	most   = 256              // default of Stream.Most
	// plenty is how many events the windows of one output may have together. One window may have more.
	plenty = 1 << 20
)

// Stream sorts events into windows. It belongs to one goroutine. After an error it must not be used again.
type Stream struct {
	// Room bounds the rows of open windows, in bytes. The default is 256 MiB.
	Room int64
	// Most is how many windows a step returns at most. The others are returned by the next steps. The default is 256.
	Most int
	// Whole makes all of a backlog count, in any order: windows are complete only after a step that reaches the end of the table. Rows that
	// exceed Room are then evicted instead of causing an error, and [Stream.Reload] reads them again.
	Whole bool

	grid   grid
	next   int64 // position of the next event
	refill int64 // position from which Refill goes on
	mark   int64
	want   int64   // what the watermark would be if outputs had no bound
	times  []int64 // of the last events, the oldest first
	sorted []int64 // the same by size
	limits []Limit
	panes  map[int64][]Event // events of open windows, by the last window that they are in
	held   int64             // bytes of them
	due    int64             // end of the first window that is open and has events, or less

	from    int64           // position before which no open window needs an event
	horizon int64           // the first pane whose rows were left out, as were those of all later ones; never: none
	spans   map[int64]*span // where the events of open windows are, by position/spanEvents

	given int64   // the first window that an earlier stream has not given
	again []int64 // earlier ones that are given all the same, in rising order
}

// New returns a stream that begins at position 0.
func New(spec Spec) (*Stream, error) {
	if err := spec.Check(); err != nil {
		return nil, err
	}
	g := spec.grid()
	return &Stream{
		Room: room, Most: most, grid: g, mark: NoMark, want: NoMark, panes: make(map[int64][]Event), due: never,
		horizon: never, spans: make(map[int64]*span), given: g.open(NoMark),
	}, nil
}

// Step takes in the events that come next. If end is set, they reach the end of the table as it was at the time now, or
// later.
func (s *Stream) Step(now time.Time, events []Event, end bool) (Output, error) {
	var out Output
	clock := now.UnixMicro()
	limit := s.limit(clock)
	s.advance(s.want, &out)
	if s.Whole {
		s.times, s.sorted = nil, nil
	}
	for _, e := range events {
		if e.Position < s.next {
			return out, fmt.Errorf("event %d comes again: the next is %d", e.Position, s.next)
		}
		s.next = e.Position + 1
		if e.Time > limit {
			out.Apart = append(out.Apart, Apart{e, Ahead})
			continue
		}
		open, all, err := s.insert(e)
		switch {
		case err != nil:
			return out, err
		case open == 0:
			out.Apart = append(out.Apart, Apart{e, Late})
		case open < all:
			out.Apart = append(out.Apart, Apart{e, Partly})
		}
		if s.Whole {
			continue
		}
		s.note(e.Time)
		if len(s.sorted) == recent {
			s.advance(min(s.sorted[recent/2], clock)-s.grid.delay, &out)
		}
	}
	if end {
		s.advance(clock-s.grid.delay, &out)
	}
	return out, nil
}

// Pass records that all events before a position were read. Those that Step did not get belong to no window.
func (s *Stream) Pass(position int64) { s.next = max(s.next, position) }

// More reports whether windows are complete that the last step had no room for. Another step returns them, also without events.
// If [Stream.Lacks] is true as well, Reload has to come first.
func (s *Stream) More() bool { return s.want > s.mark && s.want >= s.due }

// Wants reports whether an event with this time would count in a window that is yet to be given.
func (s *Stream) Wants(t int64) bool {
	_, n := s.wanted(max(s.grid.first(t), s.grid.open(s.mark)), s.grid.last(t))
	return n > 0
}

// Due returns the time at which the next window can be complete, if the table is quiet. It is zero if no window is open. It
// may be too early, but never too late.
func (s *Stream) Due() time.Time {
	if s.due == never {
		return time.Time{}
	}
	return time.UnixMicro(s.due + s.grid.delay)
}

// limit returns the latest event time that is accepted now. It rises in steps, and the state keeps the steps that open windows need.
func (s *Stream) limit(clock int64) int64 {
	step := (s.grid.length() + s.grid.delay + ahead) / steps
	limit := floorDiv(clock+s.grid.delay+ahead, step)*step + step
	if n := len(s.limits); n > 0 && s.limits[n-1].Time >= limit {
		return s.limits[n-1].Time
	}
	if n := len(s.limits); n > 0 && s.limits[n-1].Position == s.next {
		s.limits[n-1].Time = limit // no event has met the last one
		return limit
	}
	s.forget()
	s.limits = append(s.limits, Limit{s.next, limit})
	return limit
}

// forget removes the limits that no open window needs. It returns the position of the first event that one may need.
func (s *Stream) forget() (from int64) {
	from = s.next
	for _, p := range s.panes {
		from = min(from, p[0].Position)
	}
	if s.horizon != never {
		for _, sp := range s.spans {
			from = min(from, sp.from)
		}
	}
	from = max(from, s.from)
	s.from = from
	for len(s.limits) > 1 && s.limits[1].Position <= from {
		s.limits = s.limits[1:]
	}
	return from
}

// note takes in the time of an event for the median.
func (s *Stream) note(t int64) {
	if len(s.times) == recent {
		at, _ := slices.BinarySearch(s.sorted, s.times[0])
		s.sorted = slices.Delete(s.sorted, at, at+1)
		s.times = append(s.times[:0], s.times[1:]...)
	}
	s.times = append(s.times, t)
	at, _ := slices.BinarySearch(s.sorted, t)
	s.sorted = slices.Insert(s.sorted, at, t)
}

// insert adds an event to its open windows, if it has any. It returns how many of its windows are open, and how many it has.
func (s *Stream) insert(e Event) (open, all int64, err error) {
	first, last := s.grid.first(e.Time), s.grid.last(e.Time)
	k, open := s.wanted(max(first, s.grid.open(s.mark)), last)
	if all = last - first + 1; open == 0 {
		return 0, all, nil
	}
	s.due = min(s.due, s.grid.end(k))
	s.index(e)
	if last >= s.horizon {
		return open, all, nil
	}
	s.panes[last] = append(s.panes[last], e)
	if s.held += int64(len(e.Row)) + cost; s.held > s.Room {
		if !s.Whole {
			return open, all, fmt.Errorf("%w: more than %d MiB", ErrFull, s.Room>>20)
		}
		s.makeRoom()
	}
	return open, all, nil
}

// wanted returns the first of the windows from one to another that are to be given, and how many these are.
func (s *Stream) wanted(from, to int64) (first, n int64) {
	first = max(from, s.given)
	n = max(to-first+1, 0)
	i, _ := slices.BinarySearch(s.again, from)
	if j, _ := slices.BinarySearch(s.again, to+1); j > i {
		return s.again[i], n + int64(j-i)
	}
	return first, n
}

// drop removes the rows of a pane.
func (s *Stream) drop(pane int64) {
	for _, e := range s.panes[pane] {
		s.held -= int64(len(e.Row)) + cost
	}
	delete(s.panes, pane)
}

// advance raises the watermark, and adds the completed windows to out. Once out is full, the watermark lags behind.
func (s *Stream) advance(mark int64, out *Output) {
	s.want = max(s.want, mark)
	mark = s.want
	if s.horizon != never && mark >= s.due {
		mark = min(mark, s.grid.start(s.horizon))
	}
	if mark <= s.mark || len(out.Complete) > 0 && s.enough(out) {
		return
	}
	if mark < s.due {
		s.mark = mark
		return
	}
	k, open := s.grid.open(s.mark), s.grid.open(mark) // the first window that was not complete, and the first that will not be
	s.mark, s.due = mark, never
	for _, pane := range slices.Sorted(maps.Keys(s.panes)) {
		// A window has the events of its own pane and of later ones. So those of this pane are in windows up to it.
		for k = max(k, s.earliest(pane)); k <= pane && k < open; k++ {
			if _, n := s.wanted(k, k); n == 0 {
				continue
			}
			w := s.window(k)
			if len(w.Events) == 0 {
				continue
			}
			if out.Complete = append(out.Complete, w); s.enough(out) {
				s.mark = w.End
				open = s.grid.open(w.End)
			}
		}
		if pane >= open {
			s.due = min(s.due, s.grid.end(max(open, s.earliest(pane))))
		}
	}
	if s.horizon != never {
		s.due = min(s.due, s.grid.end(max(open, s.earliest(s.horizon))))
	}
	s.release()
}

// release forgets what only complete windows need.
func (s *Stream) release() {
	open := s.grid.open(s.mark)
	for pane := range s.panes {
		if pane < open {
			s.drop(pane)
		}
	}
	begins := s.grid.start(open)
	maps.DeleteFunc(s.spans, func(_ int64, sp *span) bool { return sp.latest < begins })
	done, _ := slices.BinarySearch(s.again, open)
	s.again = s.again[done:]
}

// enough reports whether an output has as many windows, or events in them, as one may have.
func (s *Stream) enough(out *Output) bool {
	events := 0
	for _, w := range out.Complete {
		events += len(w.Events)
	}
	return len(out.Complete) >= s.Most || events >= plenty
}

// earliest returns the first window that may have an event of a pane.
func (s *Stream) earliest(pane int64) int64 { return s.grid.first(s.grid.start(pane)) }

// window gathers the events of a window.
func (s *Stream) window(k int64) Window {
	w := Window{Start: s.grid.start(k), End: s.grid.end(k)}
	panes := 0
	for pane := k; s.grid.start(pane) < w.End; pane++ {
		before := len(w.Events)
		for _, e := range s.panes[pane] {
			if e.Time < w.End {
				w.Events = append(w.Events, e)
			}
		}
		if len(w.Events) > before {
			panes++
		}
	}
	if panes > 1 {
		slices.SortFunc(w.Events, byPosition)
	}
	return w
}

func byPosition(a, b Event) int { return cmp.Compare(a.Position, b.Position) }

package window

import (
	"errors"
	"fmt"
	"math"
	"slices"
)

// NoMark is the watermark before the first window can be complete.
const NoMark = math.MinInt64

// State is what a stream has to keep to go on elsewhere. The zero value has read nothing.
type State struct {
	Next int64 `json:"next"` // position of the next event
	From int64 `json:"from"` // position of the first event that an open window may need
	// Begun is set once there is a watermark. Mark is the watermark, in microseconds since 1970: windows that end at or before it are
	// complete.
	Begun bool  `json:"begun,omitempty"`
	Mark  int64 `json:"mark,omitempty"`
	// Want is what the watermark would be if a step could return any number of windows.
	Want int64 `json:"want,omitempty"`
	// Times are those of the last events, the oldest first.
	Times []int64 `json:"times,omitempty"`
	// Limits tell how far ahead events could be when they were read, in rising order.
	Limits []Limit `json:"limits,omitempty"`
	// Horizon is the time from which on rows were left out for lack of room. It is nil if none were.
	Horizon *int64 `json:"horizon,omitempty"`
	// Given is set in a stream that continues an earlier one. Windows that end at or before this time are not emitted, unless their start is
	// in Again.
	Given *int64  `json:"given,omitempty"`
	Again []int64 `json:"again,omitempty"`
}

// Limit is the greatest time that events could have from a position on.
type Limit struct {
	Position int64 `json:"position"`
	Time     int64 `json:"time"`
}

// State returns what Resume needs to go on behind the last step.
func (s *Stream) State() State {
	st := State{From: s.forget(), Next: s.next, Times: slices.Clone(s.times), Limits: slices.Clone(s.limits)}
	if s.mark != NoMark {
		st.Begun, st.Mark, st.Want = true, s.mark, s.want
	}
	if s.horizon != never {
		horizon := s.grid.start(s.horizon)
		st.Horizon = &horizon
	}
	if s.given > s.grid.open(s.mark) {
		given := s.grid.end(s.given - 1)
		st.Given = &given
	}
	for _, k := range s.again {
		st.Again = append(st.Again, s.grid.start(k))
	}
	return st
}

// Resume returns a stream that goes on from a state. Its caller then gives Refill the events from State.From up to
// State.Next.
func Resume(spec Spec, st State) (*Stream, error) {
	s, err := New(spec)
	if err != nil {
		return nil, err
	}
	if st.From > st.Next || st.From < 0 || len(st.Times) > recent {
		return nil, errors.New("resume a stream: its state is damaged")
	}
	s.next, s.refill, s.from = st.Next, st.From, st.From
	if st.Horizon != nil {
		s.horizon = s.grid.last(*st.Horizon)
	}
	if st.Given != nil {
		s.given = s.grid.open(*st.Given)
	}
	for _, start := range st.Again {
		if k := s.grid.last(start); k < s.given {
			s.again = append(s.again, k)
		}
	}
	slices.Sort(s.again)
	s.again = slices.Compact(s.again)
	if st.Begun {
		s.mark, s.want = st.Mark, max(st.Mark, st.Want)
	}
	s.times, s.limits = slices.Clone(st.Times), slices.Clone(st.Limits)
	s.sorted = slices.Sorted(slices.Values(s.times))
	return s, nil
}

// Refill replays the events that were read before the state was saved. They must come in order, from State.From up to State.Next.
func (s *Stream) Refill(events []Event) error {
	for _, e := range events {
		if e.Position < s.refill || e.Position >= s.next {
			return fmt.Errorf("refill a stream: event %d comes where %d to %d must", e.Position, s.refill, s.next-1)
		}
		s.refill = e.Position + 1
		if err := s.insertAgain(e); err != nil {
			return err
		}
	}
	return nil
}

// insertAgain replays an event. The watermark only rises, so a window that is open now was open when the event was first read.
func (s *Stream) insertAgain(e Event) (err error) {
	if e.Time <= s.limitAt(e.Position) {
		_, _, err = s.insert(e)
	}
	return err
}

// limitAt returns the limit that an event had when it was read first.
func (s *Stream) limitAt(position int64) int64 {
	limit := int64(NoMark)
	for _, l := range s.limits {
		if l.Position > position {
			break
		}
		limit = l.Time
	}
	return limit
}

package window

import (
	"cmp"
	"maps"
	"slices"
)

// spanEvents is how many positions a span covers at most. Tests make it smaller.
var spanEvents int64 = 16384

// span tells where in a part of the table the events of open windows are, and which times they have.
type span struct {
	from, to         int64 // position of the first one, and behind the last one
	earliest, latest int64
}

// index notes an event of an open window in its span.
func (s *Stream) index(e Event) {
	sp := s.spans[e.Position/spanEvents]
	if sp == nil {
		sp = &span{e.Position, e.Position, e.Time, e.Time}
		s.spans[e.Position/spanEvents] = sp
	}
	sp.from, sp.to = min(sp.from, e.Position), max(sp.to, e.Position+1)
	sp.earliest, sp.latest = min(sp.earliest, e.Time), max(sp.latest, e.Time)
}

// makeRoom leaves out the rows of the latest panes. It frees an eighth of the room where that costs the first window nothing, so that
// it does not run again for each event.
func (s *Stream) makeRoom() {
	needed := s.grid.last(s.due - 1) // the last pane of the first window
	for _, pane := range slices.Backward(slices.Sorted(maps.Keys(s.panes))) {
		if s.held <= s.Room-s.Room/8 || s.held <= s.Room && pane <= needed {
			return
		}
		s.drop(pane)
		s.horizon = pane
	}
}

// Lacks reports whether the next window is complete, but may have rows that were left out for lack of room.
func (s *Stream) Lacks() bool {
	return s.More() && s.horizon != never && s.due > s.grid.start(s.horizon)
}

// Reload sorts in the events of the earliest open windows again, as many as there is room for. It calls read for some thousand
// positions at a time, from one up to another, in any order. If the next window is complete and its rows alone do not fit, Reload returns
// that window, without events. The stream then goes on only after Skip.
func (s *Stream) Reload(read func(from, to int64) ([]Event, error)) (w Window, fits bool, err error) {
	spans := slices.SortedFunc(maps.Values(s.spans), func(a, b *span) int {
		return cmp.Or(cmp.Compare(a.earliest, b.earliest), cmp.Compare(a.from, b.from))
	})
	clear(s.panes)
	s.held, s.horizon, s.due = 0, never, never
	for _, sp := range spans {
		if s.horizon != never && sp.earliest >= s.grid.start(s.horizon) {
			break
		}
		delete(s.spans, sp.from/spanEvents) // it comes back with the events that are still needed
		events, err := read(max(sp.from, s.from), sp.to)
		if err != nil {
			return w, false, err
		}
		for _, e := range events {
			if err := s.insertAgain(e); err != nil {
				return w, false, err
			}
		}
	}
	for _, events := range s.panes {
		slices.SortFunc(events, byPosition)
	}
	if s.Lacks() {
		return Window{Start: s.grid.start(s.grid.open(s.due - 1)), End: s.due}, false, nil
	}
	return w, true, nil
}

// Skip gives up the windows that end at a time or before.
func (s *Stream) Skip(end int64) {
	s.mark = max(s.mark, end)
	s.due = s.grid.end(s.grid.open(s.mark))
	s.release()
}

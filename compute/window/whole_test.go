package window

import (
	"encoding/json"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"
	_ "time/tzdata"
)

// backlog is a table that was written before its stream began.
type backlog struct {
	t      *testing.T
	spec   Spec
	room   int64
	events []Event
	read   int // events that were read again
}

// resume returns a stream that goes on from a state, after its way through JSON.
func (b *backlog) resume(saved State) *Stream {
	var st State
	text, err := json.Marshal(saved)
	if err != nil || json.Unmarshal(text, &st) != nil {
		b.t.Fatal(err)
	}
	s, err := Resume(b.spec, st)
	if err != nil {
		b.t.Fatal(err)
	}
	s.Whole, s.Room, s.Most = true, b.room, 7
	if err := s.Refill(b.events[st.From:st.Next]); err != nil {
		b.t.Fatal(err)
	}
	return s
}

// count returns the positions in each window, by its start, and the starts of the windows that had too many rows. Some steps are repeated from the
// state before them, and must give the same.
func (b *backlog) count(from State, r *rand.Rand) (windows map[int64][]int64, large []int64) {
	now, s := time.UnixMicro(at("23:00:00")), b.resume(from)
	windows = map[int64][]int64{}
	do := func(events []Event, end bool) {
		before := s.State()
		out, err := s.Step(now, events, end)
		if err != nil || s.held > b.room || len(out.Apart) > 0 && from.Given == nil {
			b.t.Fatalf("%s, %v; %d bytes are held", list(out), err, s.held)
		}
		if r.IntN(8) == 0 {
			s = b.resume(before)
			if again, err := s.Step(now, events, end); err != nil || !reflect.DeepEqual(again, out) {
				b.t.Fatalf("a step gave %s, and after a restart %s, %v", list(out), list(again), err)
			}
		}
		for _, w := range out.Complete {
			if windows[w.Start] != nil {
				b.t.Fatalf("window %d comes twice", w.Start)
			}
			for _, e := range w.Events {
				windows[w.Start] = append(windows[w.Start], e.Position)
			}
		}
	}
	for events := range slices.Chunk(b.events, 50) {
		do(events, events[len(events)-1].Position == int64(len(b.events)-1))
	}
	for s.More() {
		if s.Lacks() {
			w, fits, err := s.Reload(func(from, to int64) ([]Event, error) {
				b.read += int(to - from)
				return b.events[from:to], nil
			})
			if err != nil {
				b.t.Fatal(err)
			}
			if !fits {
				large = append(large, w.Start)
				s.Skip(w.End)
			}
		}
		do(nil, false)
	}
	return windows, large
}

// want returns the windows the slow way.
func (b *backlog) want() map[int64][]int64 {
	windows := map[int64][]int64{}
	size, every := b.spec.Size.Microseconds(), b.spec.every().Microseconds()
	for _, e := range b.events {
		for start := e.Time - (e.Time-origin)%every; start+size > e.Time; start -= every {
			windows[start] = append(windows[start], e.Position)
		}
	}
	return windows
}

// A backlog counts whole in any order, with little room and through restarts. A window that alone has too many rows is named, and
// a stream that continues another one gives only the windows that it is asked for.
func TestWholeBacklog(t *testing.T) {
	defer func(was int64) { spanEvents = was }(spanEvents)
	spanEvents = 16
	const events = 600
	skipped, reloaded := 0, 0
	for seed := range uint64(120) {
		r := rand.New(rand.NewPCG(seed, 2))
		b := &backlog{t: t, spec: Spec{Size: time.Minute, Every: []time.Duration{0, 20 * time.Second, 25 * time.Second}[seed%3]}, room: 7000}
		order, burst := seed/3%4, r.IntN(3) == 0
		for i := range int64(events) {
			seconds := []int64{i * 5, (events - i) * 5, i % (events / 2) * 10, r.Int64N(events * 5)}[order]
			if burst && i%4 == 0 {
				seconds = 1000
			}
			b.events = append(b.events, row(i, at("10:00:00")+seconds*1e6))
		}
		want, from := b.want(), State{}
		if r.IntN(2) == 0 {
			given := at("10:20:00")
			from.Given = &given
			for start := range want {
				switch {
				case start+60e6 > given:
				case start/1e6%7 == 0:
					from.Again = append(from.Again, start)
				default:
					delete(want, start)
				}
			}
		}
		got, large := b.count(from, r)
		for _, start := range large {
			if start+60e6 < at("10:16:15") || start > at("10:16:40") || !burst {
				t.Errorf("seed %d: a window of %d events is called too large", seed, len(want[start]))
			}
			delete(want, start)
		}
		if !reflect.DeepEqual(got, want) {
			t.Fatalf("seed %d: windows\n%v\nwant\n%v", seed, got, want)
		}
		if order < 3 && !burst && b.read > 2*events {
			t.Errorf("seed %d: %d events in sorted runs, and %d were read again", seed, events, b.read)
		}
		skipped, reloaded = skipped+len(large), reloaded+b.read
	}
	if skipped == 0 || reloaded == 0 {
		t.Errorf("%d windows were too large, and %d events were read again", skipped, reloaded)
	}
}

func TestCalendar(t *testing.T) {
	for _, c := range []struct {
		spec             Spec
		zone, time, want string // want is the last window of the time
	}{
		{Spec{Size: day}, "Europe/Berlin", "2024-03-31T21:59:59Z", "2024-03-31T00:00:00+01:00 2024-04-01T00:00:00+02:00"},
		{Spec{Size: day}, "Europe/Berlin", "2024-10-26T22:00:00Z", "2024-10-27T00:00:00+02:00 2024-10-28T00:00:00+01:00"},
		{Spec{Size: day}, "America/Sao_Paulo", "2018-11-04T03:00:00Z", "2018-11-04T01:00:00-02:00 2018-11-05T00:00:00-02:00"},
		{Spec{Size: day}, "America/Havana", "2024-11-03T05:30:00Z", "2024-11-03T00:00:00-04:00 2024-11-04T00:00:00-05:00"},
		{Spec{Size: day}, "Pacific/Apia", "2011-12-30T10:00:00Z", "2011-12-31T00:00:00+14:00 2012-01-01T00:00:00+14:00"},
		{Spec{Size: 7 * day}, "Asia/Tokyo", "2024-01-07T15:00:00Z", "2024-01-08T00:00:00+09:00 2024-01-15T00:00:00+09:00"},
		{Spec{Size: time.Hour}, "Asia/Kolkata", "2024-01-01T10:10:00Z", "2024-01-01T15:30:00+05:30 2024-01-01T16:30:00+05:30"},
		{Spec{Months: 1}, "UTC", "2024-02-29T23:59:59Z", "2024-02-01T00:00:00Z 2024-03-01T00:00:00Z"},
		{Spec{Months: 3}, "America/New_York", "1999-04-01T04:00:00Z", "1999-01-01T00:00:00-05:00 1999-04-01T00:00:00-05:00"},
		{Spec{Months: 12, EveryMonths: 3}, "Europe/Berlin", "2044-12-31T22:00:00Z", "2044-10-01T00:00:00+02:00 2045-10-01T00:00:00+02:00"},
	} {
		when, err := time.Parse(time.RFC3339, c.time)
		if err != nil {
			t.Fatal(err)
		}
		if c.spec.Zone, err = time.LoadLocation(c.zone); err != nil {
			t.Fatal(err)
		}
		s, err := New(c.spec)
		if err != nil {
			t.Fatal(err)
		}
		out, err := s.Step(when.AddDate(2, 0, 0), []Event{row(0, when.UnixMicro())}, true)
		if err != nil || len(out.Complete) != max(1, c.spec.EveryMonths*4/3) {
			t.Fatalf("%s in %s: %s, %v", c.time, c.zone, list(out), err)
		}
		w := out.Complete[len(out.Complete)-1]
		local := func(t int64) string { return time.UnixMicro(t).In(c.spec.Zone).Format(time.RFC3339) }
		if got := local(w.Start) + " " + local(w.End); got != c.want || !c.spec.Has(w.Start, w.End) || c.spec.Has(w.Start, w.End+1) {
			t.Errorf("%s in %s: %s, want %s", c.time, c.zone, got, c.want)
		}
	}
	for _, bad := range []Spec{{Months: 13}, {Months: 1, Every: day}, {Size: 60 * day, EveryMonths: 1}, {Months: 1, EveryMonths: 2}} {
		if bad.Check() == nil {
			t.Errorf("%+v passes", bad)
		}
	}
}

package httpapi

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/serve/control"
)

const (
	// maxEvents is how many events are sent at once.
	maxEvents = 1000
	// idEvery is the least time between two event IDs: each has some KiB.
	idEvery = time.Second
	// beat is how often a caller hears something although nothing changes. Proxies end connections that are silent for
	// a minute, or half of that.
	beat = 15 * time.Second
)

// getChanges answers with changes as server-sent events, until the caller goes.
func getChanges(w http.ResponseWriter, r request) error {
	spec := client.WatchSpec{Prefix: r.query.Get("prefix"), Cursor: cmp.Or(r.Header.Get("Last-Event-ID"), r.query.Get("cursor"))}
	for name, to := range map[string]*bool{"existing": &spec.Existing, "registers": &spec.Registers} {
		if text := r.query.Get(name); text != "" {
			var err error
			if *to, err = strconv.ParseBool(text); err != nil {
				return usage("take true or false", "%s: %.40q", name, text)
			}
		}
	}
	end, err := r.by.watches.take()
	if err != nil {
		return err
	}
	defer end()
	watch, err := r.api.calls.Watch(r.Context(), spec)
	if err != nil {
		return err
	}
	defer watch.Close()
	h := w.Header()
	h.Set("Content-Type", "text/event-stream")
	h.Set("X-Accel-Buffering", "no") // nginx would hold events back
	s := &eventStream{w: w, flush: http.NewResponseController(w).Flush, watch: watch}
	s.run(r.Context())
	return nil
}

// eventStream sends the events of a watch to one caller.
type eventStream struct {
	w     http.ResponseWriter
	flush func() error
	watch control.Watch
	id    string    // that was sent last
	at    time.Time // when that was
	owes  bool      // events were sent since, so the caller would get them again
}

// run sends events until the watch ends or the caller has gone. At least every beat it sends something, so that a caller that
// has gone is noticed.
func (s *eventStream) run(ctx context.Context) {
	out := s.appendID(nil) // so that a caller whose connection ends at once misses nothing
	for s.send(out) == nil {
		wait := beat
		if s.owes {
			wait = idEvery
		}
		bounded, cancel := context.WithTimeout(ctx, wait)
		events, err := s.watch.Take(bounded, maxEvents)
		late := bounded.Err() != nil
		cancel()
		out = out[:0]
		switch {
		case ctx.Err() != nil:
			return
		case err != nil && !late:
			_ = s.send(appendFailure(out, err)) // the caller may have gone
			return
		case len(events) == 0:
			out = s.appendID(append(out, ":\n"...)) // a comment, which callers pass over
			continue
		}
		for _, e := range events {
			b, err := json.Marshal(e)
			if err != nil {
				return // it is plain data
			}
			out = append(append(append(out, "data: "...), b...), "\n\n"...)
		}
		if s.owes = true; time.Since(s.at) >= idEvery {
			out = s.appendID(out)
		}
	}
}

// appendID adds where the caller goes on later, here or at another peer. An ID without data is no event.
func (s *eventStream) appendID(out []byte) []byte {
	s.owes, s.at = false, time.Now()
	if id := s.watch.Cursor(); id != s.id {
		s.id = id
		out = fmt.Appendf(out, "id: %s\n", id)
	}
	return append(out, '\n')
}

func (s *eventStream) send(b []byte) error {
	if _, err := s.w.Write(b); err != nil {
		return err
	}
	return s.flush()
}

// appendFailure adds the event "failed", with the error. A caller that cannot go on where it was begins anew: an empty ID
// has a browser forget the last one.
func appendFailure(out []byte, err error) []byte {
	if errors.Is(err, client.ErrLapsed) {
		out = append(out, "id\n"...)
		err = &client.Error{Code: client.CodeLapsed, Message: err.Error(), Fix: "begin with existing=true and without an event ID, and drop what you have of keys that do not show"}
	}
	b, _ := json.Marshal(newErrorDoc(client.AsError(err))) // it is plain data
	return fmt.Appendf(out, "event: failed\ndata: %s\n\n", b)
}

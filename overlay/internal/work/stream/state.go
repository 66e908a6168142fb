package stream

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/chorus-net/chorus/compute/live"
	"github.com/chorus-net/chorus/compute/window"
	"github.com/chorus-net/chorus/overlay/client"
)

// The values of state.Format. A peer runs no stream whose format it does not know.
const (
	// firstFormat is that of releases in which the times of a backlog completed windows, and no window was set aside.
	firstFormat = 1
	stateFormat = 2
)

// state is the checkpoint of a stream. It is the value of the key "streams/NAME/state", in JSON.
type state struct {
	Format  int          `json:"format"`
	Batch   uint64       `json:"batch"` // number of the step that comes next, counted from 1 over those that gave something; 0: not begun
	Windows window.State `json:"windows"`
	Columns live.Columns `json:"columns"`
	// Step is the step under way. Whoever takes over repeats it.
	Step *step `json:"step,omitempty"`
	progress
}

// progress is the part of a state that a runner keeps as it is.
type progress struct {
	// These are as in client.StreamNote.
	Late   int64  `json:"late,omitempty"`
	Failed int64  `json:"failed,omitempty"`
	Cause  string `json:"cause,omitempty"`
	Lost   int64  `json:"lost,omitempty"`
	// Last is the end of the last window that had rows, in microseconds since 1970. It is nil if none had.
	Last *int64 `json:"last,omitempty"`

	// Read is the position up to which the stream that this one continues had read. Guessed says that its state is gone, and that Read
	// was the end of the table instead.
	Read    int64 `json:"read,omitempty"`
	Guessed bool  `json:"guessed,omitempty"`
	// Aside has the starts of the windows that it had set aside and that are yet to be counted again, in rising order.
	Aside []int64 `json:"aside,omitempty"`
}

// note returns what those who list the streams learn of a state.
func (st state) note(peer string) client.StreamNote {
	n := client.StreamNote{Peer: peer, Next: st.Windows.Next, Late: st.Late, Failed: st.Failed, Cause: st.Cause, Lost: st.Lost}
	if st.Windows.Begun {
		n.Mark = time.UnixMicro(st.Windows.Mark).UTC()
	}
	return n
}

// step is what a step depends on besides the state and the events.
type step struct {
	To  int64 `json:"to"`  // position behind its last event
	Now int64 `json:"now"` // microseconds since 1970
	End bool  `json:"end"` // its events reach the end that the table had then
	// Skip is a window with too many rows, which the step sets aside instead of taking events.
	Skip *bounds `json:"skip,omitempty"`
}

// bounds are the start and the end of a window, in microseconds since 1970.
type bounds struct {
	Start int64 `json:"start"`
	End   int64 `json:"end"`
}

// errStopped means that the stream has ended, or that another one has its name.
var errStopped = errors.New("the stream was stopped")

// load returns the saved state, or the zero one if there is none.
func (r *runner) load(ctx context.Context) (st state, err error) {
	rec, err := r.ring.Get(ctx, client.StreamKey(r.spec.Into, "state"))
	if errors.Is(err, client.ErrNotFound) {
		return st, nil
	}
	if err != nil {
		return st, err
	}
	if err := json.Unmarshal(rec.Value, &st); err != nil {
		return st, damagedStream(r.spec.Into, "state", err)
	}
	if st.Format != stateFormat && st.Format != firstFormat {
		return st, &client.Error{Code: client.CodeNotAvailable, Message: "the state of the stream is of another release", Fix: "upgrade this peer, or stop the stream and start it again"}
	}
	return st, nil
}

// snapshot returns the state as it is between two steps.
func (r *runner) snapshot() state {
	return state{
		Format: stateFormat, Batch: r.batch, Windows: r.windows.State(), progress: r.progress,
		Columns: live.Columns{Time: r.columns.Time, Dates: r.columns.Dates, List: slices.Clone(r.columns.List)},
	}
}

// save writes a state, and makes other changes with it. It fails with client.ErrTokenLost if another peer runs the stream.
func (r *runner) save(ctx context.Context, st state, changes ...client.Step) error {
	value, err := json.Marshal(st)
	if err != nil {
		return err
	}
	r.noted = st.note(r.peer)
	if err := r.put(ctx, r.noted, append(changes, client.Step{Do: "put", Key: client.StreamKey(r.spec.Into, "state"), Value: value})...); err != nil {
		return err
	}
	r.saved = time.Now()
	return nil
}

// put writes a note, and what else there is, unless the stream was stopped or the lock is lost.
func (r *runner) put(ctx context.Context, note client.StreamNote, changes ...client.Step) error {
	value, err := json.Marshal(note)
	if err != nil {
		return err
	}
	t := client.Txn{
		If:    []client.Condition{{Key: client.StreamKey(r.spec.Into, "spec"), Version: r.version}},
		Then:  append(changes, client.Step{Do: "put", Key: client.StreamKey(r.spec.Into, "note"), Value: value}),
		Token: &r.token,
	}
	return r.patiently(ctx, func(ctx context.Context) error {
		done, err := r.ring.Txn(ctx, t)
		if err == nil && !done.Succeeded {
			err = errStopped
		}
		return err
	})
}

// patiently retries a call with backoff while the ring does not answer. The call must be idempotent.
func (r *runner) patiently(ctx context.Context, call func(context.Context) error) error {
	for pause := 20 * time.Millisecond; ; pause = min(2*pause, time.Second) {
		bounded, cancel := context.WithTimeout(ctx, callTimeout)
		err := call(bounded)
		cancel()
		if err == nil || ctx.Err() != nil || !passes(err) {
			return err
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(pause):
		}
	}
}

// callTimeout bounds one attempt.
const callTimeout = 10 * time.Second

// passes reports whether an error is transient.
func passes(err error) bool {
	if errors.Is(err, context.DeadlineExceeded) {
		return true
	}
	var e *client.Error
	return errors.As(err, &e) && slices.Contains([]client.ErrorCode{
		client.CodeTimeout, client.CodeDeadline, client.CodeQuorumLost, client.CodeNoAnswer, client.CodeOverloaded, client.CodeUnknownOutcome,
	}, e.Code)
}

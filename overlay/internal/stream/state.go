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

// stateFormat is state.Format.
const stateFormat = 1

// state is where a stream is. It is the value of the key "streams/NAME/state", in JSON.
type state struct {
	Format  int          `json:"format"`
	Batch   uint64       `json:"batch"` // number of the step that comes next, counted from 1 over those that gave something
	Windows window.State `json:"windows"`
	Columns live.Columns `json:"columns"`
	// Step is the step under way. Whoever takes over repeats it.
	Step *step `json:"step,omitempty"`
}

// step is what a step depends on besides the state and the events.
type step struct {
	To  int64 `json:"to"`  // position behind its last event
	Now int64 `json:"now"` // microseconds since 1970
	End bool  `json:"end"` // its events reach the end that the table had then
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
	if st.Format != stateFormat {
		return st, &client.Error{Code: client.CodeNotAvailable, Message: "the state of the stream is of another release", Fix: "upgrade this peer, or stop the stream and start it again"}
	}
	return st, nil
}

// snapshot returns the state as it is between two steps.
func (r *runner) snapshot() state {
	return state{
		Format: stateFormat, Batch: r.batch, Windows: r.windows.State(),
		Columns: live.Columns{Time: r.columns.Time, List: slices.Clone(r.columns.List)},
	}
}

// save writes a state. It fails with client.ErrTokenLost if another peer runs the stream.
func (r *runner) save(ctx context.Context, st state) error {
	value, err := json.Marshal(st)
	if err != nil {
		return err
	}
	note := client.StreamNote{Peer: r.peer, Next: st.Windows.Next}
	if st.Windows.Begun {
		note.Mark = time.UnixMicro(st.Windows.Mark).UTC()
	}
	if err := r.put(ctx, client.Step{Do: "put", Key: client.StreamKey(r.spec.Into, "state"), Value: value}, note); err != nil {
		return err
	}
	r.saved = time.Now()
	return nil
}

// put writes a note, and what else there is, unless the stream was stopped or the lock is lost.
func (r *runner) put(ctx context.Context, change client.Step, note client.StreamNote) error {
	value, err := json.Marshal(note)
	if err != nil {
		return err
	}
	t := client.Txn{
		If:    []client.Condition{{Key: client.StreamKey(r.spec.Into, "spec"), Version: r.version}},
		Then:  []client.Step{{Do: "put", Key: client.StreamKey(r.spec.Into, "note"), Value: value}},
		Token: &r.token,
	}
	if change.Do != "" {
		t.Then = append(t.Then, change)
	}
	return r.patiently(ctx, func(ctx context.Context) error {
		done, err := r.ring.Txn(ctx, t)
		if err == nil && !done.Succeeded {
			err = errStopped
		}
		return err
	})
}

// patiently makes a call again while the ring does not answer. The call must do no harm when it is made twice.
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

// passes reports whether a call may succeed later that failed with err.
func passes(err error) bool {
	if errors.Is(err, context.DeadlineExceeded) {
		return true
	}
	var e *client.Error
	return errors.As(err, &e) && slices.Contains([]client.ErrorCode{
		client.CodeTimeout, client.CodeDeadline, client.CodeQuorumLost, client.CodeNoAnswer, client.CodeOverloaded, client.CodeUnknownOutcome,
	}, e.Code)
}

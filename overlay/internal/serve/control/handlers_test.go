package control

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/backupfmt"
	"github.com/chorus-net/chorus/internal/chunk"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/kv"
	"github.com/chorus-net/chorus/overlay/internal/data/watch"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// fakeCalls stands in for the parts of a peer. It has one register, one job that never ends, and as many
// watches as are asked for. Other calls panic.
type fakeCalls struct {
	Calls
	register client.Register
	jobErr   error  // of JobPart
	results  []byte // of the job's only task
	events   []client.Event
	closed   atomic.Int32 // watches
}

func (f *fakeCalls) Put(_ context.Context, key string, value []byte, _ ...client.PutOption) (client.Receipt, error) {
	f.register = client.Register{Key: key, Value: value, Version: 1}
	return client.Receipt{Key: key}, nil
}

func (f *fakeCalls) Get(_ context.Context, key string, _ ...client.GetOption) (client.Record, error) {
	if key != f.register.Key {
		return client.Record{}, client.ErrNotFound
	}
	return client.Record{Key: key, Value: f.register.Value}, nil
}

func (f *fakeCalls) CompareAndSwap(_ context.Context, _ string, version uint64, value []byte) (client.Register, error) {
	if version != f.register.Version {
		return f.register, client.ErrConflict
	}
	f.register.Value, f.register.Version = value, version+1
	return f.register, nil
}

func (f *fakeCalls) WaitPart(ctx context.Context, _ client.JobQuery) (client.JobPart, error) {
	<-ctx.Done()
	return client.JobPart{}, ctx.Err()
}

func (f *fakeCalls) JobPart(_ context.Context, q client.JobQuery) (client.JobPart, error) {
	return client.JobPart{Job: client.Job{ID: q.ID, State: "queued", Results: []client.TaskResult{{Output: f.results}}}}, f.jobErr
}

func (f *fakeCalls) Watch(context.Context, client.WatchSpec) (Watch, error) {
	return &fakeWatch{f}, nil
}

// fakeWatch has the events of its calls.
type fakeWatch struct{ f *fakeCalls }

func (w *fakeWatch) Next(context.Context) (client.Event, error) { panic("clients read pages") }

func (w *fakeWatch) Take(ctx context.Context, limit int) ([]client.Event, error) {
	if len(w.f.events) == 0 {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	page := w.f.events[:min(limit, len(w.f.events))]
	w.f.events = w.f.events[len(page):]
	return page, nil
}

func (w *fakeWatch) Cursor() string { return "cursor" }

func (w *fakeWatch) Close() error {
	w.f.closed.Add(1)
	return nil
}

func (w *fakeWatch) Ended() <-chan struct{} { return nil }

// newServer returns a server that has calls alone.
func newServer(calls Calls, peer *mesh.Peer) *Server { return &Server{calls: calls, mesh: peer} }

// startFake returns handlers that serve fake calls, and a client of them.
func startFake(t *testing.T, f *fakeCalls) (*Handlers, *client.Client) {
	t.Helper()
	peer := mesh.New("ada", time.Now, nil)
	peer.Current.Store(chord.NewView("", nil))
	d := NewHandlers(t.Context(), newServer(f, peer))
	return d, client.New(newLocalConn(d))
}

// Each row of package wire has one handler, and each handler has a row. The rows leave room for what the parts send.
func TestRowsHaveHandlers(t *testing.T) {
	d, _ := startFake(t, &fakeCalls{})
	var rows, handled []rpc.Method
	for _, call := range wire.Calls() {
		rows = append(rows, call.Method)
	}
	for _, m := range d.methods() {
		handled = append(handled, m.id)
	}
	slices.Sort(handled)
	if diff := cmp.Diff(rows, handled); diff != "" {
		t.Errorf("(-rows +handlers):\n%s", diff)
	}
	for m, size := range map[rpc.Method]int{
		wire.MethodCtlPutChunk: chunk.Size, wire.MethodCtlRestoreBlock: backupfmt.MaxBlock, wire.MethodCtlWatch: watch.MaxCursor, wire.MethodCtlMapReduceNext: askBytes,
	} {
		if call := wire.CallOf(m); call.MaxBytes < size+rpc.DefaultMaxBytes {
			t.Errorf("%s takes %d bytes, which leaves no room beside the %d that it carries", call.Name, call.MaxBytes, size)
		}
	}
}

// Values travel as the body of a message, and the register that a conflict is about with the answer.
func TestKeys(t *testing.T) {
	_, c := startFake(t, &fakeCalls{})
	if _, err := c.Put(t.Context(), "k", []byte("one")); err != nil {
		t.Fatal(err)
	}
	if r, err := c.Get(t.Context(), "k"); err != nil || string(r.Value) != "one" {
		t.Errorf("got %q, %v", r.Value, err)
	}
	if _, err := c.Get(t.Context(), "other"); !errors.Is(err, client.ErrNotFound) {
		t.Errorf("a key that is not there: %v", err)
	}
	if reg, err := c.CompareAndSwap(t.Context(), "k", 7, []byte("two")); !errors.Is(err, client.ErrConflict) || string(reg.Value) != "one" || reg.Version != 1 {
		t.Errorf("a conflict: %+v, %v", reg, err)
	}
	if reg, err := c.CompareAndSwap(t.Context(), "k", 1, []byte("two")); err != nil || string(reg.Value) != "two" || reg.Version != 2 {
		t.Errorf("no conflict: %+v, %v", reg, err)
	}
}

// A wait for a job that runs on answers after wire.JobPoll with the job's state. If nobody can tell
// that, the job counts as running.
func TestWaitIsBounded(t *testing.T) {
	for want, err := range map[string]error{"queued": nil, "running": client.ErrQuorum} {
		synctest.Test(t, func(t *testing.T) {
			d, _ := startFake(t, &fakeCalls{jobErr: err})
			began := time.Now()
			part, err := d.wait(t.Context(), client.JobQuery{ID: "j"})
			if err != nil || part.State != want || time.Since(began) != wire.JobPoll {
				t.Errorf("after %v: %+v, %v; want state %s", time.Since(began), part, err, want)
			}
		})
	}
}

// A page of events can be asked for again, until the client asks for the one after it.
func TestWatchPages(t *testing.T) {
	f := &fakeCalls{events: []client.Event{{Key: "a"}, {Key: "b"}, {Key: "c"}}}
	d, _ := startFake(t, f)
	doc, _, err := d.watch(t.Context(), client.WatchSpec{}, nil)
	if err != nil {
		t.Fatal(err)
	}
	id := doc.(client.WatchBegun).ID
	for _, tt := range []struct {
		page uint64
		want []client.Event // nil: the request is refused
	}{{1, []client.Event{{Key: "a"}, {Key: "b"}}}, {1, []client.Event{{Key: "a"}, {Key: "b"}}}, {3, nil}, {2, []client.Event{{Key: "c"}}}, {1, nil}} {
		doc, _, err := d.watchNext(t.Context(), wire.ControlWatch{ID: id, Page: tt.page, Limit: 2}, nil)
		page, _ := doc.(client.WatchPage)
		if diff := cmp.Diff(tt.want, page.Events); diff != "" || (err == nil) != (tt.want != nil) {
			t.Errorf("page %d: %v\n%s", tt.page, err, diff)
		}
	}
	d.endWatch(id)
	if d.Watches() != 0 || f.closed.Load() != 1 {
		t.Errorf("%d watches are left, and %d were closed", d.Watches(), f.closed.Load())
	}
}

// A watch ends for which nobody asks any more, and there is room for so many.
func TestWatchesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeCalls{}
		d, _ := startFake(t, f)
		guestOne := mesh.WithCaller(t.Context(), "guest", rpc.RoleRead)
		for range maxGuestWatches {
			if _, _, err := d.watch(guestOne, client.WatchSpec{}, nil); err != nil {
				t.Fatal(err)
			}
		}
		if _, _, err := d.watch(guestOne, client.WatchSpec{}, nil); client.AsError(err).Code != client.CodeOverloaded {
			t.Errorf("one watch too many of a guest: %v", err)
		}
		for range MaxWatches - maxGuestWatches {
			if _, _, err := d.watch(t.Context(), client.WatchSpec{}, nil); err != nil {
				t.Fatal(err)
			}
		}
		if _, _, err := d.watch(t.Context(), client.WatchSpec{}, nil); client.AsError(err).Code != client.CodeOverloaded || !strings.Contains(err.Error(), "other programs has 48") {
			t.Errorf("one watch too many: %v", err)
		}
		time.Sleep(watchIdle + time.Second)
		synctest.Wait()
		if d.Watches() != 0 || f.closed.Load() != MaxWatches {
			t.Errorf("%d watches are left, and %d were closed", d.Watches(), f.closed.Load())
		}
	})
}

// An operation of a client ends before its client does.
func TestInTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ends := func(patience time.Duration) (early time.Duration) {
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			end, _ := ctx.Deadline()
			_, _, _ = inTime(func(ctx context.Context, _ empty, _ []byte) (any, []byte, error) {
				sooner, _ := ctx.Deadline()
				early = end.Sub(sooner)
				return nil, nil, nil
			})(ctx, empty{}, nil)
			return early
		}
		if early := ends(time.Hour); early != answerTime {
			t.Errorf("%v before an hour is over", early)
		}
		if early := ends(answerTime); early != answerTime/10 {
			t.Errorf("%v before %v are over", early, answerTime)
		}
	})
}

// The peer tells its clients that time ran out, whatever the code of the error.
func TestDeadlineTravels(t *testing.T) {
	d := NewHandlers(t.Context(), nil)
	late, stop := context.WithTimeout(t.Context(), 0)
	defer stop()
	e := d.rpcError(mesh.QuorumTimeout(late, "put", "a", "nobody answers"))
	if e.Code != string(client.CodeQuorumLost) || !e.Late {
		t.Errorf("%+v", e)
	}
}

// A doubtful error is both: too few replicas answered, and nobody knows what came of it.
func TestUnknownOutcomeTravels(t *testing.T) {
	err := kv.OutcomeUnknown(mesh.QuorumLost("swap", "k", "nobody answers"))
	if !errors.Is(err, client.ErrQuorum) || !errors.Is(err, client.ErrUnknownOutcome) || client.AsError(err).Code != client.CodeQuorumLost {
		t.Errorf("at the node: %v", err)
	}
	if e := client.AsError(outcomeCode(err)); e.Code != client.CodeUnknownOutcome || !errors.Is(e, client.ErrUnknownOutcome) || !strings.Contains(e.Message, "nobody answers") {
		t.Errorf("for a client: %+v", e)
	}
}

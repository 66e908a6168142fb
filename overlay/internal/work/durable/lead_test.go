package durable

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/iotest"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// waiting leads jobs: it waits until the ring says that the epoch may end, and says what happened.
type waiting struct {
	ring *ring
	at   chord.PeerID
	fail error // of the first call

	mu     sync.Mutex
	events []string
}

func (w *waiting) add(format string, args ...any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.events = append(w.events, fmt.Sprintf(format, args...))
}

// seen returns what has happened so far.
func (w *waiting) seen() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.events)
}

func (w *waiting) Lead(ctx context.Context, j Led) ([]byte, error) {
	w.add("lead %d %s", j.Epoch, j.Input)
	if err := w.fail; err != nil {
		w.fail = nil
		return nil, err
	}
	for w.ring.done.Load() < int64(j.Epoch) {
		if !mesh.Sleep(ctx, 10*time.Millisecond) {
			return nil, ctx.Err()
		}
	}
	return fmt.Appendf(nil, "%s of %s", j.Input, w.at), nil
}

func (w *waiting) Ended(_ context.Context, _ Led, done bool) { w.add("ended %t", done) }

func (w *waiting) Replaced(_ Led, next chord.PeerID) { w.add("replaced by %s", next) }

// leadAll has all peers lead the jobs of a function.
func leadAll(r *ring) map[chord.PeerID]*waiting {
	all := make(map[chord.PeerID]*waiting)
	for id, p := range r.peers {
		all[id] = &waiting{ring: r, at: id}
		p.LeadBy("led/v1", all[id])
	}
	return all
}

// wantOutput fails the test unless a led job has ended with an output or an error.
func (r *ring) wantOutput(t *testing.T, id compute.ID, want string) {
	t.Helper()
	l := r.ledger(t, id)
	if len(l.Batches) != 1 {
		t.Fatalf("%d batches of results in state %d", len(l.Batches), l.State)
	}
	results, err := r.peers["a"].Results(t.Context(), id, &l.Batches[0], false)
	if err != nil || len(results) != 1 || string(results[0].Output)+results[0].Err != want {
		t.Errorf("got %+v, %v, want %q", results, err, want)
	}
}

// A led job goes on at a keeper when its owner dies.
func TestLedOutlivesOwner(t *testing.T) {
	inRing(t, 4, func(t *testing.T, r *ring) {
		leaders := leadAll(r)
		id := compute.ID{1}
		if err := r.peers["d"].SubmitLed(t.Context(), id, "led/v1", []byte("input"), ""); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		r.kill("d")
		time.Sleep(10 * time.Second)
		next := r.ledger(t, id).Owner
		r.done.Store(2)
		time.Sleep(time.Second)
		r.wantOutput(t, id, "input of "+string(next))
		if got, want := leaders["d"].seen(), []string{"lead 1 input"}; !slices.Equal(got, want) {
			t.Errorf("the first owner: %q, want %q", got, want)
		}
		if got, want := leaders[next].seen(), []string{"lead 2 input", "ended true"}; !slices.Equal(got, want) {
			t.Errorf("the second owner: %q, want %q", got, want)
		}
	})
}

// An owner that was replaced stops, and hears who goes on. Its result does not count.
func TestLedDeposed(t *testing.T) {
	inRing(t, 4, func(t *testing.T, r *ring) {
		leaders := leadAll(r)
		id := compute.ID{1}
		if err := r.peers["d"].SubmitLed(t.Context(), id, "led/v1", []byte("input"), ""); err != nil {
			t.Fatal(err)
		}
		for _, keeper := range []chord.PeerID{"a", "b", "c"} {
			r.setCut(keeper, "d", true)
		}
		time.Sleep(10 * time.Second)
		next := r.ledger(t, id).Owner
		if got, want := leaders["d"].seen(), []string{"lead 1 input", "replaced by " + string(next)}; next == "d" || !slices.Equal(got, want) {
			t.Errorf("%q, want %q", got, want)
		}
		r.done.Store(5)
		time.Sleep(time.Second)
		r.wantOutput(t, id, "input of "+string(next))
	})
}

// An owner that cannot write for the job does not keep others from taking it over.
func TestLedStuck(t *testing.T) {
	inRing(t, 4, func(t *testing.T, r *ring) {
		leadAll(r)
		id, d := compute.ID{1}, r.peers["d"]
		if err := d.SubmitLed(t.Context(), id, "led/v1", []byte("input"), ""); err != nil {
			t.Fatal(err)
		}
		for _, quorum := range []bool{true, false, true} {
			r.setQuorum(quorum)
			if err := d.Put(t.Context(), id, "head", nil, time.Now().Add(time.Hour)); (err == nil) != quorum {
				t.Fatal(err)
			}
			time.Sleep(stuckAfter + time.Second)
			j := d.Owned(id)
			if j == nil && quorum && r.ledger(t, id).Owner != "d" {
				return // while it was stuck, another peer saw to the job
			}
			if got := j.isStuck(); got == quorum {
				t.Errorf("stuck: %t, with a quorum: %t", got, quorum)
			}
		}
	})
}

// Who cancels a led job ends the work at it.
func TestLedCancelled(t *testing.T) {
	inRing(t, 4, func(t *testing.T, r *ring) {
		leaders := leadAll(r)
		id := compute.ID{1}
		if err := r.peers["d"].SubmitLed(t.Context(), id, "led/v1", []byte("input"), ""); err != nil {
			t.Fatal(err)
		}
		if err := r.peers["b"].Cancel(t.Context(), id); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if got, want := leaders["d"].seen(), []string{"lead 1 input", "ended false"}; !slices.Equal(got, want) {
			t.Errorf("%q, want %q", got, want)
		}
		if l := r.ledger(t, id); l.State != compute.LedgerCancelled {
			t.Errorf("state %d", l.State)
		}
	})
}

// What the ring lacks for a while is no result of the job; what a function says is.
func TestLedErrors(t *testing.T) {
	for _, c := range []struct {
		err  error
		want string
	}{
		{client.ErrQuorum, "input of d"},
		{client.ErrClosed, "input of d"},
		{fmt.Errorf("read: %w", context.DeadlineExceeded), "input of d"},
		{errors.New("it is bad"), "it is bad"},
		{&client.Error{Code: client.CodeTaskFailed, Message: "a task met no quorum", Err: client.ErrQuorum}, "a task met no quorum"},
	} {
		inRing(t, 4, func(t *testing.T, r *ring) {
			leadAll(r)["d"].fail = c.err
			r.done.Store(1)
			id := compute.ID{1}
			if err := r.peers["d"].SubmitLed(t.Context(), id, "led/v1", []byte("input"), ""); err != nil {
				t.Fatal(err)
			}
			time.Sleep(5 * time.Second)
			r.wantOutput(t, id, c.want)
		})
	}
}

// Files of any size come back as they were written, in any ranges.
func TestFiles(t *testing.T) {
	inRing(t, 1, func(t *testing.T, r *ring) {
		jobs, id := r.peers["a"], compute.ID{1}
		for _, size := range []int{0, 1, PieceBytes, PieceBytes + 1, 2*piecesAbreast*PieceBytes + 7} {
			data := make([]byte, size)
			rand.NewChaCha8([32]byte{1}).Read(data)
			if n, err := jobs.WriteFile(t.Context(), id, "file", iotest.HalfReader(bytes.NewReader(data)), time.Now().Add(time.Hour)); err != nil || n != int64(size) {
				t.Fatalf("%d of %d bytes, %v", n, size, err)
			}
			for _, span := range [][2]int{{0, size}, {size / 3, size / 2}, {size, size}, {max(size-1, 0), size}} {
				p := make([]byte, span[1]-span[0])
				if err := jobs.ReadFile(t.Context(), id, "file", p, int64(span[0])); err != nil || !bytes.Equal(p, data[span[0]:span[1]]) {
					t.Errorf("bytes %d to %d of %d differ, or %v", span[0], span[1], size, err)
				}
			}
			if err := jobs.ReadFile(t.Context(), id, "file", make([]byte, 2), int64(size-1)); size > 0 && !errors.Is(err, client.ErrNotFound) {
				t.Errorf("beyond the end: %v", err)
			}
		}
	})
}

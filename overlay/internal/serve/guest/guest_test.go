package guest

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/watch"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// fakeMembers stand in for the network: each call goes to the function.
type fakeMembers func(ctx context.Context, to chord.PeerID, h rpc.Header, p wire.Parcel) (wire.Parcel, error)

func (f fakeMembers) Call(ctx context.Context, to chord.PeerID, h rpc.Header, payload []byte) ([]byte, error) {
	p, err := wire.ParseParcel(payload)
	if err != nil {
		return nil, err
	}
	if p, err = f(ctx, to, h, p); err != nil {
		return nil, err
	}
	return wire.AppendParcel(nil, p), nil
}

// newGuest returns a guest with some members as contacts.
func newGuest(t *testing.T, members fakeMembers, contacts ...chord.PeerID) *Guest {
	t.Helper()
	peer := mesh.New("gil", time.Now, nil)
	peer.Ctx = t.Context()
	g := New(peer, nil, nil)
	g.Caller = members
	for _, id := range contacts {
		g.add(id)
	}
	return g
}

// answer is the message of a member that has done what it was asked for.
func answer(t *testing.T, doc any, body []byte) wire.Parcel {
	t.Helper()
	b, err := wire.AppendControl(nil, doc, body)
	if err != nil {
		t.Fatal(err)
	}
	return wire.Parcel{Part: b}
}

// A call that failed is made again at another member if it only reads, or did not begin. Others may
// have been carried out, and the error says that nobody knows.
func TestCallsOfLostMembers(t *testing.T) {
	for _, tt := range []struct {
		name, code string
		put        bool
		want       int // members that are asked
		wantCode   client.ErrorCode
	}{
		{"a read", rpc.CodeConnLost, false, 2, ""},
		{"a write", rpc.CodeConnLost, true, 1, client.CodeNoAnswer},
		{"a write that did not begin", rpc.CodeBusy, true, 2, ""},
		{"a read that the member refuses", rpc.CodeRefused, false, 1, client.CodeRefused},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var asked []chord.PeerID
			g := newGuest(t, func(_ context.Context, to chord.PeerID, _ rpc.Header, _ wire.Parcel) (wire.Parcel, error) {
				if asked = append(asked, to); len(asked) == 1 {
					return wire.Parcel{}, &rpc.Error{Code: tt.code}
				}
				return answer(t, struct{}{}, nil), nil
			}, "ada", "bob")
			var err error
			if tt.put {
				_, err = g.Put(t.Context(), "k", nil)
			} else {
				_, err = g.Get(t.Context(), "k")
			}
			if len(asked) != tt.want || len(slices.Compact(slices.Sorted(slices.Values(asked)))) != tt.want {
				t.Errorf("%d members were asked, want %d: %v", len(asked), tt.want, asked)
			}
			if code := client.AsError(err); (err == nil) != (tt.wantCode == "") || err != nil && code.Code != tt.wantCode {
				t.Errorf("error %v, want code %q", err, tt.wantCode)
			}
		})
	}
}

// A large message reaches the member whole, in parts that each fit a frame.
func TestLargeMessages(t *testing.T) {
	value := bytes.Repeat([]byte("chorus"), wire.MaxParcel/3) // two parts' worth, and the document
	var message []byte
	var calls int
	g := newGuest(t, func(_ context.Context, _ chord.PeerID, h rpc.Header, p wire.Parcel) (wire.Parcel, error) {
		if calls++; len(p.Part) > wire.MaxParcel || int(p.At) != len(message) {
			t.Errorf("a part of %d bytes at %d, behind %d", len(p.Part), p.At, len(message))
		}
		message = append(message, p.Part...)
		if h.Method == wire.MethodParcel {
			return wire.Parcel{}, nil
		}
		return answer(t, client.Receipt{}, nil), nil
	}, "ada")
	if _, err := g.Put(t.Context(), "k", value); err != nil {
		t.Fatal(err)
	}
	var in wire.ControlPut
	body, err := wire.ParseControl(message, &in)
	if err != nil || in.Key != "k" || !bytes.Equal(body, value) || calls != 3 {
		t.Errorf("key %q with %d bytes came in %d calls, %v; want %d bytes in 3", in.Key, len(body), calls, err, len(value))
	}
}

// The loss of a member ends the calls there, and a call waits for a member for memberTimeout if
// there is none.
func TestContacts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGuest(t, func(ctx context.Context, to chord.PeerID, _ rpc.Header, _ wire.Parcel) (wire.Parcel, error) {
			if to == "bob" {
				return answer(t, struct{}{}, nil), nil
			}
			<-ctx.Done()
			return wire.Parcel{}, ctx.Err()
		}, "ada")
		got := make(chan error)
		get := func() {
			_, err := g.Get(t.Context(), "k")
			got <- err
		}
		go get()
		synctest.Wait()
		g.Disconnected("ada")
		synctest.Wait()
		g.add("bob")
		if err := <-got; err != nil {
			t.Errorf("the call did not go on at another member: %v", err)
		}
		g.Disconnected("bob")
		began := time.Now()
		go get()
		if err := <-got; !errors.Is(err, &client.Error{Code: client.CodeNoAnswer}) || time.Since(began) != memberTimeout {
			t.Errorf("no member: %v after %v", err, time.Since(began))
		}
	})
}

// A call that all members refuse for a moment is made when one of them has room.
func TestBusyMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		asked := 0
		g := newGuest(t, func(context.Context, chord.PeerID, rpc.Header, wire.Parcel) (wire.Parcel, error) {
			if asked++; asked <= 2*MaxContacts {
				return wire.Parcel{}, rpc.ErrBusy
			}
			return answer(t, struct{}{}, nil), nil
		}, "ada", "bob", "cyd")
		began := time.Now()
		if _, err := g.Put(t.Context(), "k", nil); err != nil || time.Since(began) != 2*retryPause {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
	})
}

// A call that all members go on refusing fails after memberTimeout, though its caller would wait for ever.
func TestAlwaysBusyMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		asked := 0
		g := newGuest(t, func(context.Context, chord.PeerID, rpc.Header, wire.Parcel) (wire.Parcel, error) {
			if asked++; asked > 2*MaxContacts*int(memberTimeout/retryPause) { // so that calls without a pause end as well
				return answer(t, struct{}{}, nil), nil
			}
			return wire.Parcel{}, rpc.ErrBusy
		}, "ada", "bob", "cyd")
		began := time.Now()
		if _, err := g.Put(t.Context(), "k", nil); client.AsError(err).Code != client.CodeOverloaded || time.Since(began) != memberTimeout {
			t.Errorf("after %v and %d calls: %v", time.Since(began), asked, err)
		}
	})
}

// A watch that is closed has ended for those who wait for that, and goes on at no other member.
func TestClosedWatch(t *testing.T) {
	begun := 0
	g := newGuest(t, func(_ context.Context, _ chord.PeerID, h rpc.Header, _ wire.Parcel) (wire.Parcel, error) {
		switch h.Method {
		case wire.MethodCtlWatch:
			begun++
			return answer(t, client.WatchBegun{ID: "w", Cursor: "c"}, nil), nil
		case wire.MethodCtlWatchNext:
			return wire.Parcel{}, &rpc.Error{Code: string(client.CodeNotFound)}
		default:
			return answer(t, struct{}{}, nil), nil
		}
	}, "ada", "bob")
	w, err := g.Watch(t.Context(), client.WatchSpec{Prefix: "k/"})
	if err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Error(err)
	}
	select {
	case <-w.Ended():
	default:
		t.Error("it has not ended")
	}
	ctx, cancel := context.WithTimeout(t.Context(), wait.Patience)
	defer cancel()
	if _, err := w.Next(ctx); !errors.Is(err, watch.ErrClosed) || begun != 1 {
		t.Errorf("it was begun %d times, and then %v", begun, err)
	}
}

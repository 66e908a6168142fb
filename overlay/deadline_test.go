package overlay

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/overlay/internal/serve/control"
)

// Whatever is called under a context that has ended fails with the context's error, at the node and
// over its socket; and where replicas were waited for it is ErrQuorum as well.
func TestDeadlines(t *testing.T) { virtual(t, testDeadlines) }

func testDeadlines(t *testing.T) {
	n, cl := startAt(t, t.TempDir())
	id, err := n.Submit(t.Context(), JobSpec{Code: Code{Func: "sleep"}, Inputs: [][]byte{[]byte("1h")}})
	if err != nil {
		t.Fatal(err)
	}
	calls := map[string]func(context.Context) error{
		"put":           func(ctx context.Context) error { _, err := n.Put(ctx, "a", nil); return err },
		"get":           func(ctx context.Context) error { _, err := n.Get(ctx, "a"); return err },
		"list":          func(ctx context.Context) error { _, err := n.List(ctx, "", "", 10); return err },
		"swap":          func(ctx context.Context) error { _, err := n.CompareAndSwap(ctx, "r", 0, nil); return err },
		"wait":          func(ctx context.Context) error { _, err := n.Wait(ctx, id); return err },
		"client's put":  func(ctx context.Context) error { _, err := cl.Put(ctx, "a", nil); return err },
		"client's get":  func(ctx context.Context) error { _, err := cl.Get(ctx, "a"); return err },
		"client's wait": func(ctx context.Context) error { _, err := cl.Wait(ctx, id); return err },
		"client's results": func(ctx context.Context) (err error) {
			for _, err = range cl.Results(ctx, id) {
			}
			return err
		},
	}
	late, stop := context.WithTimeout(t.Context(), 0)
	defer stop()
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	for name, call := range calls {
		if err := call(late); err != nil && !errors.Is(err, context.DeadlineExceeded) || err == nil && strings.Contains(name, "wait") {
			t.Errorf("%s, too late: %v", name, err)
		}
		if err := call(cancelled); err != nil && !errors.Is(err, context.Canceled) || err == nil && strings.Contains(name, "wait") {
			t.Errorf("%s, cancelled: %v", name, err)
		}
	}
	short, stop := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer stop()
	if err := calls["client's wait"](short); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("client's wait, cut short: %v", err)
	}
	for _, ended := range []context.Context{late, cancelled} {
		err := mesh.QuorumTimeout(ended, "put", "a", "nobody answers")
		if !errors.Is(err, ErrQuorum) || !errors.Is(err, ended.Err()) {
			t.Errorf("quorum lost as %v: %v", ended.Err(), err)
		}
	}
}

// Join tells what is wrong at each address: in the log while it tries, and in its error at the end.
func TestJoinDeadContact(t *testing.T) { virtual(t, testJoinDeadContact) }

func testJoinDeadContact(t *testing.T) {
	l := clientPort(t) // accepts, and says nothing
	defer l.Close()
	free := clientPort(t)
	refuses := free.Addr().(*net.TCPAddr)
	free.Close()
	const id = "/p2p/12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN"
	addr := func(a *net.TCPAddr) string {
		return "/ip4/127.0.0.1/tcp/" + strings.TrimPrefix(a.String(), "127.0.0.1:") + id
	}
	var log lockedBuffer
	ctx, cancel := context.WithCancelCause(t.Context())
	defer cancel(nil)
	joined := make(chan error, 1)
	go func() {
		_, err := Join(ctx, listening(t, Config{Peers: []string{addr(refuses)}, Logger: slog.New(slog.NewTextHandler(&log, nil))}))
		joined <- err
	}()
	wait.For(t, "the log tells", func() bool { return strings.Contains(log.String(), "connection refused") })
	cancel(nil)
	if err := <-joined; !errors.Is(err, context.Canceled) || !strings.Contains(err.Error(), "connection refused") {
		t.Errorf("cancelled: %v", err)
	}
	short, stop := context.WithTimeout(t.Context(), time.Second)
	defer stop()
	_, err := Join(short, listening(t, Config{Peers: []string{addr(l.Addr().(*net.TCPAddr))}}))
	if !errors.Is(err, context.DeadlineExceeded) || codeOf(err) != string(client.CodeNoAnswer) {
		t.Errorf("a contact that is silent: %v", err)
	}
}

// The places of watches whose programs have died are free at once, and a refusal names the others.
func TestWatchPlacesOfTheDead(t *testing.T) { virtual(t, testWatchPlacesOfTheDead) }

func testWatchPlacesOfTheDead(t *testing.T) {
	home := t.TempDir()
	n, cl := startAt(t, home)
	dead, err := client.Dial(t.Context(), home)
	if err != nil {
		t.Fatal(err)
	}
	for range control.MaxWatches {
		if _, err := dead.Watch(t.Context(), client.WatchSpec{Existing: true}); err != nil {
			t.Fatal(err)
		}
	}
	_, err = cl.Watch(t.Context(), client.WatchSpec{Existing: true})
	if codeOf(err) != string(client.CodeOverloaded) || !strings.Contains(err.Error(), "has 64") {
		t.Errorf("one watch too many: %v", err)
	}
	dead.Close()
	wait.For(t, "the places are free", func() bool {
		return n.control.Socket.Handlers.Watches() == 0
	})
	w, err := cl.Watch(t.Context(), client.WatchSpec{Existing: true})
	if err != nil {
		t.Fatal(err)
	}
	if err := w.Close(t.Context()); err != nil {
		t.Error(err)
	}
}

package p2p_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/internal/rpc"
)

// A stranger that has proven who it is, and then says nothing, does not hold up Close.
func TestCloseBesideSilentStranger(t *testing.T) {
	tier.Real(t)
	eachTransport(t, func(t *testing.T, listen string) {
		h := start(t, behind(newGate("member"), listen))
		silent, gone := make(chan struct{}), make(chan error, 1)
		go func() { gone <- p2p.BeSilent(t.Context(), newKey(t), addr(h), silent) }()
		select {
		case <-silent:
		case err := <-gone:
			t.Fatal(err)
		}
		time.Sleep(100 * time.Millisecond) // by then it is being served; if not, there is nothing to see
		began := time.Now()
		if err := h.Close(); err != nil {
			t.Error(err)
		}
		if took := time.Since(began); took > 3*time.Second {
			t.Errorf("Close took %v", took)
		}
		<-gone
	})
}

// A call that waits for a stream ends when the host closes, even if the stream has just been opened.
func TestCloseWhileDialling(t *testing.T) {
	a, b := start(t, nil), start(t, nil)
	a.AddPeer(b.ID(), b.Addrs())
	select {
	case <-p2p.OpenWhileClosing(a, b.ID()):
	default:
		t.Error("it waits for ever")
	}
}

// A peer that takes no bytes does not hold up Close.
func TestCloseBesideDeafPeer(t *testing.T) {
	tier.Real(t)
	eachTransport(t, func(t *testing.T, listen string) {
		deaf := start(t, func(c *p2p.Config) { c.Listen = []string{listen} })
		deaf.Libp2p().SetStreamHandler("/chorus/74657374/call/1", func(network.Stream) {}) // of ring "test"
		h := start(t, nil)
		connect(t, h, deaf)
		for range 30 { // more than what the other side's windows take
			if err := h.Cast(t.Context(), deaf.ID(), rpc.Header{Method: methodEcho}, make([]byte, 1<<19)); err != nil {
				t.Fatal(err)
			}
		}
		began := time.Now()
		if err := h.Close(); err != nil {
			t.Error(err)
		}
		if took := time.Since(began); took > 4*time.Second {
			t.Errorf("Close took %v", took)
		}
	})
}

// What was cast before Close arrives, as long as the other side reads: Cast has promised to write it.
func TestCloseWritesCasts(t *testing.T) {
	tier.Real(t)
	eachTransport(t, func(t *testing.T, listen string) {
		for _, casts := range []struct{ many, size int }{{1, 100}, {16, 800_000}} {
			var came atomic.Int64
			r := registry()
			r.Handle(methodWait, rpc.Spec{Name: "count", MaxBytes: 1 << 20, Role: rpc.RoleMember, Inline: true}, func(context.Context, *rpc.Request) ([]byte, error) {
				came.Add(1)
				return nil, nil
			})
			for range 5 {
				came.Store(0)
				b := start(t, func(c *p2p.Config) { c.Listen, c.Registry = []string{listen}, r })
				a := start(t, func(c *p2p.Config) { c.Listen = nil })
				connect(t, a, b)
				if err := echo(t, a, b.ID()); err != nil {
					t.Fatal(err)
				}
				for range casts.many {
					if err := a.Cast(t.Context(), b.ID(), rpc.Header{Method: methodWait}, make([]byte, casts.size)); err != nil {
						t.Fatal(err)
					}
				}
				closing := time.Now()
				if err := a.Close(); err != nil {
					t.Error(err)
				}
				if n := came.Load(); int(n) != casts.many { // Close waits for the other side to read them
					t.Fatalf("%d of %d casts of %d bytes came, and Close took %v", n, casts.many, casts.size, time.Since(closing))
				}
			}
		}
	})
}

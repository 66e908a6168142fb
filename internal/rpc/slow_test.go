package rpc_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chorus-net/chorus/internal/memnet"
	"github.com/chorus-net/chorus/internal/rpc"
)

const (
	methodTake rpc.Method = iota + 10 // answers with nothing
	methodGive                        // answers with 256 KiB
	methodHang
	methodPassOn
)

// slowNet has host 0 on one site, and all other hosts on another.
type slowNet struct {
	*memnet.Network
	t        *testing.T
	near     *memnet.Host
	far      int
	trip     time.Duration
	registry *rpc.Registry
	workers  *rpc.Workers
}

func newSlowNet(t *testing.T, rate int64, trip time.Duration) *slowNet {
	n := &slowNet{Network: memnet.New(), t: t, trip: trip, registry: echoes(), workers: rpc.NewWorkers(64, 64)}
	t.Cleanup(n.workers.Close)
	n.near = n.Host(0)
	n.Place(1, n.near)
	n.Link(0, 1, memnet.Line{Delay: trip / 2, Rate: rate})
	handle := func(m rpc.Method, h rpc.Handler) {
		n.registry.Handle(m, rpc.Spec{Name: fmt.Sprint(m), MaxBytes: 1 << 20}, h)
	}
	handle(methodTake, func(context.Context, *rpc.Request) ([]byte, error) { return nil, nil })
	handle(methodGive, func(context.Context, *rpc.Request) ([]byte, error) { return make([]byte, 256<<10), nil })
	handle(methodHang, func(ctx context.Context, _ *rpc.Request) ([]byte, error) { <-ctx.Done(); return nil, ctx.Err() })
	return n
}

func (n *slowNet) streams() (near, far rpc.Stream) {
	n.far++
	h := n.Host(n.far)
	l, _ := h.Listen("tcp", ":1")
	defer l.Close()
	a, err := n.near.Dial(n.t.Context(), "tcp", l.Addr().String())
	if err != nil {
		n.t.Fatal(err)
	}
	b, _ := l.Accept()
	return a, b
}

func (n *slowNet) config() rpc.Config {
	return rpc.Config{Peer: "other", Admit: member, Registry: n.registry, Workers: n.workers, RoundTrip: func() time.Duration { return n.trip }}
}

// connect connects host 0 with a new host.
func (n *slowNet) connect() (near, far *rpc.Conn) {
	a, b := n.streams()
	return connect(n.t, a, b, n.config(), n.config())
}

// patiently makes a call that may be without progress for a second.
func patiently(ctx context.Context, c *rpc.Conn, m rpc.Method, payload []byte) ([]byte, error) {
	ctx, cancel := rpc.WithPatience(ctx, time.Second)
	defer cancel()
	return c.Call(ctx, rpc.Header{Method: m}, payload)
}

// Large frames fill a line that several connections share, and small calls pass them.
func TestSmallCallsPass(t *testing.T) {
	for _, tt := range []struct {
		name          string
		rate          int64
		trip, becomes time.Duration
		conns, chunks int
		method        rpc.Method
	}{
		{"thin", 4e6, 40 * time.Millisecond, 0, 2, 32, methodTake},
		{"thin, replies", 4e6, 40 * time.Millisecond, 0, 2, 32, methodGive},
		{"thin and near", 4e6, time.Millisecond, 0, 2, 32, methodTake},
		{"thin, many peers", 4e6, 40 * time.Millisecond, 0, 10, 6, methodTake},
		{"fat", 100e6, 100 * time.Millisecond, 0, 2, 256, methodTake},
		{"longer than it was", 20e6, 10 * time.Millisecond, 200 * time.Millisecond, 1, 400, methodTake},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newSlowNet(t, tt.rate, tt.trip)
				trip := max(tt.trip, tt.becomes)
				n.Link(0, 1, memnet.Line{Delay: trip / 2, Rate: tt.rate})
				var conns []*rpc.Conn
				for range tt.conns {
					c, _ := n.connect()
					conns = append(conns, c)
				}
				time.Sleep(time.Second)
				var payload []byte
				if tt.method == methodTake {
					payload = make([]byte, 256<<10)
				}
				began := time.Now()
				var wg sync.WaitGroup
				for _, c := range conns {
					var sent atomic.Int32
					for range 16 {
						wg.Go(func() {
							for int(sent.Add(1)) <= tt.chunks {
								if _, err := patiently(t.Context(), c, tt.method, payload); err != nil {
									t.Error(err)
								}
							}
						})
					}
				}
				var took atomic.Int64
				go func() { wg.Wait(); took.Store(int64(time.Since(began))) }()
				var waits []time.Duration
				for ; took.Load() == 0; time.Sleep(20 * time.Millisecond) {
					asked := time.Now()
					if _, err := conns[0].Call(t.Context(), rpc.Header{Method: methodEcho}, nil); err != nil {
						t.Fatal(err)
					}
					waits = append(waits, time.Since(asked)-trip)
				}
				slices.Sort(waits)
				share := float64(tt.conns*tt.chunks*256<<10*8) / float64(tt.rate) / time.Duration(took.Load()).Seconds()
				t.Logf("%.0f%% of the line; small calls wait %v, at most %v", 100*share, waits[len(waits)/2], waits[len(waits)-1])
				if share < 0.75 || waits[len(waits)*9/10] > 300*time.Millisecond {
					t.Error("the line is not filled, or small calls wait too long")
				}
			})
		})
	}
}

// Frames of all sizes arrive whole, in both directions at once, while some of their callers give up.
func TestPiecesAddUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := newSlowNet(t, 20e6, 10*time.Millisecond).connect()
		var wg sync.WaitGroup
		for i := range 12 {
			wg.Go(func() {
				source := rand.NewChaCha8([32]byte{byte(i)})
				r, c := rand.New(source), []*rpc.Conn{near, far}[i%2]
				for range 12 {
					payload := make([]byte, r.IntN(1<<(13+r.IntN(7))))
					source.Read(payload)
					limit := time.Hour
					if r.IntN(3) == 0 {
						limit = time.Duration(r.IntN(300)) * time.Millisecond
					}
					ctx, cancel := context.WithTimeout(t.Context(), limit)
					got, err := c.Call(ctx, rpc.Header{Method: methodEcho + rpc.Method(r.IntN(2))}, payload)
					cancel()
					if err == nil && !bytes.Equal(got, payload) || err != nil && (limit == time.Hour || !errors.Is(err, context.DeadlineExceeded)) {
						t.Errorf("%d bytes come back as %d others, %v", len(payload), len(got), err)
					}
					clear(payload)
				}
			})
		}
		wg.Wait()
		time.Sleep(time.Minute)
		if near.Busy() || far.Busy() || near.Err() != nil {
			t.Errorf("something is left, or the connection has ended: %v", near.Err())
		}
	})
}

// A small cast stays behind a large one for its shard, even before the hello, and passes those for others. Close sends all.
func TestOrderOfLargeCasts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSlowNet(t, 4e6, 40*time.Millisecond)
		got := make(chan string, 8)
		n.registry.Handle(99, rpc.Spec{Name: "note", MaxBytes: 1 << 20, Inline: true}, func(_ context.Context, req *rpc.Request) ([]byte, error) {
			got <- string(req.Payload[:1])
			return nil, nil
		})
		near, far := n.connect()
		for _, cast := range []struct {
			name        string
			shard, size int
		}{{"a", 1, 200 << 10}, {"b", 1, 1}, {"c", 2, 1}, {"d", 1, 20 << 10}} {
			if err := near.Cast(t.Context(), rpc.Header{Method: 99, Shard: uint32(cast.shard)}, bytes.Repeat([]byte(cast.name), cast.size)); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(200 * time.Millisecond)
		if !far.Busy() {
			t.Error("a connection counts as idle while a frame arrives")
		}
		near.Close()
		if order := <-got + <-got + <-got + <-got; order != "cabd" {
			t.Errorf("the order is %s", order)
		}
	})
}

// Progress renews the limits of all calls on the way, and of no others.
func TestPatienceOverTwoHops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSlowNet(t, 400e3, 40*time.Millisecond)
		var slow *rpc.Conn
		n.registry.Handle(methodPassOn, rpc.Spec{Name: "pass on"}, func(ctx context.Context, _ *rpc.Request) ([]byte, error) {
			return slow.Call(ctx, rpc.Header{Method: methodLater}, make([]byte, 500<<10))
		})
		slow, _ = n.connect()
		a, b := transports["pipe"](t)
		socket, _ := connect(t, a, b, rpc.Config{}, rpc.Config{Registry: n.registry, Workers: n.workers})
		var wg sync.WaitGroup
		defer wg.Wait()
		ends := func(what string, after time.Duration, call func() ([]byte, error)) {
			wg.Go(func() {
				began := time.Now()
				if _, err := call(); !errors.Is(err, context.DeadlineExceeded) || time.Since(began) != after {
					t.Errorf("%s ends after %v: %v", what, time.Since(began), err)
				}
			})
		}
		ends("a call that hangs", time.Second, func() ([]byte, error) { return patiently(t.Context(), slow, methodHang, nil) })
		ends("a call with a fixed deadline", 3*time.Second, func() ([]byte, error) {
			ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
			defer cancel()
			return patiently(ctx, socket, methodPassOn, nil)
		})
		began := time.Now()
		if got, err := patiently(t.Context(), socket, methodPassOn, nil); err != nil || len(got) != 500<<10 || time.Since(began) < 20*time.Second {
			t.Errorf("%d bytes after %v: %v", len(got), time.Since(began), err)
		}
	})
}

// When a line goes dead, a patient call ends soon, and the connection after WriteTimeout.
func TestDeadLineEndsPatience(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSlowNet(t, 400e3, 40*time.Millisecond)
		near, far := n.connect()
		time.AfterFunc(4*time.Second, func() { n.Cut(1, n.near) })
		began := time.Now()
		_, err := patiently(t.Context(), near, methodTake, make([]byte, 500<<10))
		if took := time.Since(began) - 4*time.Second; !errors.Is(err, context.DeadlineExceeded) || took < time.Second || took > rpc.Grace {
			t.Errorf("the call ends %v after the line: %v", took, err)
		}
		<-near.Done()
		if took := time.Since(began); took > 16*time.Second {
			t.Errorf("the connection ends after %v", took)
		}
		if <-far.Done(); !strings.Contains(far.Err().Error(), "too slowly") {
			t.Errorf("the other end: %v", far.Err())
		}
	})
}

func TestPatientContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		ctx, cancel := rpc.WithPatience(t.Context(), 5*time.Second)
		defer cancel()
		child, cancel := context.WithCancel(ctx)
		defer cancel()
		timed, cancel := context.WithTimeout(ctx, 7*time.Second)
		defer cancel()
		time.Sleep(4 * time.Second)
		rpc.ProgressOf(timed).Moved()
		if _, ok := rpc.Deadline(context.WithoutCancel(ctx)); ok {
			t.Error("a detached context has a deadline")
		}
		for _, tt := range []struct {
			ctx  context.Context
			ends time.Duration
		}{{timed, 7 * time.Second}, {child, 9 * time.Second}, {ctx, 9 * time.Second}} {
			end, _ := rpc.Deadline(tt.ctx)
			if <-tt.ctx.Done(); tt.ctx.Err() != context.DeadlineExceeded || time.Since(began) != tt.ends || end.Sub(began) != tt.ends {
				t.Errorf("it ends after %v, told %v, want %v: %v", time.Since(began), end.Sub(began), tt.ends, tt.ctx.Err())
			}
		}
		endless, cancel := rpc.WithPatience(t.Context(), time.Second)
		defer cancel()
		for ; endless.Err() == nil; time.Sleep(time.Second / 2) {
			if rpc.ProgressOf(endless).Moved(); time.Since(began) > 11*time.Minute {
				t.Fatal("progress holds a context for ever")
			}
		}
	})
}

// The hello of a peer that takes pieces, as bytes.
const helloPieces = "00000009" + "00" + "0801" + "28808040" + "3801"

// A peer gets pieces only if its hello offers to take them.
func TestGoldenPieces(t *testing.T) {
	frame := "00005006" + "01" + "04" + "0804" + "1801"
	for greeting, want := range map[string]string{hello: frame, helloPieces: "0000080c" + "02" + "02" + frame} {
		synctest.Test(t, func(t *testing.T) {
			c, peer, _ := against(t, rpc.Config{Peer: "other"})
			if err := c.Cast(t.Context(), rpc.Header{Method: methodEcho}, make([]byte, 20<<10)); err != nil {
				t.Fatal(err)
			}
			peer.Write(unhex(t, greeting))
			got := make([]byte, len(helloPieces+want)/2)
			if _, err := io.ReadFull(peer, got); err != nil || !bytes.Equal(got, unhex(t, helloPieces+want)) {
				t.Errorf("after %s comes %x, %v", greeting, got, err)
			}
		})
	}
}

func TestHostilePieces(t *testing.T) {
	for name, tt := range map[string]struct{ bytes, says string }{
		"no lane":          {"00000001" + "02", "without a lane"},
		"another lane":     {"00000003" + "0204" + "00", "without a lane"},
		"half a length":    {"00000004" + "0200" + "0000", "first piece"},
		"an empty frame":   {"00000007" + "0200" + "00000000" + "01", "for a frame of 0"},
		"oversized":        {"00000007" + "0200" + "00100001" + "01", "bound is"},
		"beyond its end":   {"00000007" + "0200" + "00000002" + "01" + "00000004" + "0200" + "0000", "for a frame of 2"},
		"pieces in pieces": {"00000008" + "0200" + "00000002" + "0200", "not a call"},
		"never finished":   {"00000007" + "0200" + "00000002" + "01", "too slowly"},
		"stray signals":    {"00000006" + "01" + "04" + "0806" + "1063" + "00000006" + "01" + "04" + "0807" + "1063" + "00000002" + "0100", "no kind"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				_, peer, ended := against(t, rpc.Config{Peer: "other"})
				go io.Copy(io.Discard, peer)
				peer.Write(unhex(t, helloPieces+tt.bytes))
				if err := <-ended; !errors.Is(err, rpc.ErrConnLost) || !strings.Contains(err.Error(), tt.says) {
					t.Errorf("ended with %v, want conn-lost: ...%s", err, tt.says)
				}
			})
		})
	}
}

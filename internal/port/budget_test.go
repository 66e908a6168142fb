package port

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const mib = 1 << 20

func newBudget() *Budget { return NewBudget(Limits{Size: 10 * mib, Patience: time.Minute}) }

// claimed returns a claim of n bytes, which the budget must have.
func claimed(t *testing.T, b *Budget, n int, cut func()) *Claim {
	t.Helper()
	c := b.Claim(cut)
	if !c.TryGrow(n) {
		t.Fatalf("no room for %d bytes: %+v", n, b.Use())
	}
	return c
}

// growing has c grow in the background, and returns when it has grown or waits.
func growing(ctx context.Context, c *Claim, n int) <-chan error {
	done := make(chan error, 1)
	go func() { done <- c.Grow(ctx, n) }()
	synctest.Wait()
	return done
}

func TestClaimsWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBudget()
		huge, fitting := claimed(t, b, 50*mib, nil), claimed(t, b, 10*mib, nil)
		claimed(t, b, Small, nil)
		ctx, giveUp := context.WithCancel(t.Context())
		impatient := growing(ctx, b.Claim(nil), 20*mib)
		large, later, medium := growing(t.Context(), b.Claim(nil), 20*mib), b.Claim(nil), growing(t.Context(), b.Claim(nil), mib)
		ended := growing(t.Context(), later, 20*mib)
		time.Sleep(time.Hour) // no client is stuck, so nobody is cut
		if use := b.Use(); use != (Use{Bytes: 60 * mib, Peak: 60 * mib, Waiting: 4}) {
			t.Fatalf("%+v", use)
		}
		giveUp()
		if err := <-impatient; !errors.Is(err, context.Canceled) {
			t.Errorf("a caller that gives up: %v", err)
		}
		fitting.Add(-mib)
		if err := <-medium; err != nil || b.Use().Waiting != 2 {
			t.Errorf("a claim that fits does not pass the larger ones: %v, %+v", err, b.Use())
		}
		huge.End()
		if err := <-large; err != nil || b.Use().Waiting != 1 {
			t.Errorf("the oldest waiter is not the next to exceed the budget: %v, %+v", err, b.Use())
		}
		later.End()
		if err := <-ended; !errors.Is(err, net.ErrClosed) || b.Use().Bytes != 30*mib {
			t.Errorf("a claim that ends while it waits: %v, %+v", err, b.Use())
		}
	})
}

// Callers that each hold a part, and need more than the whole budget, all come to an end.
func TestPartsDoNotDeadlock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBudget()
		var callers sync.WaitGroup
		for range 30 {
			callers.Go(func() {
				c := b.Claim(nil)
				defer c.End()
				for range 15 {
					if err := c.Grow(t.Context(), mib); err != nil {
						t.Error(err)
					}
					time.Sleep(time.Second)
				}
			})
		}
		callers.Wait()
		if use := b.Use(); use.Bytes != 0 || use.Peak > 25*mib {
			t.Errorf("%+v", use)
		}
	})
}

// slowClient takes a while for each read and write.
type slowClient struct{ pause time.Duration }

func (c slowClient) Write(b []byte) (int, error) {
	time.Sleep(c.pause)
	return len(b), nil
}

func (c slowClient) Read(b []byte) (int, error) { return c.Write(b) }

// A client is cut only if it makes no progress, and somebody waits.
func TestStuckClients(t *testing.T) {
	for name, talk := range map[string]func(*Claim, slowClient, []byte){
		"reads": func(c *Claim, to slowClient, b []byte) { c.Writer(to).Write(b) },
		"sends": func(c *Claim, from slowClient, b []byte) { c.ReadFull(from, b) },
	} {
		for _, test := range []struct {
			pause       time.Duration
			waiter, cut bool
		}{{time.Hour, true, true}, {time.Hour, false, false}, {50 * time.Second, true, false}} {
			synctest.Test(t, func(t *testing.T) {
				b := newBudget()
				var cut atomic.Bool
				c := claimed(t, b, 50*mib, func() { cut.Store(true) })
				if test.waiter {
					growing(t.Context(), b.Claim(nil), 50*mib)
				}
				talk(c, slowClient{test.pause}, make([]byte, 10*Piece))
				time.Sleep(time.Hour) // the server is slow now, not the client
				if cut.Load() != test.cut || test.cut && b.Use().Waiting != 0 {
					t.Errorf("a client %s: %+v: cut %t, %+v", name, test, cut.Load(), b.Use())
				}
				c.End()
				synctest.Wait()
			})
		}
	}
}

// What is queued for a stuck client without waiting cannot grow beyond the budget.
func TestQueueOfStuckClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBudget()
		cut := make(chan struct{})
		c := b.Claim(func() { close(cut) })
		c.Writing(true)
		time.Sleep(time.Hour)
		for range 100 {
			c.Add(mib)
		}
		<-cut
		if use := b.Use(); use != (Use{Peak: 11 * mib, Cut: 1}) {
			t.Errorf("%+v", use)
		}
	})
}

func TestClaimCopiesWhole(t *testing.T) {
	c := newBudget().Claim(nil)
	want := bytes.Repeat([]byte("piece"), Piece)
	var line bytes.Buffer
	got := make([]byte, len(want))
	if n, err := c.Writer(&line).Write(want); n != len(want) || err != nil || c.ReadFull(&line, got) != nil || !bytes.Equal(got, want) {
		t.Errorf("%d of %d bytes: %v", n, len(want), err)
	}
	if err := c.ReadFull(bytes.NewReader(want[:10]), got); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("a request that is cut short: %v", err)
	}
}

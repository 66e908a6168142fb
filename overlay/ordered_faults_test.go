package overlay_test

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/seeded"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/overlaytest"
)

var (
	lockRings = flag.Int("lock.rings", 1, "how many rings TestLocksUnderFaults makes")
	lockTime  = flag.Duration("lock.time", 10*time.Second, "virtual time of each")
)

// Peers are cut off, killed and started again, and their disks are slow. A lock has one holder at a time, tokens rise, and
// nobody is told that it has a lock after the lock's time.
func TestLocksUnderFaults(t *testing.T) {
	if testing.Short() {
		t.Skip("minutes of virtual time take long with the race detector, which fails in the timers of some bubbles")
	}
	for i := range uint64(*lockRings) {
		bubble.Run(t, func(t *testing.T) {
			x := &lockRing{T: t, rng: rand.New(rand.NewPCG(seeded.First(1)+i, 0)), spans: make(map[string][]heldSpan)}
			x.run()
			t.Logf("CHORUS_SEED=%d: %d locks, %d calls given up", seeded.First(1)+i, x.held.Load(), x.failed.Load())
		})
	}
}

// lockRing is a ring whose programs hold locks under faults.
type lockRing struct {
	*testing.T
	rng          *rand.Rand
	ring         *overlaytest.Ring
	nodes        [5]atomic.Pointer[overlay.Node]
	held, failed atomic.Int64

	mu    sync.Mutex
	spans map[string][]heldSpan // by lock
}

// heldSpan is when a program could be sure that it held a lock.
type heldSpan struct {
	from, to time.Time
	at       string
	token    int64
}

func (x *lockRing) run() {
	x.ring = overlaytest.Start(x.T, len(x.nodes), func(_ int, c *overlay.Config) {
		c.Workers = -1
		c.Memory.SetSyncTime(func() time.Duration { return seeded.Duration(200 * time.Millisecond) })
	})
	for i, n := range x.ring.Nodes() {
		x.nodes[i].Store(n)
	}
	ctx, stop := context.WithCancel(x.Context())
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop()
	for _, n := range []int{1, 2, 3, 5} {
		ns := fmt.Sprint("bank", n)
		if _, err := x.ring.Nodes()[0].ChangeNamespace(ctx, overlay.Namespace{Name: ns, Class: client.ClassOrdered, Replicas: n}, "class", "n"); err != nil {
			x.Fatal(err)
		}
		for i := range 6 { // three programs share a lock
			rng := rand.New(rand.NewPCG(x.rng.Uint64(), 0))
			wg.Go(func() {
				for ctx.Err() == nil {
					x.hold(rng, fmt.Sprintf("%s/door%d", ns, i%2), i%len(x.nodes))
				}
			})
		}
	}
	for end := time.Now().Add(*lockTime); time.Now().Before(end); {
		x.fault()
		time.Sleep(upTo(x.rng, 2*time.Second))
	}
}

func upTo(rng *rand.Rand, most time.Duration) time.Duration {
	return time.Duration(rng.Int64N(int64(most)))
}

// fault has a peer cut off, or killed, or both, for a while.
func (x *lockRing) fault() {
	i := x.rng.IntN(len(x.nodes))
	n, kind := x.nodes[i].Load(), x.rng.IntN(3)
	if kind != 0 {
		x.ring.Cut(n)
		time.Sleep(upTo(x.rng, 4*time.Second))
	}
	if kind != 1 {
		n.Kill()
	}
	x.ring.Heal()
	if kind != 1 {
		time.Sleep(upTo(x.rng, 4*time.Second))
		x.nodes[i].Store(x.ring.Restart(n))
	}
}

// hold has a program take a lock, keep it for some time, and give it back.
func (x *lockRing) hold(rng *rand.Rand, name string, at int) {
	const ttl = 2 * time.Second
	n := x.nodes[at].Load()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(x.Context()), upTo(rng, 4*ttl))
	defer cancel()
	l, err := n.Lock(ctx, name, client.WithTTL(ttl))
	if err != nil {
		x.failed.Add(1)
		time.Sleep(upTo(rng, 200*time.Millisecond))
		return
	}
	x.held.Add(1)
	s := heldSpan{from: time.Now(), at: n.Name(), token: l.Token().Revision}
	if late := s.from.Sub(l.Until()); late >= 0 {
		x.Errorf("%s: %s got token %d %v after its time", name, s.at, s.token, late)
	}
	time.Sleep(upTo(rng, []time.Duration{100 * time.Millisecond, 2 * ttl}[rng.IntN(8)/7]))
	if s.to = time.Now(); s.to.After(l.Until()) {
		s.to = l.Until()
	}
	x.mu.Lock()
	for _, o := range x.spans[name] {
		if s.from.Before(o.to) && o.from.Before(s.to) || s.from.Before(o.from) != (s.token < o.token) {
			x.Errorf("%s: token %d at %s from %v to %v, and %d at %s from %v to %v", name, o.token, o.at, o.from, o.to, s.token, s.at, s.from, s.to)
		}
	}
	x.spans[name] = append(x.spans[name], s)
	x.mu.Unlock()
	_ = l.Unlock(context.WithoutCancel(ctx)) // its peer may be gone
}

package cluster_test

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/seeded"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/netsim/cluster"
	"github.com/chorus-net/chorus/netsim/cluster/checker"
	"github.com/chorus-net/chorus/overlay"
)

var visits = flag.Duration("visits", 0, "how long TestVisitors lasts, with visits of 20 s; 0: a few seconds, with short ones")

// Two peers come and go all the time, together or one by one, half of them killed. Five others
// stay. Each read and write at those succeeds, if it is tried once again, and nothing
// acknowledged is lost: also while the ring is seconds old.
func TestVisitors(t *testing.T) { bubble.Parallel(t, testVisitors) }

func testVisitors(t *testing.T) {
	length, visit := *visits, 20*time.Second
	if length == 0 {
		long(t)
		length, visit = tier.Size(3*time.Second, 12*time.Second), time.Second
	}
	c, ctx := start(t, cluster.Settings{Peers: 5, Dir: t.TempDir(), Node: overlay.Config{SeatAfter: 10 * time.Minute, Workers: -1}})
	stay := c.Nodes()
	wait.Until(t, "three voters of each shard", func() error {
		for i := range 64 {
			if r, err := stay[0].Put(ctx, fmt.Sprintf("first/%d", i), []byte("v")); err != nil || r.N != 3 {
				return fmt.Errorf("receipt %+v, %w", r, err)
			}
		}
		return nil
	})
	x := &patient{t: t, stop: make(chan struct{})}
	for i := range x.keys {
		x.keys[i].Name = fmt.Sprintf("v/%d", i)
	}
	for own := range slices.Chunk(x.keys[:], keysEach) {
		x.wg.Go(func() {
			for i := 0; !x.stopped(); i++ {
				k := &own[i%keysEach]
				x.try("put", func(ctx context.Context) error {
					_, err := k.Put(ctx, stay[seeded.Shared.IntN(len(stay))])
					return err
				})
			}
		})
		x.wg.Go(func() {
			for !x.stopped() {
				x.read(stay, &own[seeded.Shared.IntN(keysEach)])
			}
		})
	}
	came := 0
	for began := time.Now(); time.Since(began) < length; came++ {
		visitBoth(t, c, came, visit)
	}
	close(x.stop)
	x.wg.Wait()
	for i := range x.keys {
		x.read(stay, &x.keys[i])
	}
	t.Logf("%d visits of two peers: %d writes and reads, of which %d were tried again, and %d failed then; the slowest took %v",
		came, x.calls.Load(), x.again.Load(), x.failed.Load(), time.Duration(x.slowest.Load()).Round(time.Millisecond))
	if x.failed.Load() > 0 || x.calls.Load() < 100 {
		t.Errorf("%d of %d calls failed twice", x.failed.Load(), x.calls.Load())
	}
}

// visitBoth has the sixth and the seventh peer of a cluster come, stay for a while, and go.
func visitBoth(t *testing.T, c *cluster.Cluster, round int, visit time.Duration) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	for i := 5; i < 7; i++ {
		var err error
		if round == 0 {
			_, err = c.Add(ctx)
		} else {
			_, err = c.Restart(ctx, i)
		}
		if err != nil {
			t.Fatal(err)
		}
		if seeded.Shared.IntN(2) == 0 {
			time.Sleep(seeded.Duration(visit / 4))
		}
	}
	time.Sleep(visit)
	for i := 5; i < 7; i++ {
		end := func() error { return c.Kill(i) }
		if seeded.Shared.IntN(2) == 0 {
			end = c.Nodes()[i].Close
		}
		if err := end(); err != nil {
			t.Fatal(err)
		}
		if seeded.Shared.IntN(2) == 0 {
			time.Sleep(seeded.Duration(visit / 4))
		}
	}
}

// patient writes and reads, and tries once again what fails.
type patient struct {
	t       *testing.T
	stop    chan struct{}
	wg      sync.WaitGroup
	keys    [3 * keysEach]checker.Key
	calls   atomic.Int64
	again   atomic.Int64
	failed  atomic.Int64
	slowest atomic.Int64
}

// patientPause lies between two calls, since load is not what is tried.
var patientPause = tier.Size(50*time.Millisecond, 5*time.Millisecond)

func (x *patient) stopped() bool {
	select {
	case <-x.stop:
		return true
	default:
		time.Sleep(patientPause)
		return false
	}
}

// try makes a call, and once again if it fails.
func (x *patient) try(what string, call func(context.Context) error) {
	began := time.Now()
	err := call(x.t.Context())
	x.calls.Add(1)
	if err != nil && !checker.Wrong(err) {
		x.again.Add(1)
		first := err
		if err = call(x.t.Context()); err != nil {
			x.failed.Add(1)
			x.t.Errorf("%s, after %v: %v; and before: %v", what, time.Since(began), err, first)
		}
	} else if err != nil {
		x.t.Error(err)
	}
	for took := int64(time.Since(began)); ; {
		if old := x.slowest.Load(); took <= old || x.slowest.CompareAndSwap(old, took) {
			return
		}
	}
}

func (x *patient) read(stay []*overlay.Node, k *checker.Key) {
	x.try("get", func(ctx context.Context) error { return k.Get(ctx, stay[seeded.Shared.IntN(len(stay))]) })
}

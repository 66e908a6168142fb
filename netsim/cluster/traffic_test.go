package cluster_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/seeded"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/netsim/cluster"
	"github.com/chorus-net/chorus/netsim/cluster/checker"
	"github.com/chorus-net/chorus/overlay"
)

// traffic writes and reads all the time, at peers taken at random. Each key has one writer.
type traffic struct {
	t    *testing.T
	c    *cluster.Cluster
	keys []checker.Key
	ctx  context.Context
	stop context.CancelFunc
	wg   sync.WaitGroup

	puts, gets, failedPuts, failedGets atomic.Int64
	mu                                 sync.Mutex
	failures                           []string // the first few
	slowest                            time.Duration
	slow                               string // which call that was
}

const keysEach = 25 // of a writer

// newTraffic starts writers, and half as many readers.
func newTraffic(t *testing.T, c *cluster.Cluster, writers int) *traffic {
	ctx, stop := context.WithCancel(t.Context())
	x := &traffic{t: t, c: c, keys: make([]checker.Key, writers*keysEach), ctx: ctx, stop: stop}
	for i := range x.keys {
		x.keys[i].Name = fmt.Sprintf("traffic/%d", i)
	}
	t.Cleanup(func() {
		stop()
		x.wg.Wait()
	})
	for w := range writers {
		x.wg.Go(func() { x.write(x.keys[w*keysEach : (w+1)*keysEach]) })
	}
	for range (writers + 1) / 2 {
		x.wg.Go(x.read)
	}
	return x
}

// usualPause is the longest pause of a caller in virtual time, where each call costs processor time, and waiting costs none.
const usualPause = 20 * time.Millisecond

// next waits until a caller's next call is due, and reports whether the traffic goes on.
func (x *traffic) next() bool {
	if bubble.NetworkOf(x.t) != nil {
		time.Sleep(seeded.Duration(usualPause))
	}
	return x.ctx.Err() == nil
}

func (x *traffic) node() *overlay.Node {
	live := x.c.Live()
	return live[seeded.Shared.IntN(len(live))]
}

func (x *traffic) write(keys []checker.Key) {
	for n := 0; x.next(); n++ {
		k, node := &keys[n%len(keys)], x.node()
		began := time.Now()
		_, err := k.Put(context.WithoutCancel(x.ctx), node)
		x.took(began, "put", k.Name, node)
		if err != nil {
			x.failed(&x.failedPuts, node, err)
			continue
		}
		x.puts.Add(1)
	}
}

func (x *traffic) read() {
	for x.next() {
		x.check(x.node(), &x.keys[seeded.Shared.IntN(len(x.keys))])
	}
}

// check reads one key.
func (x *traffic) check(node *overlay.Node, k *checker.Key) {
	began := time.Now()
	err := k.Get(context.WithoutCancel(x.ctx), node)
	x.took(began, "get", k.Name, node)
	if checker.Wrong(err) {
		x.t.Errorf("at %s: %v", node.Name(), err)
	} else if err != nil {
		x.failed(&x.failedGets, node, err)
		return
	}
	x.gets.Add(1)
}

func (x *traffic) took(began time.Time, verb, key string, node *overlay.Node) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if d := time.Since(began); d > x.slowest {
		x.slowest, x.slow = d, fmt.Sprintf("%s %s at %s, begun %v", verb, key, node.Name(), began.Format(time.StampMilli))
	}
}

// failed counts a failure, unless the peer that was asked is no more.
func (x *traffic) failed(count *atomic.Int64, node *overlay.Node, err error) {
	if !node.Alive() {
		return
	}
	count.Add(1)
	x.mu.Lock()
	defer x.mu.Unlock()
	if len(x.failures) < 10 {
		x.failures = append(x.failures, fmt.Sprintf("at %s: %v", node.Name(), err))
	}
}

// goOn waits until n more writes and reads were done.
func (x *traffic) goOn(n int64) {
	x.t.Helper()
	puts, gets := x.puts.Load(), x.gets.Load()
	wait.Until(x.t, fmt.Sprintf("%d more writes", n), func() error {
		if x.puts.Load() < puts+n || x.gets.Load() < gets+n {
			return fmt.Errorf("%d writes, %d reads; failed: %d, %d, %q", x.puts.Load()-puts, x.gets.Load()-gets, x.failedPuts.Load(), x.failedGets.Load(), x.failures)
		}
		return nil
	})
}

// end stops the traffic and reads every key at every peer.
func (x *traffic) end() {
	x.t.Helper()
	x.stop()
	x.wg.Wait()
	for _, node := range x.c.Live() {
		for i := range x.keys {
			x.check(node, &x.keys[i])
		}
	}
	x.t.Logf("%d writes (%d failed), %d reads (%d failed), slowest call %v (%s), failures: %q", x.puts.Load(), x.failedPuts.Load(),
		x.gets.Load(), x.failedGets.Load(), x.slowest.Round(time.Millisecond), x.slow, x.failures)
}

// endClean ends traffic that had no reason to fail at all.
func (x *traffic) endClean() {
	x.t.Helper()
	x.end()
	if x.failedPuts.Load()+x.failedGets.Load() > 0 {
		x.t.Errorf("calls failed: %q", x.failures)
	}
}

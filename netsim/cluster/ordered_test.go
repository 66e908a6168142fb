package cluster_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/seeded"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/netsim/cluster"
	"github.com/chorus-net/chorus/netsim/cluster/history"
	"github.com/chorus-net/chorus/netsim/cluster/simnet"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
)

var histories = flag.Int("histories", tier.Size(1, 2), "how many histories TestOrderedHistories makes")

// Whatever is killed, restarted, split and moved, an ordered namespace stays what it promises. Its keys are linearizable.
// Those who watch it see each change once and in order, at whichever peers. No lock passes on before its time.
func TestOrderedHistories(t *testing.T) { bubble.Parallel(t, testOrderedHistories) }

func testOrderedHistories(t *testing.T) {
	long(t)
	c, _ := start(t, cluster.Settings{
		Peers:   5,
		Dir:     t.TempDir(),
		Network: &simnet.Settings{Latency: 2 * time.Millisecond, Jitter: 4 * time.Millisecond, Loss: usualLoss, Seed: 3},
		Node:    overlay.Config{ReplaceAfter: time.Second, RepairEvery: time.Second},
	})
	for _, name := range []string{"ordered", "other"} {
		if _, err := c.Nodes()[0].ChangeNamespace(t.Context(), overlay.Namespace{Name: name, Class: client.ClassOrdered}, "class"); err != nil {
			t.Fatal(err)
		}
	}
	for i := range uint64(*histories) {
		seed := seeded.First(337) + i
		x := &orderedHistory{T: t, c: c, folder: fmt.Sprintf("ordered/%d/", i), rng: rand.New(rand.NewPCG(seed, 0))}
		t.Logf("history %d, CHORUS_SEED=%d", i, seed)
		if x.run(); t.Failed() {
			return
		}
	}
}

// usualLoss is which part of the packets is lost when all is well.
const usualLoss = 0.01

// orderedHistory is what happens to some keys of an ordered namespace, and to a lock of another one, under a few faults.
type orderedHistory struct {
	*testing.T
	c      *cluster.Cluster
	folder string // of the keys that are watched
	rng    *rand.Rand

	watchers []*orderedWatcher
	lost     atomic.Int64 // locks whose holder could not renew them
}

func (x *orderedHistory) run() {
	ctx, stop := context.WithCancel(x.Context())
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop()
	for range 3 {
		w := &orderedWatcher{x: x, seen: make(map[string]uint64)}
		w.begin()
		x.watchers = append(x.watchers, w)
		wg.Go(func() { w.run(ctx) })
	}
	wg.Go(func() { x.lock(ctx) })
	running, end := context.WithCancel(ctx)
	defer end()
	keys := []string{x.folder + "a", x.folder + "b", "other" + x.folder[len("ordered"):] + "c"}
	calls := newSwappers(running, x.c, 4, func(n *overlay.Node) history.Peer { return history.Ordered{Keys: n} }, keys...)
	defer calls.wg.Wait()
	defer end()
	calls.goOn(x.T, 5)
	for range 2 {
		x.fault(calls)
		calls.goOn(x.T, 5)
	}
	end()
	calls.wg.Wait()
	for _, node := range x.c.Live() {
		for _, key := range keys {
			for err := errors.New("not read"); err != nil && ctx.Err() == nil; {
				_, err = calls.h.Read(ctx, calls.via(node), key)
			}
		}
	}
	for _, key := range keys[:2] {
		wait.Until(x.T, "the watches have shown all", func() error { return x.shown(ctx, key) })
	}
	x.Logf("%+v, %d locks lost", calls.h.Counts(), x.lost.Load())
	if err := calls.h.Check(time.Minute); err != nil {
		x.Error(err)
	}
}

// fault has something go wrong while others go on, and then puts it right. Few swaps are enough meanwhile: where most peers
// are on the side that cannot answer, callers wait there for most of the time.
func (x *orderedHistory) fault(calls *swappers) {
	order, n := x.rng.Perm(5), x.c.Network()
	some := func(most time.Duration) time.Duration { return time.Duration(x.rng.Int64N(int64(most))) }
	switch kind, pause := x.rng.IntN(7), some(time.Second); kind {
	case 0:
		x.Log("the network splits")
		n.Partition(order[:3], order[3:])
		calls.goOn(x.T, 2)
	case 1:
		x.Logf("peer %d is cut off", order[0])
		n.Partition(order[1:], order[:1])
		calls.goOn(x.T, 2)
	case 2:
		x.Logf("peer %d stands still for %v", order[0], pause)
		n.Partition(order[1:], order[:1])
		time.Sleep(pause)
	case 3:
		x.Logf("peers %d and %d do not reach each other", order[0], order[1])
		n.Cut(order[0], order[1])
		calls.goOn(x.T, 2)
	case 4:
		x.Log("every fifth packet is lost")
		n.SetLoss(0.2)
		calls.goOn(x.T, 2)
		n.SetLoss(usualLoss)
	default:
		if kind == 6 {
			pause += 2 * time.Second // others have taken its place when it is back
		}
		x.Logf("peer %d is killed for %v", order[0], pause)
		if err := x.c.Kill(order[0]); err != nil {
			x.Fatal(err)
		}
		back := time.NewTimer(pause)
		calls.goOn(x.T, 2)
		<-back.C
		if _, err := x.c.Restart(x.Context(), order[0]); err != nil {
			x.Fatal(err)
		}
	}
	n.Heal()
}

// anyone returns one of the peers that run.
func (x *orderedHistory) anyone() *overlay.Node {
	live := x.c.Live()
	return live[seeded.Shared.IntN(len(live))]
}

// lock takes and gives back a lock, at one peer after the other. Where its holder cannot renew it, it must not pass on before
// its time to live is over.
func (x *orderedHistory) lock(ctx context.Context) {
	var lost *client.Lock
	for ctx.Err() == nil {
		patient, cancel := context.WithTimeout(ctx, 5*time.Second)
		l, err := x.anyone().Lock(patient, "other/door", client.WithTTL(time.Second))
		cancel()
		if err != nil {
			time.Sleep(10 * time.Millisecond)
			continue
		}
		if lost != nil {
			if early := time.Until(lost.Until()); early > 0 {
				x.Errorf("a lock passed on %v early", early)
			}
			lost = nil
		}
		held := l.Context(context.WithoutCancel(ctx))
		select {
		case <-held.Done():
			x.lost.Add(1)
			lost = l
		case <-time.After(seeded.Duration(time.Second)):
			// Who does not hear that it was given back waits for its time to live.
			_ = l.Unlock(context.WithoutCancel(ctx))
		}
	}
}

// orderedWatcher follows a folder, at one peer after the other.
type orderedWatcher struct {
	x      *orderedHistory
	cursor string

	mu   sync.Mutex
	last int64             // the revision of the last event
	seen map[string]uint64 // events of each key
}

// begin has the watcher see all changes from now on.
func (w *orderedWatcher) begin() {
	wait.Until(w.x.T, "a watch begins", func() error {
		watch, err := w.x.anyone().Watch(w.x.Context(), client.WatchSpec{Prefix: w.x.folder})
		if err != nil {
			return err
		}
		w.cursor = watch.Cursor()
		return watch.Close()
	})
}

func (w *orderedWatcher) run(ctx context.Context) {
	for ctx.Err() == nil {
		patient, cancel := context.WithTimeout(ctx, 5*time.Second)
		watch, err := w.x.anyone().Watch(patient, client.WatchSpec{Prefix: w.x.folder, Cursor: w.cursor})
		cancel()
		if err != nil {
			time.Sleep(10 * time.Millisecond)
			continue
		}
		for range 1 + seeded.Shared.IntN(20) {
			var e client.Event
			if e, err = watch.Next(ctx); err != nil {
				break
			}
			w.note(e)
			w.cursor = watch.Cursor()
		}
		_ = watch.Close() // its peer may have been killed
	}
}

func (w *orderedWatcher) note(e client.Event) {
	revision, err := strconv.ParseInt(e.Version, 10, 64)
	w.mu.Lock()
	defer w.mu.Unlock()
	if err != nil || revision <= w.last {
		w.x.Errorf("a watch shows %v after revision %d", e, w.last)
	}
	w.last = revision
	w.seen[e.Key]++
}

// shown returns an error unless the watchers have seen as many changes of a key as there were.
func (x *orderedHistory) shown(ctx context.Context, key string) error {
	is, err := history.Ordered{Keys: x.anyone()}.ReadRegister(ctx, key)
	if err != nil {
		return err
	}
	for _, w := range x.watchers {
		w.mu.Lock()
		seen := w.seen[key]
		w.mu.Unlock()
		if seen != is.Version {
			return fmt.Errorf("%s has changed %d times, and a watch shows %d", key, is.Version, seen)
		}
	}
	return nil
}

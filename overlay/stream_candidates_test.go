package overlay

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/table"
	"github.com/chorus-net/chorus/overlay/internal/work/stream"
)

// observed is a way to the keys of a peer that counts attempts to take a lock, and lists of keys. While it is blind it cannot watch.
type observed struct {
	stream.Ring
	locks, lists, refused atomic.Int64
	blind                 atomic.Bool
}

func (o *observed) TryLock(ctx context.Context, name string, opts ...PutOption) (*Lock, error) {
	o.locks.Add(1)
	return o.Ring.TryLock(ctx, name, opts...)
}

func (o *observed) List(ctx context.Context, prefix, after string, limit int) ([]string, error) {
	o.lists.Add(1)
	return o.Ring.List(ctx, prefix, after, limit)
}

func (o *observed) Watch(ctx context.Context, spec client.WatchSpec) (table.Watch, error) {
	if o.blind.Load() {
		return nil, &client.Error{Code: client.CodeNoAnswer}
	}
	w, err := o.Ring.Watch(ctx, spec)
	return observedWatch{w, o}, err
}

type observedWatch struct {
	table.Watch
	o *observed
}

func (w observedWatch) Take(ctx context.Context, limit int) ([]client.Event, error) {
	events, err := w.Watch.Take(ctx, limit)
	if w.o.blind.Load() {
		w.o.refused.Add(1)
		return nil, &client.Error{Code: client.CodeNoAnswer}
	}
	return events, err
}

// runStreams adds a driver of streams to a node, whose calls are observed.
func runStreams(t *testing.T, n *Node) *observed {
	o := &observed{Ring: keysOf(n)}
	d := stream.New(n.mesh, n.replica, o, n.tables, counter{})
	d.Start()
	t.Cleanup(d.Close)
	return o
}

// Peers that do not run a stream write nothing into the log, however often they look.
func TestStreamCandidates(t *testing.T) { virtual(t, testStreamCandidates) }

func testStreamCandidates(t *testing.T) {
	ctx := t.Context()
	n := joinTest(t, nil, Config{engine: bystander{}})
	if _, err := n.MakeTable(ctx, "clicks"); err != nil {
		t.Fatal(err)
	}
	if _, err := n.StartStream(ctx, pageCounts); err != nil {
		t.Fatal(err)
	}
	runStreams(t, n)
	wait.Until(t, "a driver runs the stream", func() error { _, err := runnerOf(ctx, []*Node{n}); return err })
	idle := runStreams(t, n)
	wait.Until(t, "another one has looked ten times", func() error {
		key := client.StreamKey(pageCounts.Into, "run") + "/gone" // whose end lets it hope
		if _, err := n.Put(ctx, key, nil); err != nil {
			return err
		}
		if _, err := n.Delete(ctx, key); err != nil {
			return err
		}
		if lists := idle.lists.Load(); lists < 11 { // one is that of the streams
			return fmt.Errorf("%d lists", lists)
		}
		return nil
	})
	if locks := idle.locks.Load(); locks > 0 {
		t.Errorf("it has made %d calls about the lock", locks)
	}
}

// A stream is stopped, and another one gets its name, while the peer that ran the first cannot watch. It runs the second.
func TestStreamReplacedUnseen(t *testing.T) { virtual(t, testStreamReplacedUnseen) }

func testStreamReplacedUnseen(t *testing.T) {
	ctx := t.Context()
	n := joinTest(t, nil, Config{engine: bystander{}})
	look := func(table string) {
		t.Helper()
		event := fmt.Appendf(nil, `{"page":%q,"at":%q}`, table, time.Now().UTC().Format(time.RFC3339Nano))
		if _, err := n.Append(ctx, AppendSpec{Table: table, Events: [][]byte{event}}); err != nil {
			t.Fatal(err)
		}
	}
	look("clicks")
	look("visits")
	spec := pageCounts
	if _, err := n.StartStream(ctx, spec); err != nil {
		t.Fatal(err)
	}
	o := runStreams(t, n)
	counted := func(page string) {
		t.Helper()
		wait.Until(t, page+" are counted", func() error {
			counts, err := answers(ctx, n, spec.Into)
			for key := range counts {
				var start, got string
				if _, _ = fmt.Sscan(key, &start, &got); got == page {
					return nil
				}
			}
			return fmt.Errorf("%v, %w", counts, err)
		})
	}
	counted("clicks")
	o.blind.Store(true)
	if err := n.StopStream(ctx, spec.Into); err != nil {
		t.Fatal(err)
	}
	wait.NoError(t, n.DropTable(ctx, spec.Into)) // it has the windows of another table
	spec.Question = "select page, count(*) as n from visits group by page, window(200 ms)"
	if _, err := n.StartStream(ctx, spec); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "its watch has ended", func() error {
		if o.refused.Load() == 0 {
			return errors.New("it waits")
		}
		return nil
	})
	o.blind.Store(false)
	counted("visits")
}

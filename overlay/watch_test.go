package overlay

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/watch"
)

// watching begins a watch that ends with the test.
func watching(t *testing.T, n *Node, spec client.WatchSpec) *Watch {
	t.Helper()
	w, err := n.Watch(t.Context(), spec)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { w.Close() })
	return w
}

// gather reads events until all of want were seen, by key: the last event of
// each has the kind that want says. It counts events, those of other keys among
// them, and resyncs.
func gather(t *testing.T, w *Watch, want map[string]string) (events, others, resyncs int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), giveUp)
	defer cancel()
	open := len(want)
	last := make(map[string]string)
	for open > 0 {
		e, err := w.Next(ctx)
		if err != nil {
			for key, kind := range want {
				if last[key] != kind {
					t.Errorf("%s: %q, want %q", key, last[key], kind)
				}
			}
			t.Fatalf("%d keys did not show: %v", open, err)
		}
		events++
		if e.Kind == client.EventResync {
			resyncs++
			continue
		}
		kind, wanted := want[e.Key]
		if !wanted {
			others++
		} else if last[e.Key] == kind {
			open++
		}
		if last[e.Key] = e.Kind; e.Kind == kind {
			open--
		}
	}
	return events, others, resyncs
}

func putAll(t *testing.T, n *Node, from, to int, want map[string]string, opts ...PutOption) {
	t.Helper()
	for i := from; i < to; i++ {
		key := fmt.Sprintf("w/%03d", i)
		_, err := n.Put(t.Context(), key, nil, opts...)
		wait.NoError(t, err)
		want[key] = client.EventPut
	}
}

// What is acknowledged after a watch began shows, what was there before does
// not, nor do other keys.
func TestWatch(t *testing.T) { virtual(t, testWatch) }

func testWatch(t *testing.T) {
	nodes := trio(t, Config{})
	before, want := map[string]string{}, map[string]string{}
	putAll(t, nodes[0], 900, 950, before, WithW(All)) // or the one that is followed may get some late
	w := watching(t, nodes[0], client.WatchSpec{Prefix: "w/"})
	putAll(t, nodes[1], 0, 60, want)
	for i := range 20 {
		key := fmt.Sprintf("w/%03d", i)
		if _, err := nodes[2].Delete(t.Context(), key); err != nil {
			t.Fatal(err)
		}
		want[key] = client.EventDelete
	}
	if _, err := nodes[1].Put(t.Context(), "x/1", nil); err != nil {
		t.Fatal(err)
	}
	// A put and a delete of one key may reach a disk at once, then one of them
	// shows; where the followed voter was changed some show twice.
	if events, others, resyncs := gather(t, w, want); events < 60 || others != 0 || resyncs != 0 {
		t.Errorf("%d events, %d of other keys, %d resyncs for 80 changes of 60 keys", events, others, resyncs)
	}
	existing := watching(t, nodes[1], client.WatchSpec{Prefix: "w/9", Existing: true})
	if events, others, _ := gather(t, existing, before); events < 50 || others != 0 {
		t.Errorf("%d events, %d of other keys, for the 50 keys that were there", events, others)
	}
}

// A watch goes on at its cursor, here and elsewhere, with nothing left out and
// nothing told that was told before it.
func TestWatchResumes(t *testing.T) { virtual(t, testWatchResumes) }

func testWatchResumes(t *testing.T) {
	nodes := trio(t, Config{})
	want := map[string]string{}
	w := watching(t, nodes[0], client.WatchSpec{Prefix: "w/"})
	putAll(t, nodes[1], 0, 30, want)
	gather(t, w, want)
	quiet(w)
	cursor := w.Cursor()
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	missed := map[string]string{}
	putAll(t, nodes[1], 30, 60, missed)
	for i, n := range nodes[:2] {
		again := watching(t, n, client.WatchSpec{Prefix: "w/", Cursor: cursor})
		if events, others, resyncs := gather(t, again, missed); events < 30 || others != 0 || resyncs != 0 {
			t.Errorf("peer %d: %d events, %d of other keys, %d resyncs for 30 changes", i, events, others, resyncs)
		}
	}
	// The voter that was followed is gone. Its shards are told anew, but for those that are as the cursor has them: so many
	// puts change each shard, and everything shows.
	nodes[0].Kill()
	putAll(t, nodes[1], 60, 220, missed)
	for key := range want {
		missed[key] = client.EventPut
	}
	again := watching(t, nodes[1], client.WatchSpec{Prefix: "w/", Cursor: cursor})
	if _, _, resyncs := gather(t, again, missed); resyncs == 0 {
		t.Error("no resync although a voter is gone")
	}
	for _, bad := range []string{"x", cursor[:len(cursor)-2], cursor} {
		if _, err := nodes[1].Watch(t.Context(), client.WatchSpec{Prefix: "other/", Cursor: bad}); codeOf(err) != string(client.CodeUsage) {
			t.Errorf("cursor %.10q: %v", bad, err)
		}
	}
}

// quiet reads what moves of the cursor are there.
func quiet(w *Watch) {
	ctx, cancel := context.WithTimeout(context.Background(), 300*time.Millisecond)
	defer cancel()
	_, _ = w.Next(ctx) // nothing shows
}

// Shards move while they are watched: nothing is left out.
func TestWatchWhileTheRingMoves(t *testing.T) { virtual(t, testWatchWhileTheRingMoves) }

func testWatchWhileTheRingMoves(t *testing.T) {
	cfg := Config{ReplaceAfter: time.Second}
	nodes := trio(t, cfg)
	want := map[string]string{}
	w := watching(t, nodes[0], client.WatchSpec{Prefix: "w/"})
	putAll(t, nodes[0], 0, 50, want)
	fourth, fifth := joinTest(t, nodes[0], cfg), joinTest(t, nodes[0], cfg)
	putAll(t, fifth, 50, 100, want)
	if err := nodes[1].Leave(t.Context()); err != nil {
		t.Error(err)
	}
	putAll(t, fourth, 100, 150, want)
	nodes[2].Kill()
	putAll(t, fourth, 150, 200, want)
	gather(t, w, want)
}

// A watch that is not read ends by name, and holds no more than its buffer
// meanwhile; another one goes on where it ended.
func TestWatchThatIsNotRead(t *testing.T) { virtual(t, testWatchThatIsNotRead) }

func testWatchThatIsNotRead(t *testing.T) {
	n := joinTest(t, nil, Config{watchStall: 50 * time.Millisecond})
	w := watching(t, n, client.WatchSpec{Prefix: "w/"})
	want := map[string]string{}
	if err := n.mesh.Each(t.Context(), 3*watch.Buffer, func(ctx context.Context, i int) error {
		_, err := n.Put(ctx, fmt.Sprintf("w/%05d", i), nil)
		return err
	}); err != nil {
		t.Fatal(err)
	}
	for i := range 3 * watch.Buffer {
		want[fmt.Sprintf("w/%05d", i)] = client.EventPut
	}
	select {
	case <-w.events.Ended():
	case <-time.After(giveUp):
		t.Fatal("a watch that nobody reads goes on")
	}
	read := 0
	for {
		e, err := w.Next(t.Context())
		if err != nil {
			if !errors.Is(err, client.ErrLagging) {
				t.Errorf("it ended with %v", err)
			}
			break
		}
		delete(want, e.Key)
		read++
	}
	if read > watch.Buffer {
		t.Errorf("%d events were kept, the buffer has %d", read, watch.Buffer)
	}
	n.watch.Stall = time.Minute // whoever reads may be held up for as long as anybody
	gather(t, watching(t, n, client.WatchSpec{Prefix: "w/", Cursor: w.Cursor()}), want)
}

// A log that does not reach back says so.
func TestChangesThatAreForgotten(t *testing.T) { virtual(t, testChangesThatAreForgotten) }

func testChangesThatAreForgotten(t *testing.T) {
	n := joinTest(t, nil, Config{})
	want := map[string]string{}
	w := watching(t, n, client.WatchSpec{Prefix: "w/"})
	putAll(t, n, 0, 10, want)
	gather(t, w, want)
	quiet(w)
	cursor := w.Cursor()
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	n.replica.Changes.Doubt()
	again := watching(t, n, client.WatchSpec{Prefix: "w/", Cursor: cursor})
	if _, _, resyncs := gather(t, again, want); resyncs != n.mesh.Ring.Shards {
		t.Errorf("%d resyncs for %d shards", resyncs, n.mesh.Ring.Shards)
	}
}

// Where a delete may be forgotten that came behind a cursor, the log tells of it, or
// the watch ends: it does not go on without the delete.
func TestWatchLapses(t *testing.T) { virtual(t, testWatchLapses) }

func testWatchLapses(t *testing.T) {
	n := joinTest(t, nil, Config{ReclaimAfter: 300 * time.Millisecond})
	want := map[string]string{}
	w := watching(t, n, client.WatchSpec{Prefix: "w/"})
	putAll(t, n, 0, 10, want)
	gather(t, w, want)
	quiet(w)
	cursor := w.Cursor()
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	for i := range 10 {
		if _, err := n.Delete(t.Context(), fmt.Sprintf("w/%03d", i)); err != nil {
			t.Fatal(err)
		}
	}
	gone(t, "deletes are forgotten", 0, n)
	again := watching(t, n, client.WatchSpec{Prefix: "w/", Cursor: cursor})
	for range 10 {
		if e, err := again.Next(t.Context()); err != nil || e.Kind != client.EventDelete {
			t.Fatalf("from the log: %+v, %v", e, err)
		}
	}
	n.replica.Changes.Doubt()
	lapses(t, n, cursor)
}

// The cursor of a watch that has read nothing yet tells of all deletes since it began,
// or that some may be forgotten.
func TestWatchLapsesFromItsBeginning(t *testing.T) { virtual(t, testWatchLapsesFromItsBeginning) }

func testWatchLapsesFromItsBeginning(t *testing.T) {
	n := joinTest(t, nil, Config{ReclaimAfter: 300 * time.Millisecond})
	want := map[string]string{}
	putAll(t, n, 0, 10, want)
	begun := watching(t, n, client.WatchSpec{Prefix: "w/"}).Cursor()
	existing := watching(t, n, client.WatchSpec{Prefix: "w/", Existing: true}).Cursor()
	for key := range want {
		if _, err := n.Delete(t.Context(), key); err != nil {
			t.Fatal(err)
		}
		want[key] = client.EventDelete
	}
	gone(t, "deletes are forgotten", 0, n)
	if _, _, resyncs := gather(t, watching(t, n, client.WatchSpec{Prefix: "w/", Cursor: begun}), want); resyncs != 0 {
		t.Errorf("%d resyncs although the log reaches back", resyncs)
	}
	n.replica.Changes.Doubt()
	lapses(t, n, begun)
	lapses(t, n, existing)
}

// lapses wants a watch that goes on at a cursor to end, as it may miss deletes.
func lapses(t *testing.T, n *Node, cursor string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), giveUp)
	defer cancel()
	for w := watching(t, n, client.WatchSpec{Prefix: "w/", Cursor: cursor}); ; {
		_, err := w.Next(ctx)
		if errors.Is(err, ErrLapsed) {
			return
		}
		if err != nil {
			t.Fatalf("without the log: %v", err)
		}
	}
}

func TestWatchOverTheSocket(t *testing.T) { virtual(t, testWatchOverTheSocket) }

func testWatchOverTheSocket(t *testing.T) {
	n, cl := startAt(t, t.TempDir())
	ctx := t.Context()
	w, err := cl.Watch(ctx, client.WatchSpec{Prefix: "a/"})
	if err != nil {
		t.Fatal(err)
	}
	for i := range 3 {
		if _, err := n.Put(ctx, fmt.Sprintf("a/%d", i), nil); err != nil {
			t.Fatal(err)
		}
	}
	seen := map[string]bool{}
	for len(seen) < 3 {
		e, err := w.Next(ctx)
		if err != nil {
			t.Fatal(err)
		}
		seen[e.Key] = true
	}
	cursor := w.Cursor()
	if err := w.Close(ctx); err != nil {
		t.Error(err)
	}
	if _, err := w.Next(ctx); !errors.Is(err, client.ErrNotFound) {
		t.Errorf("Next after Close: %v", err)
	}
	if n.control.Socket.Handlers.Watches() != 0 {
		t.Error("the peer keeps a watch that was ended")
	}
	if _, err := n.Delete(ctx, "a/1"); err != nil {
		t.Fatal(err)
	}
	if w, err = cl.Watch(ctx, client.WatchSpec{Prefix: "a/", Cursor: cursor}); err != nil {
		t.Fatal(err)
	}
	for {
		e, err := w.Next(ctx)
		if err != nil {
			t.Fatal(err)
		}
		if e.Kind == client.EventDelete && e.Key == "a/1" {
			break
		}
	}
	_ = w.Close(ctx)
}

// A watch of more shards than there is room for items begins, and loses nothing that changes meanwhile.
func TestWatchOfManyShards(t *testing.T) { virtual(t, testWatchOfManyShards) }

func testWatchOfManyShards(t *testing.T) {
	n := joinTest(t, nil, Config{Shards: 2 * watch.Buffer})
	w, err := n.Watch(t.Context(), client.WatchSpec{})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := n.Put(t.Context(), "k", nil); err != nil {
		t.Fatal(err)
	}
	if e, err := w.Next(t.Context()); err != nil || e.Key != "k" {
		t.Errorf("%+v, %v", e, err)
	}
	if err := w.Close(); err != nil {
		t.Error(err)
	}
}

// A client that leaves before the answer comes misses nothing.
func TestWatchInShortCalls(t *testing.T) {
	tier.Real(t) // a socket in memory answers before any deadline
	const puts = 300
	n, cl := startAt(t, t.TempDir())
	w, err := cl.Watch(t.Context(), client.WatchSpec{Prefix: "a/"})
	if err != nil {
		t.Fatal(err)
	}
	seen := map[string]bool{}
	next := func(patience time.Duration) error {
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		e, err := w.Next(ctx)
		if err == nil {
			seen[e.Key] = true
		}
		return err
	}
	for i := range puts {
		if _, err := n.Put(t.Context(), fmt.Sprintf("a/%d", i), nil); err != nil {
			t.Fatal(err)
		}
		_ = next(time.Duration(i%20) * 50 * time.Microsecond) // too short for most answers
	}
	for len(seen) < puts {
		if err := next(10 * time.Second); err != nil {
			t.Fatalf("%d of %d changes: %v", len(seen), puts, err)
		}
	}
}

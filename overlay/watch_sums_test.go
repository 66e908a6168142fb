package overlay

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/watch"
)

// A watch whose peer has stopped goes on at another one with what has changed, not with all keys.
func TestWatchGoesOnElsewhere(t *testing.T) { virtual(t, testWatchGoesOnElsewhere) }

func testWatchGoesOnElsewhere(t *testing.T) {
	a := joinTest(t, nil, Config{})
	b := joinTest(t, a, Config{})
	c := joinTest(t, a, Config{})
	const keys = 200
	for i := range keys {
		if _, err := a.Put(t.Context(), fmt.Sprintf("k/%d", i), []byte("old")); err != nil {
			t.Fatal(err)
		}
	}
	w, err := a.Watch(t.Context(), client.WatchSpec{Prefix: "k/"})
	if err != nil {
		t.Fatal(err)
	}
	awaitChecksums(t, w, a, b, c)
	cursor := w.Cursor()
	if _, err := b.Put(t.Context(), "k/0", []byte("new")); err != nil { // nobody has read of it
		t.Fatal(err)
	}
	if err := a.Close(); err != nil {
		t.Fatal(err)
	}
	if w, err = b.Watch(t.Context(), client.WatchSpec{Prefix: "k/", Cursor: cursor}); err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	if _, err := c.Put(t.Context(), "k/1", []byte("new")); err != nil {
		t.Fatal(err)
	}
	missing, events := map[string]bool{"k/0": true, "k/1": true}, 0
	for len(missing) > 0 {
		e, err := w.Next(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if events++; e.Kind == client.EventPut {
			delete(missing, e.Key)
		}
	}
	if events > keys/2 {
		t.Errorf("%d events for 2 changes", events)
	}
}

// Shards that a watch begins to follow later get their checksums into the cursor, too, although no key changes.
func TestWatchSumsLaterShards(t *testing.T) { virtual(t, testWatchSumsLaterShards) }

func testWatchSumsLaterShards(t *testing.T) {
	a := joinTest(t, nil, Config{})
	w, err := a.Watch(t.Context(), client.WatchSpec{})
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	before := awaitChecksums(t, w, a)
	if _, err := a.ChangeNamespace(t.Context(), Namespace{Name: "own", Replicas: 1}, "n"); err != nil {
		t.Fatal(err)
	}
	readUntil(t, w, "the cursor has the checksums of the namespace's shards", func() bool {
		sums, all := w.events.(*watch.Watcher).Checksums()
		return all && len(sums) > before
	})
}

// awaitChecksums reads a watch until its cursor has the checksum of each shard, and all nodes hold just that. It returns the
// number of shards.
func awaitChecksums(t *testing.T, w *Watch, nodes ...*Node) (shards int) {
	t.Helper()
	readUntil(t, w, "the replicas are alike, and the cursor has their checksums", func() bool {
		sums, all := w.events.(*watch.Watcher).Checksums()
		for id, sum := range sums {
			for _, n := range nodes {
				all = all && sum == watch.ChecksumOf(n.replica.Disk.Fingerprint(id))
			}
		}
		shards = len(sums)
		return all
	})
	return shards
}

// readUntil reads a watch, which moves its cursor, until a condition holds.
func readUntil(t *testing.T, w *Watch, what string, holds func() bool) {
	t.Helper()
	for end := time.Now().Add(time.Minute); !holds(); {
		if time.Now().After(end) {
			t.Fatal("waited in vain until ", what)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		if _, err := w.Next(ctx); err != nil && !errors.Is(err, context.DeadlineExceeded) {
			t.Fatal(err)
		}
		cancel()
	}
}

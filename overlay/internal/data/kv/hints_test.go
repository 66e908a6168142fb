package kv

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/store"
)

// Hints that other peers send are checked and bounded, and found again after a restart.
func TestHintsKeep(t *testing.T) {
	kv := openStore(t)
	h, err := loadHints(kv) // beside that of n, which hands over what it has
	if err != nil {
		t.Fatal(err)
	}
	record := func(key string, at time.Time) (store.ShardID, []byte) {
		ns, name := store.SplitKey(key)
		rec := store.Record{Namespace: ns, Key: name, Position: store.Route(ns, name), Version: store.Version{Clock: store.ClockAt(at), Writer: 7}, Value: []byte(key)}
		return store.Shard(rec.Position, kv.mesh.Ring.Shards), rec.AppendTo(nil)
	}
	now := time.Now()
	keep := func(key string, at time.Time) error {
		shard, b := record(key, at)
		_, err := h.Keep(t.Context(), shard, b)
		return err
	}
	for range 2 { // the second is the first
		if err := keep("k", now); err != nil || h.Count() != 1 {
			t.Fatalf("%d kept, %v", h.Count(), err)
		}
	}
	if err := keep("k", now.Add(time.Second)); err != nil || h.Count() != 2 {
		t.Errorf("another version: %d kept, %v", h.Count(), err)
	}
	if err := keep("k", now.Add(10*365*24*time.Hour)); !errors.Is(err, store.ErrSkew) {
		t.Errorf("of a clock that is years ahead: %v", err)
	}
	if err := keep("_ns/k", now); err == nil {
		t.Error("of the system: no error")
	}
	shard, b := record("k", now)
	if _, err := h.Keep(t.Context(), (shard+1)%store.ShardID(kv.mesh.Ring.Shards), b); !errors.Is(err, replica.ErrNoShard) {
		t.Errorf("of another shard: %v", err)
	}
	if _, err := h.Keep(t.Context(), shard, b[:len(b)-1]); err == nil {
		t.Error("a damaged record: no error")
	}
	if again, err := loadHints(kv); err != nil || again.Count() != 2 || again.bytes != h.bytes {
		t.Errorf("after a restart: %d, %v", again.Count(), err)
	}

	h.bytes += maxHintBytes
	if err := keep("l", now); !errors.Is(err, errHintsFull) {
		t.Errorf("beyond the bytes that it may keep: %v", err)
	}
	h.bytes -= maxHintBytes
	for i := range maxHints - 2 {
		h.kept[fmt.Sprint(i)] = &keptHint{}
	}
	if err := keep("l", now); !errors.Is(err, errHintsFull) {
		t.Errorf("beyond the number that it may keep: %v", err)
	}
	for i := range maxHints - 2 {
		delete(h.kept, fmt.Sprint(i))
	}
	h.deliverAll(context.Background())
	if h.Count() != 0 || h.delivered.Load() != 2 {
		t.Errorf("%d kept, %d handed over", h.Count(), h.delivered.Load())
	}
	if rec, err := kv.Get(t.Context(), "k"); err != nil || string(rec.Value) != "k" {
		t.Errorf("handed over: %q, %v", rec.Value, err)
	}
}

// Hints that reach the disk after their senders have given up are counted, and delivered. Who sends such a hint again does not
// hear that it was kept before: nobody else counts this copy.
func TestLateHintsCount(t *testing.T) {
	const hints = 50
	kv := openStore(t)
	gone, cancel := context.WithCancel(t.Context())
	cancel()
	for i := range hints {
		rec := store.Record{Key: fmt.Sprint(i), Position: store.Route("", fmt.Sprint(i))}
		if err := kv.Stamp(t.Context(), &rec); err != nil {
			t.Fatal(err)
		}
		shard, b := store.Shard(rec.Position, kv.mesh.Ring.Shards), rec.AppendTo(nil)
		_, err := kv.Hints.Keep(gone, shard, b) // fails if it waits for the disk
		if i%2 == 0 {
			continue
		}
		for _, want := range []bool{err == nil, true} {
			if had, err := kv.Hints.Keep(t.Context(), shard, b); err != nil || had != want {
				t.Errorf("hint %d was kept before: %v, %v; want %v", i, had, err, want)
			}
		}
	}
	if kv.Hints.Count() != hints {
		t.Errorf("%d hints count", kv.Hints.Count())
	}
	for end := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) {
		if names, err := kv.replica.Disk.ListMeta(HintPrefix); err != nil || time.Now().After(end) {
			t.Fatalf("%d hints are on disk: %v", len(names), err)
		} else if len(names) == hints {
			break
		}
	}
	kv.Hints.deliverAll(t.Context())
	if kv.Hints.Count() != 0 || kv.Hints.bytes != 0 {
		t.Errorf("%d hints of %d bytes are left", kv.Hints.Count(), kv.Hints.bytes)
	}
}

// A peer can leave although hints are damaged, or were dropped by somebody who has not heard of it.
func TestLostHintsDoNotHoldUpLeaving(t *testing.T) {
	kv := openStore(t)
	for i := range 3 {
		rec := store.Record{Key: fmt.Sprint(i), Position: store.Route("", fmt.Sprint(i))}
		if err := kv.Stamp(t.Context(), &rec); err != nil {
			t.Fatal(err)
		}
		if _, err := kv.Hints.Keep(t.Context(), store.Shard(rec.Position, kv.mesh.Ring.Shards), rec.AppendTo(nil)); err != nil {
			t.Fatal(err)
		}
	}
	names := kv.Hints.Names()
	kv.replica.DiskOptions.Memory.Harm(names[0])
	if err := kv.replica.Disk.DropMeta(t.Context(), names[1]); err != nil {
		t.Fatal(err)
	}
	again, err := loadHints(kv)
	if err != nil {
		t.Fatal(err)
	}
	for what, h := range map[string]*hints{"after a restart": again, "before it": kv.Hints} {
		if left := h.Drain(t.Context(), true); left > 0 {
			t.Errorf("%s %d hints are left", what, left)
		}
	}
}

// failedDeliveries counts the lines of a log that tell of them.
type failedDeliveries struct{ atomic.Int64 }

func (f *failedDeliveries) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte("deliver hint")) {
		f.Add(1)
	}
	return len(line), nil
}

// A hint whose namespace has moved to other shards holds up no other hint of its shard, and those of the same namespace are not
// tried in vain.
func TestFencedHintHoldsUpNoOther(t *testing.T) {
	kv := openStore(t)
	kv.replica.Changes.System = kv.replica.Fences.Changed
	keep := func(key string) {
		ns, name := store.SplitKey(key)
		rec := store.Record{Namespace: ns, Key: name, Position: store.Route(ns, name), Value: []byte(key)}
		if err := kv.Stamp(t.Context(), &rec); err != nil {
			t.Fatal(err)
		}
		if _, err := kv.Hints.Keep(t.Context(), store.Shard(rec.Position, kv.mesh.Ring.Shards), rec.AppendTo(nil)); err != nil {
			t.Fatal(err)
		}
	}
	const plain = 100
	for i := range plain { // some of them come after the first one of their shard
		keep(fmt.Sprint(i))
	}
	for i := range plain {
		keep(fmt.Sprintf("ordered/%d", i))
	}
	if _, err := kv.ChangeNamespace(t.Context(), client.Namespace{Name: "ordered", Class: client.ClassOrdered}, "class"); err != nil {
		t.Fatal(err)
	}
	var failed failedDeliveries
	kv.mesh.Log = slog.New(slog.NewTextHandler(&failed, &slog.HandlerOptions{Level: slog.LevelDebug}))
	kv.Hints.deliverAll(t.Context())
	if delivered := kv.Hints.delivered.Load(); delivered != plain {
		t.Errorf("%d of %d hints are delivered", delivered, plain)
	}
	if shards := int64(kv.mesh.Ring.Shards); failed.Load() == 0 || failed.Load() > shards {
		t.Errorf("%d attempts have failed, want one for each of %d shards at most", failed.Load(), shards)
	}
}

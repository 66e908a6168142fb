package blob

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/chunk"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
)

// What the collector decided before a chunk was stored anew does not touch it,
// however late it comes.
func TestCollectingLateTouchesNothingNew(t *testing.T) {
	bl := openBlobs(t, ChunkTimes{})
	ctx := t.Context()
	data := noise(9, 1000)
	name := ChunkName("k", chunk.Hash(sha256.Sum256(data)))
	read := func() error {
		_, err := bl.GetChunk(ctx, "k", chunk.Hash(sha256.Sum256(data)), len(data))
		return err
	}
	first, err := bl.PutChunk(ctx, Chunk{Key: "k", Hash: sha256.Sum256(data), Data: data}, client.LevelQuorum)
	if err != nil {
		t.Fatal(err)
	}
	bl.ChunkTimes.Reuse = 0 // store it anew
	second, err := bl.PutChunk(ctx, Chunk{Key: "k", Hash: sha256.Sum256(data), Data: data}, client.LevelQuorum)
	if err != nil || second.Version <= first.Version || second.Reused {
		t.Fatalf("%+v after %+v, %v", second, first, err)
	}
	forget := func(version string) {
		t.Helper()
		v, err := store.ParseVersion(version)
		if err != nil {
			t.Fatal(err)
		}
		rec := store.Record{Namespace: replica.ChunkNamespace, Key: name, Position: store.Route(replica.ChunkNamespace, name), Version: v, Tombstone: true}
		if err := bl.replaceExactly(ctx, 0, rec); err != nil {
			t.Fatal(err)
		}
	}
	forget(first.Version)
	if err := read(); err != nil {
		t.Errorf("the new chunk went with the old one: %v", err)
	}
	forget(second.Version)
	if err := read(); !errors.Is(err, client.ErrDamaged) {
		t.Errorf("the chunk that was meant: %v", err)
	}
}

// Whoever reads a large value that is deleted has until a sweep later.
func TestChunksOfADeletedValueStay(t *testing.T) {
	bl := openBlobs(t, ChunkTimes{Reuse: time.Hour, Commit: time.Hour, Keep: time.Nanosecond, Sweep: time.Hour})
	const large = "large"
	value := noise(7, 6*chunk.Size)
	if _, err := bl.PutStream(t.Context(), large, bytes.NewReader(value)); err != nil {
		t.Fatal(err)
	}
	s, err := bl.GetStream(t.Context(), large)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if _, err := bl.kv.Delete(t.Context(), large); err != nil {
		t.Fatal(err)
	}
	sweep := func() {
		t.Helper()
		for id := range bl.replica.Shards.All() {
			if err := bl.CollectShard(t.Context(), id); err != nil {
				t.Fatal(err)
			}
		}
	}
	sweep()
	sweep()
	if have := chunks(t, bl); have != 6 {
		t.Fatalf("%d chunks of 6 right after the delete", have)
	}
	shard := store.Shard(store.Route(replica.LargeNamespace, large), bl.mesh.Ring.Shards)
	note, found, err := bl.replica.Disk.Get(shard, replica.LargeNamespace, large)
	if err != nil || !found {
		t.Fatalf("note: %v, %v", found, err)
	}
	if since, ok := goneSince(note.Value); !ok || time.Since(since) > time.Hour {
		t.Fatalf("the note says %q", note.Value)
	}
	note.Value = appendGone(nil, time.Now().Add(-time.Hour))
	if err := bl.replaceExactly(t.Context(), 0, note); err != nil {
		t.Fatal(err)
	}
	sweep()
	if have := chunks(t, bl); have != 0 {
		t.Errorf("%d chunks an hour after the delete", have)
	}
	sweep()
	if note, _, err = bl.replica.Disk.Get(shard, replica.LargeNamespace, large); err != nil || !note.Tombstone {
		t.Errorf("the note is still there: %+v, %v", note, err)
	}
}

// While chunks are in doubt, the collector drops none, and does not take the list for complete.
func TestCollectorWaitsForChunksInDoubt(t *testing.T) {
	bl, ctx := openBlobs(t, ChunkTimes{Reuse: time.Hour, Commit: time.Hour, Keep: time.Nanosecond, Sweep: time.Nanosecond}), t.Context()
	for seed := range byte(2) {
		if _, err := bl.PutStream(ctx, "k", bytes.NewReader(noise(seed, 3*chunk.Size))); err != nil {
			t.Fatal(err)
		}
	}
	d, id := bl.replica.Disk, store.Shard(store.Route(replica.LargeNamespace, "k"), bl.mesh.Ring.Shards)
	note, _, err := d.Get(id, replica.LargeNamespace, "k")
	wait.NoError(t, err)
	wait.NoError(t, d.Suspect(ctx, disk.Doubt{Shard: id, Space: disk.Records, From: replica.ChunkNamespace + "/", To: replica.ChunkNamespace + "0"}))
	short, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
	defer cancel()
	err = bl.collectValue(short, id, store.Entry{Key: replica.LargeNamespace + "/k", Version: note.Version})
	if now, _, _ := d.Get(id, replica.LargeNamespace, "k"); err == nil || now.Version != note.Version || chunks(t, bl) != 6 {
		t.Errorf("in doubt: %d chunks of 6, the note %q, %v", chunks(t, bl), now.Value, err)
	}
	wait.NoError(t, d.Resolve(ctx, d.Doubts()...))
	wait.For(t, "the old chunks go", func() bool { return bl.CollectShard(ctx, id) == nil && chunks(t, bl) == 3 })
}

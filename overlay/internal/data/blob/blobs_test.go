package blob

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"testing"

	"github.com/chorus-net/chorus/internal/chunk"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/kv"
	"github.com/chorus-net/chorus/overlay/internal/data/repair/repairtest"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
)

// openBlobs returns the part of a peer that is alone in its ring.
func openBlobs(t *testing.T, times ChunkTimes) *Blobs {
	t.Helper()
	local := repairtest.Open(t)
	keys := kv.New(local.Mesh, local.Replica, local.Repair)
	if err := keys.Open(); err != nil {
		t.Fatal(err)
	}
	return New(local.Mesh, local.Replica, keys, times)
}

// noise returns bytes that no two chunks share.
func noise(seed byte, n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(b) // never fails
	return b
}

// chunks counts the chunks that the peer keeps.
func chunks(t *testing.T, bl *Blobs) (live int) {
	t.Helper()
	for id := range bl.replica.Shards.All() {
		page, _, _, err := bl.replica.Server.Page(id, disk.Query{Prefix: replica.ChunkNamespace + "/"})
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range page {
			if !e.Deleted {
				live++
			}
		}
	}
	return live
}

// A large value is stored in chunks and read back. The same bytes under another key are other chunks, and a
// second upload of a value stores none.
func TestStream(t *testing.T) {
	bl, ctx := openBlobs(t, ChunkTimes{}), t.Context()
	value := noise(1, 3*chunk.Size+5)
	for i, key := range []string{"a", "b", "b"} {
		r, err := bl.PutStream(ctx, key, bytes.NewReader(value))
		if err != nil || r.Chunks != 4 || r.Reused != i/2*4 {
			t.Fatalf("put %d: %+v, %v", i, r, err)
		}
		s, err := bl.GetStream(ctx, key)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(s); err != nil || !bytes.Equal(got, value) {
			t.Errorf("get %s: %d bytes, %v", key, len(got), err)
		}
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	}
	if have := chunks(t, bl); have != 8 {
		t.Errorf("%d chunks", have)
	}
}

// A manifest that lies about its value is refused.
func TestManifestThatLies(t *testing.T) {
	bl := openBlobs(t, ChunkTimes{})
	m := chunk.Manifest{Size: 2 * chunk.Size, Chunk: chunk.Size, Hashes: []chunk.Hash{{1}, {2}}}
	lie := m.AppendTo(nil)
	lie[12]++ // one byte more than its chunks have
	if _, err := bl.kv.PutRecord(t.Context(), "lie", store.Record{Value: lie, Large: true}, nil); err != nil {
		t.Fatal(err)
	}
	if _, err := bl.GetStream(t.Context(), "lie"); !errors.Is(err, client.ErrDamaged) {
		t.Errorf("got %v", err)
	}
}

// A chunk for which a busy disk had no time is stored by the next attempt.
func TestPutChunkOnABusyDisk(t *testing.T) {
	bl := openBlobs(t, ChunkTimes{})
	floor, err := replica.LoadCeiling(bl.replica.Disk)
	if err != nil {
		t.Fatal(err)
	}
	saves := 0
	bl.replica.Clock = replica.NewClock(floor, func(ctx context.Context, ceiling uint64) error {
		if saves++; saves == 1 {
			return context.DeadlineExceeded
		}
		return replica.SaveCeiling(ctx, bl.replica.Disk, ceiling)
	})
	if _, err := bl.PutChunk(t.Context(), Chunk{Key: "k", Data: noise(1, chunk.Size)}, client.LevelQuorum); err != nil || saves != 2 {
		t.Errorf("after %d attempts: %v", saves, err)
	}
}

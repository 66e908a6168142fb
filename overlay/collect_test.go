package overlay

import (
	"fmt"
	"testing"
	"time"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/internal/chunk"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
)

// raiseAll has every horizon of a ring raised beyond what was written before, by a deleted
// key in each shard.
func raiseAll(t *testing.T, n *Node) {
	t.Helper()
	below := make(map[store.ShardID]uint64)
	for i := 0; len(below) < n.mesh.Ring.Shards; i++ {
		key := fmt.Sprintf("k/%d", i)
		if id := store.Shard(store.Route(store.SplitKey(key)), n.mesh.Ring.Shards); below[id] == 0 {
			r, err := n.Delete(t.Context(), key)
			if err != nil {
				t.Fatal(err)
			}
			v, err := store.ParseVersion(r.Version)
			if err != nil {
				t.Fatal(err)
			}
			below[id] = v.Clock
		}
	}
	wait.Until(t, "all horizons raised", func() error {
		for id, clock := range below {
			if n.replica.Shards.Config(id).Horizon < clock {
				return fmt.Errorf("not that of shard %d", id)
			}
		}
		return nil
	})
}

// liveOnDisk counts the live records under a prefix that a peer has on disk that has stopped.
func liveOnDisk(t *testing.T, n *Node, prefix string) (live int) {
	t.Helper()
	d, err := disk.Open(t.Context(), n.mesh.Home.Path(bootstrap.DataDir), disk.Options{Engine: disk.Engine(n.cfg.Engine), Shards: n.mesh.Ring.Shards})
	if err != nil {
		t.Fatal(err)
	}
	for id := range n.replica.Shards.All() {
		page, err := d.Scan(id, disk.Query{Prefix: prefix})
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range page.Entries {
			if !e.Deleted {
				live++
			}
		}
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	return live
}

// A voter that was away while chunks were forgotten, and their tombstones dropped by
// the others, brings them back; they go again.
func TestChunksThatComeBackAreCollected(t *testing.T) { virtual(t, testChunksThatComeBackAreCollected) }

func testChunksThatComeBackAreCollected(t *testing.T) {
	if testing.Short() {
		t.Skip("takes ten seconds or more under the race detector")
	}
	cfg := Config{chunkTimes: quickChunks, ReclaimAfter: 200 * time.Millisecond, RepairEvery: 300 * time.Millisecond, ReplaceAfter: time.Hour}
	first := joinTest(t, nil, cfg)
	second := joinTest(t, first, cfg)
	away := cfg
	away.Home, away.markEvery = t.TempDir(), time.Hour // marks count as records
	third := joinTest(t, first, away)
	nodes := []*Node{first, second, third}
	wait.Until(t, "three replicas", func() error { return alike(nodes, 3) })
	upload(t, first, "large", noise(7, 6*chunk.Size))
	raiseAll(t, first)
	// As if it were a voter of the chunks' shards only: with the note it would lead there itself.
	shard := store.Shard(store.Route(replica.LargeNamespace, "large"), third.mesh.Ring.Shards)
	note, found, err := third.replica.Disk.Get(shard, replica.LargeNamespace, "large")
	if err != nil || !found {
		t.Fatalf("note: %v, %v", found, err)
	}
	if _, err := third.replica.Disk.Remove(t.Context(), shard, replica.LargeNamespace, "large", note.Version); err != nil {
		t.Fatal(err)
	}
	third.Kill()
	if _, err := first.Delete(t.Context(), "large"); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "no trace of chunks", func() error {
		for _, n := range nodes[:2] {
			for id := range n.replica.Shards.All() {
				page, err := n.replica.Disk.Scan(id, disk.Query{Prefix: replica.ChunkNamespace + "/"})
				if err != nil || len(page.Entries) > 0 {
					return fmt.Errorf("%d in shard %d, %w", len(page.Entries), id, err)
				}
			}
		}
		return nil
	})
	time.Sleep(4 * cfg.chunkTimes.Sweep) // as long as it would take to be done with the key
	if err := third.Close(); err != nil {
		t.Fatal(err)
	}
	if live := liveOnDisk(t, third, replica.ChunkNamespace+"/"); live == 0 { // once it is back they may go at any time
		t.Fatal("the peer that was away has no chunks")
	}
	third = joinTest(t, first, away)
	gone(t, "chunks, notes and tombstones", 0, first, second, third)
}

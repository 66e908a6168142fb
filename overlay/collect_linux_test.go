package overlay

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/chunk"
	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/internal/data/blob"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/store"
)

// The collector reads no chunk, whether it asks a peer for all its shards or for one. The test counts the bytes that the whole process
// reads, so it does not run beside others.
func TestCollectorReadsNoChunk(t *testing.T) { bubble.Run(t, testCollectorReadsNoChunk) }

func testCollectorReadsNoChunk(t *testing.T) {
	times := blob.ChunkTimes{Reuse: time.Hour, Commit: time.Hour, Keep: 2 * time.Hour, Sweep: time.Second}
	nodes := ringWith(t, 3, func(int) Config {
		return Config{Home: t.TempDir(), Shards: 4, chunkTimes: times, ReplaceAfter: time.Hour}
	})
	wait.Until(t, "three replicas", func() error { return alike(nodes, 3) })
	const chunks = 16
	upload(t, nodes[0], "large", noise(7, chunks*chunk.Size))
	wait.Until(t, "all have the chunks", func() error { return alike(nodes, 3) })
	time.Sleep(2 * times.Sweep) // the collector leaves a newer value alone
	bytesRead := func() (n int) {
		b, err := os.ReadFile("/proc/self/io")
		if err != nil {
			t.Skip(err)
		}
		valueOf(fmt.Sscanf(string(b), "rchar: %d", &n))(t)
		return n
	}
	id := store.Shard(store.Route(replica.LargeNamespace, "large"), 4)
	sweep := func(what string) {
		before := bytesRead()
		for _, n := range nodes {
			wait.NoError(t, n.blob.CollectShard(t.Context(), id))
		}
		read := bytesRead() - before
		if t.Logf("%s: %d bytes", what, read); read < chunks*200 || read >= chunk.Size {
			t.Errorf("%s: a sweep has read %d bytes, want the heads of %d chunks", what, read, chunks)
		}
	}
	sweep("all peers")
	if nodes[2].blob.Leads(id) {
		nodes[0], nodes[2] = nodes[2], nodes[0]
	}
	nodes[2].Kill()
	nodes = nodes[:2]
	sweep("without a peer")
}

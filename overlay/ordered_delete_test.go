package overlay

import (
	"context"
	"flag"
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store/mvcc"
)

var deleteKeys = flag.Int("delete.keys", 0, "measure a delete of so many keys")

// This measures a long deletion at one peer with a disk, while a caller writes to another namespace of the same log.
func TestLongDeletionCost(t *testing.T) {
	tier.Real(t)
	if *deleteKeys == 0 {
		t.Skip("a measurement: set -delete.keys")
	}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Minute)
	defer cancel()
	n := joinTest(t, nil, Config{Home: t.TempDir(), Shards: 1})
	for _, name := range []string{"bank", "other"} {
		_, err := n.ChangeNamespace(ctx, Namespace{Name: name, Class: client.ClassOrdered}, "class")
		wait.NoError(t, err)
	}
	for from := 0; from < *deleteKeys; from += 2000 {
		ops := manyPuts(min(2000, *deleteKeys-from), 0)
		for i, o := range ops {
			o.Put.Key = fmt.Appendf(nil, "k/%098d", from+i)
		}
		_, err := doInBank(t, n, mvcc.Command{Txn: &mvcc.Txn{Then: ops}})
		wait.NoError(t, err)
	}
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	before, peak, longest := m.HeapAlloc, m.HeapAlloc, time.Duration(0)
	over, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		for {
			select {
			case <-over:
				return
			case <-time.After(10 * time.Millisecond):
			}
			began := time.Now()
			if _, err := n.Put(ctx, "other/k", nil); err != nil {
				t.Error(err)
			}
			longest = max(longest, time.Since(began))
			runtime.ReadMemStats(&m)
			peak = max(peak, m.HeapAlloc)
		}
	}()
	began := time.Now()
	r, err := doInBank(t, n, mvcc.Command{Txn: &mvcc.Txn{Then: []mvcc.Op{{Delete: &mvcc.Delete{Key: []byte("k/"), End: []byte("k0")}}}}})
	answered := time.Since(began)
	s, next := n.ordered.Status(ctx, "bank")
	close(over)
	if <-stopped; err != nil || next != nil || s.Keys != 0 || r.Responses[0].Deleted != int64(*deleteKeys) {
		t.Fatalf("%d keys are left, errors %v and %v", s.Keys, err, next)
	}
	t.Logf("answered after %v, next read after %v; the longest put beside it took %v; heap %d MiB before, %d MiB at most",
		answered, time.Since(began), longest, before>>20, peak>>20)
}

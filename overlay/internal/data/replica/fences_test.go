package replica

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/chorus-net/chorus/store"
)

// Fences stores the fences of a namespace in little memory. It answers like a plain map from each fence to its
// version, in whatever order fences come and go.
func TestFencesTwin(t *testing.T) {
	t.Parallel()
	const shards = 130
	for seed := range uint64(50) {
		random := rand.New(rand.NewPCG(seed, 0))
		f, twin := newFences(), make(map[fenceID]store.Version)
		newest := make(map[fenceID]uint64)
		pending := make(map[fenceID]func())
		for step := range 600 {
			of := fenceID{store.ShardID(random.IntN(shards)), fmt.Sprint(random.IntN(3))}
			switch clock := uint64(1 + random.IntN(4)); random.IntN(8) {
			case 0: // a delete, which is never older than what is on disk
				newest[of] = max(newest[of], clock) + 1
				f.note(of, store.Version{Clock: newest[of]}, false)
				delete(twin, of)
			case 1:
				if done := pending[of]; done != nil {
					done()
					delete(pending, of)
				} else {
					pending[of] = f.announce(of)
				}
			default:
				f.note(of, store.Version{Clock: clock}, true)
				if clock > twin[of].Clock {
					twin[of] = store.Version{Clock: clock}
				}
				newest[of] = max(newest[of], clock)
			}
			if f.IsFenced(of.shard, of.ns, "key") != (twin[of].Clock > 0 || pending[of] != nil) {
				t.Fatalf("seed %d, step %d: %v is fenced: %v", seed, step, of, f.IsFenced(of.shard, of.ns, "key"))
			}
		}
		counts, has := make(map[store.ShardID]int), make(map[string]bool)
		for of := range twin {
			counts[of.shard]++
			has[of.ns] = true
		}
		got := f.Count()
		maps.DeleteFunc(got, func(_ store.ShardID, n int) bool { return n == 0 })
		if !maps.Equal(got, counts) {
			t.Fatalf("seed %d: fences in each shard %v, want %v", seed, got, counts)
		}
		if total := int64(len(has) + len(pending)); f.count.Load() != total {
			t.Fatalf("seed %d: counts %d namespaces and requests, want %d", seed, f.count.Load(), total)
		}
		for ns := range has {
			if !f.Has(ns) {
				t.Fatalf("seed %d: no fence of %s is known", seed, ns)
			}
		}
		for of := range twin {
			f.mu.Lock()
			f.remove(of)
			f.mu.Unlock()
		}
		if len(f.list) != 0 {
			t.Fatalf("seed %d: %d namespaces are left", seed, len(f.list))
		}
	}
}

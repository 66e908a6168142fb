package overlay

import (
	"sync"
	"testing"

	"github.com/chorus-net/chorus/overlay/client"
)

// BenchmarkLock takes a lock and gives it back, in a ring of three peers: alone, and with 16 who always want it.
func BenchmarkLock(b *testing.B) {
	nodes := ringWith(b, 3, func(int) Config { return Config{Home: b.TempDir()} })
	if _, err := nodes[0].WaitWell(b.Context(), nil); err != nil {
		b.Fatal(err)
	}
	if _, err := nodes[0].ChangeNamespace(b.Context(), Namespace{Name: "bank", Class: client.ClassOrdered}, "class"); err != nil {
		b.Fatal(err)
	}
	take := func(b *testing.B, n *Node) {
		l, err := n.Lock(b.Context(), "bank/door")
		if err == nil {
			err = l.Unlock(b.Context())
		}
		if err != nil {
			b.Error(err)
		}
	}
	b.Run("alone", func(b *testing.B) {
		for b.Loop() {
			take(b, nodes[1])
		}
	})
	b.Run("waiters=16", func(b *testing.B) {
		var wg sync.WaitGroup
		turns := make(chan struct{})
		for i := range 16 {
			wg.Go(func() {
				for range turns {
					take(b, nodes[i%len(nodes)])
				}
			})
		}
		for b.Loop() {
			turns <- struct{}{}
		}
		close(turns)
		wg.Wait()
	})
}

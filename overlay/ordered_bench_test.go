package overlay

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chorus-net/chorus/overlay/client"
)

// BenchmarkOrdered puts and gets keys of 100 bytes in a ring of three peers, by one caller and by 64, in an ordered
// namespace and in one of class eventual beside it.
func BenchmarkOrdered(b *testing.B) {
	nodes := ringWith(b, 3, func(int) Config { return Config{Home: b.TempDir()} })
	first := nodes[0]
	ctx := b.Context()
	if _, err := first.ChangeNamespace(ctx, Namespace{Name: client.ClassOrdered, Class: client.ClassOrdered}, "class"); err != nil {
		b.Fatal(err)
	}
	if _, err := first.WaitWell(ctx, nil); err != nil {
		b.Fatal(err)
	}
	value := make([]byte, 100)
	for _, op := range []string{"put", "get"} {
		for _, callers := range []int{1, 64} {
			for _, class := range []string{client.ClassOrdered, client.ClassEventual} {
				b.Run(fmt.Sprintf("%s/callers=%d/%s", op, callers, class), func(b *testing.B) {
					var next atomic.Int64
					var mu sync.Mutex
					var times []time.Duration
					var wg sync.WaitGroup
					for c := range callers {
						n := nodes[c%len(nodes)]
						wg.Go(func() {
							var own []time.Duration
							for i := next.Add(1); i <= int64(b.N); i = next.Add(1) {
								key, began := fmt.Sprint(class, "/", i%1000), time.Now()
								var err error
								if op == "put" {
									_, err = n.Put(ctx, key, value)
								} else {
									_, err = n.Get(ctx, key)
								}
								if err != nil && !errors.Is(err, ErrNotFound) {
									b.Error(err)
									return
								}
								own = append(own, time.Since(began))
							}
							mu.Lock()
							defer mu.Unlock()
							times = append(times, own...)
						})
					}
					wg.Wait()
					slices.Sort(times)
					b.ReportMetric(float64(times[len(times)/2].Microseconds()), "p50-µs")
					b.ReportMetric(float64(times[len(times)*99/100].Microseconds()), "p99-µs")
				})
			}
		}
	}
}

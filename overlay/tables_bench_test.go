package overlay

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// BenchmarkAppend appends events of 100 bytes to one table through all of three peers with disks: by callers that have
// one event at a time, and by one at each peer that has many.
func BenchmarkAppend(b *testing.B) {
	nodes := ringWith(b, 3, func(int) Config { return Config{Home: b.TempDir()} })
	first := nodes[0]
	ctx := b.Context()
	if _, err := first.MakeTable(ctx, "clicks"); err != nil {
		b.Fatal(err)
	}
	if _, err := first.WaitWell(ctx, nil); err != nil {
		b.Fatal(err)
	}
	b.Run("until-read", func(b *testing.B) { // by a reader that follows at another peer
		info, err := first.MakeTable(ctx, "read")
		if err != nil {
			b.Fatal(err)
		}
		sent := make(chan time.Time, 1)
		go func() {
			for i := range b.N {
				sent <- time.Now()
				if _, err := nodes[1].Append(ctx, AppendSpec{Table: "read", Events: events("a", i, 1)}); err != nil {
					b.Error(err)
				}
			}
		}()
		var times []time.Duration
		for _, err := range nodes[2].ReadTable(ctx, ReadTableSpec{Table: "read", From: info.Next, Follow: true}) {
			if err != nil {
				b.Fatal(err)
			}
			if times = append(times, time.Since(<-sent)); len(times) == b.N {
				break
			}
		}
		slices.Sort(times)
		b.ReportMetric(float64(times[len(times)/2].Microseconds())/1000, "p50-ms")
		b.ReportMetric(float64(times[len(times)*99/100].Microseconds())/1000, "p99-ms")
	})
	for _, c := range []struct{ callers, events int }{{1, 1}, {192, 1}, {3, 100}, {3, 1000}} {
		b.Run(fmt.Sprintf("callers=%d/events=%d", c.callers, c.events), func(b *testing.B) {
			var next atomic.Int64
			var wg sync.WaitGroup
			began, before := time.Now(), transactions(nodes)
			for i := range c.callers {
				wg.Go(func() {
					list := make([][]byte, c.events)
					for n := next.Add(1); n <= int64(b.N); n = next.Add(1) {
						for j := range list {
							list[j] = fmt.Appendf(nil, `{"at":%d,"caller":%d,"page":"/%d","agent":"%x"}`, time.Now().UnixNano(), i, j%17, n*7919+int64(j))
							list[j] = append(list[j][:len(list[j])-2], strings.Repeat("x", max(0, 100-len(list[j])))+`"}`...)
						}
						if _, err := nodes[i%len(nodes)].Append(ctx, AppendSpec{Table: "clicks", Events: list}); err != nil {
							b.Error(err)
							return
						}
					}
				})
			}
			wg.Wait()
			b.ReportMetric(float64(b.N*c.events)/time.Since(began).Seconds(), "events/s")
			b.ReportMetric(float64(b.N)/float64(transactions(nodes)-before), "appends/txn")
		})
	}
}

// transactions returns by how many transactions some peers have appended.
func transactions(nodes []*Node) (sum int64) {
	for _, n := range nodes {
		sum += n.tables.Stats().Transactions
	}
	return sum
}

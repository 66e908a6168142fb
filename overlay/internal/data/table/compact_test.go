package table

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/overlay/client"
)

// Programs append and compact a table, and die at any call. What was acknowledged is read, in order and once, the log keeps few
// batches, the size is right, and nothing lies outside that the log does not know.
func TestTableCompacted(t *testing.T) {
	t.Parallel()
	for seed := range tier.Size[uint64](1, 6) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { compactTable(t, rand.New(rand.NewPCG(seed, 7))) })
		})
	}
}

func compactTable(t *testing.T, r *rand.Rand) {
	ctx := context.Background()
	m := &memory{keys: make(map[string]client.Record)}
	survivor := peer(t, &mortal{m, -1})
	var numbers [3]uint64 // of the events of each sender
	append1 := func(c *Tables, by int, r *rand.Rand) error {
		size := 10 << r.IntN(8)
		if r.IntN(40) == 0 {
			size = 200 << 10 // fills a batch alone
		}
		text := make([]byte, size)
		for i := range text {
			text[i] = byte('a' + r.IntN(26))
		}
		event := fmt.Appendf(nil, `{"by":%d,"n":%d,"x":"%s"}`, by, numbers[by], text)
		s := client.AppendSpec{Table: "clicks", Sender: fmt.Sprint(by), Number: numbers[by] + 1, Events: [][]byte{event}}
		_, err := c.Append(ctx, s)
		if errors.Is(err, client.ErrClosed) {
			_, again := survivor.Append(ctx, s)
			err = errors.Join(err, again)
		}
		numbers[by]++
		return err
	}
	bounded := r.IntN(2) == 0
	for round := range 15 {
		if bounded && round == 5 { // from then on events go while others are merged and moved
			if _, err := survivor.Keep(ctx, "clicks", client.TableKeep{Size: 300 << 10}); err != nil {
				t.Fatal(err)
			}
		}
		for by := range numbers { // programs that run at the same time
			c, r := peer(t, &mortal{m, 5 + r.IntN(250)}), rand.New(rand.NewPCG(r.Uint64(), 1))
			go func() {
				for n := r.IntN(40); n > 0; n-- {
					if err := append1(c, by, r); err != nil {
						if !errors.Is(err, client.ErrClosed) {
							t.Error(err)
						}
						return
					}
					time.Sleep(time.Duration(r.IntN(1500)) * time.Millisecond)
				}
			}()
		}
		for range 3 { // others compact the table meanwhile, more often than appenders do
			c, r := peer(t, &mortal{m, r.IntN(800)}), rand.New(rand.NewPCG(r.Uint64(), 2))
			go func() {
				for range 30 {
					if err := c.trimTable(ctx, "clicks"); err == nil {
						_ = c.mergeTable(ctx, "clicks")
					}
					time.Sleep(time.Duration(r.IntN(1500)) * time.Millisecond)
				}
			}()
		}
		time.Sleep(time.Minute)
		synctest.Wait()
	}
	total := int64(numbers[0] + numbers[1] + numbers[2])
	compact := func() {
		t.Helper()
		time.Sleep(youngBatch + time.Second)
		if err := errors.Join(survivor.trimTable(ctx, "clicks"), survivor.mergeTable(ctx, "clicks")); err != nil {
			t.Fatal(err)
		}
	}
	compact()
	checkTable := func(first int64) {
		t.Helper()
		info, err := survivor.Info(ctx, "clicks")
		inside, outside, size, stray := m.tableSize("clicks")
		if err != nil || info.First != first || info.Next != total+1 || info.Bytes != size || len(stray) > 0 || inside > 2*minMerge {
			t.Fatalf("%+v, %v of %d events; %d batches inside, %d outside, of %d bytes, stray %v", info, err, total, inside, outside, size, stray)
		}
		next, seen := first, [3]int{-1, -1, -1}
		for e, err := range survivor.Read(ctx, client.ReadTableSpec{Table: "clicks", From: first}) {
			var by, n int
			if _, bad := fmt.Sscanf(string(e.Data), `{"by":%d,"n":%d,`, &by, &n); err != nil || bad != nil || e.Position != next {
				t.Fatalf("event %d is %.40s at %d, %v", next, e.Data, e.Position, err)
			}
			if n != seen[by]+1 && (first == 1 || seen[by] >= 0) {
				t.Fatalf("event %d of %d follows %d", n, by, seen[by])
			}
			seen[by] = n
			next++
		}
		if next != info.Next {
			t.Fatalf("read up to %d of %+v", next, info)
		}
	}
	info, err := survivor.Info(ctx, "clicks")
	if err != nil || bounded != (info.First > 1) {
		t.Fatalf("%+v, %v", info, err)
	}
	checkTable(info.First)
	inside, outside, size, _ := m.tableSize("clicks")
	t.Logf("%d events, %d batches inside, %d outside, %d bytes, %d changes", total, inside, outside, size, m.revision)
	for range 10 { // programs that delete, and die
		_, _ = peer(t, &mortal{m, 2 + r.IntN(30)}).Keep(ctx, "clicks", client.TableKeep{Size: info.Bytes / 3})
	}
	less, err := survivor.Keep(ctx, "clicks", client.TableKeep{Size: info.Bytes / 3})
	if err != nil || less.Bytes > info.Bytes/3 || less.First == 1 {
		t.Fatalf("%+v, %v", less, err)
	}
	compact()
	checkTable(less.First)
	if _, err := survivor.Keep(ctx, "clicks", client.TableKeep{Age: time.Second}); err != nil {
		t.Fatal(err)
	}
	checkTable(total + 1)
}

package mvcc

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/chorus-net/chorus/internal/dev/seeded"
	"github.com/chorus-net/chorus/internal/dev/tier"
)

// entry returns the key of an entry of a queue. A lock's waiters have no order, unlike the children of a node.
func entry(i int, scattered bool) string {
	if scattered {
		return fmt.Sprintf("q/%016x", scatter(uint64(i)))
	}
	return fmt.Sprintf("q/%010d", i)
}

var queue = Range{Key: []byte("q/"), End: []byte("q0")}

// fill puts n entries between two other keys. If alive is not negative, it deletes all but the last alive ones as it goes.
func (b *bench) fill(n, alive int, scattered bool) {
	b.txn(put("a", ""), put("z", ""))
	const step = 50
	for i := 0; i < n; i += step {
		var puts, deletes []Op
		for k := i; k < i+step; k++ {
			puts = append(puts, put(entry(k, scattered), "v"))
			if alive >= 0 && k >= alive {
				deletes = append(deletes, del(entry(k-alive, scattered), ""))
			}
		}
		b.txn(puts...)
		b.txn(deletes...)
		if i%(20*step) == 0 {
			b.save()
		}
	}
	b.save()
}

// restart opens the machine again, and lets it survey its keys. No step of that may read many.
func (b *bench) restart() {
	b.Helper()
	b.save()
	b.open()
	for more := true; more; {
		var err error
		if read := b.reads(func() { more, err = b.m.Collect(256) }); err != nil || read > 2*maxStep {
			b.Fatalf("a step reads %d keys: %v", read, err)
		}
	}
	b.save()
}

// reads returns how many items fn reads from storage.
func (b *bench) reads(fn func()) int {
	before := b.disk.items + b.disk.gets
	fn()
	return b.disk.items + b.disk.gets - before
}

// cheap fails unless a range has so many keys, begins with first, and reads only a few intervals. It must be so in a transaction too.
func (b *bench) cheap(what string, r Range, count int, first string) {
	b.Helper()
	for _, read := range []func() RangeResult{
		func() RangeResult { return b.get(r) },
		func() RangeResult { return *b.txn(Op{Range: &r}).Responses[0].Range },
	} {
		var res RangeResult
		items := b.reads(func() { res = read() })
		got := ""
		if len(res.KVs) > 0 {
			got = string(res.KVs[0].Key)
		}
		if res.Count != int64(count) || got != first || items > 8*maxCount {
			b.Errorf("%s: %d keys from %q on, want %d from %q on; it has read %d items", what, res.Count, got, count, first, items)
		}
	}
}

// manyKeys is far more than a cheap range may read.
const manyKeys = 10_000

func TestLastKeyIsCheap(t *testing.T) {
	b := newRealBench(t)
	b.fill(manyKeys, -1, false)
	last := queue
	last.Descend, last.Limit = true, 1
	b.cheap("the last key", last, manyKeys, entry(manyKeys-1, false))

	past := last
	past.Revision = b.txn(del(entry(manyKeys-1, false), ""), put("q/x", ""), put("q/y", "")).Revision - 1
	b.restart()
	b.cheap("after a restart", last, manyKeys+1, "q/y")
	b.cheap("in the past", past, manyKeys, entry(manyKeys-1, false))

	b.txn(del(entry(100, false), "q0"))
	b.save()
	b.cheap("after a large delete", last, 100, entry(99, false))
	b.cheap("another range, before that delete", Range{Key: []byte("a"), End: []byte("b"), CountOnly: true, Revision: past.Revision}, 1, "")
	if n := len(b.m.spaces["ns"].counts); n > 6 {
		t.Errorf("%d counts are left for 102 keys", n)
	}
}

func TestDeletedKeysAreNotRead(t *testing.T) {
	for _, scattered := range []bool{false, true} {
		for _, alive := range []int{0, 5, 200} {
			t.Run(fmt.Sprintf("scattered=%t/alive=%d", scattered, alive), func(t *testing.T) {
				b := newRealBench(t)
				b.fill(manyKeys, alive, scattered)
				var keys []string
				for i := manyKeys - alive; i < manyKeys; i++ {
					keys = append(keys, entry(i, scattered))
				}
				slices.Sort(keys)
				first, last := "", ""
				if alive > 0 {
					first, last = keys[0], keys[alive-1]
				}
				all := func(when string, revision int64) {
					r := queue
					r.Revision = revision
					b.cheap(when, r, alive, first)
					r.CountOnly = true
					b.cheap(when+", the count", r, alive, "")
					r.CountOnly, r.Descend, r.Limit = false, true, 1
					b.cheap(when+", the last key", r, alive, last)
					r.Descend, r.Sort = false, SortVersion
					b.cheap(when+", sorted", r, alive, first)
				}
				all("now", 0)
				b.restart()
				all("after a restart", 0)
				past := b.txn(put("q/new", ""), del(entry(manyKeys-1, scattered), "")).Revision - 1
				b.save()
				all("in the past", past)
			})
		}
	}
}

// The keys in memory have a bound. The counts that save the most for each key stay sparse.
func TestSparseCountsAreBounded(t *testing.T) {
	b := newRealBench(t)
	b.m.maxSparse = 32 << 10
	b.fill(manyKeys, 5, false)
	for i := range 1000 {
		var ops []Op
		for k := range 9 {
			ops = append(ops, put(fmt.Sprintf("r/%04d/%d", i, k), ""))
		}
		b.txn(ops...)
		b.txn(del(fmt.Sprintf("r/%04d/1", i), fmt.Sprintf("r/%04d0", i)))
	}
	b.save()
	size := 0
	for _, c := range b.m.spaces["ns"].counts {
		for i := range c.live {
			size += c.live[i].memory()
		}
	}
	if size == 0 || size > 2*b.m.maxSparse {
		t.Errorf("sparse counts have %d bytes, and the bound is %d", size, b.m.maxSparse)
	}
	b.cheap("the queue", queue, 5, entry(manyKeys-5, false))
}

// A damaged key fails the reads that come to it, and neither the survey after a restart nor other reads.
func TestSurveyPassesDamage(t *testing.T) {
	b := newRealBench(t)
	b.fill(500, -1, false)
	b.disk.table.put(currentKey(b.m.spaces["ns"], []byte(entry(1, false))), []byte{})
	b.restart()
	if _, err := b.m.Range("ns", queue); !errors.Is(err, ErrCorrupt) {
		t.Errorf("a range with the damaged key: %v", err)
	}
	b.cheap("other keys", Range{Key: []byte(entry(400, false)), End: queue.End}, 100, entry(400, false))
}

// TestTwin has too few keys for counts to split and merge often. Here they do, and reads still answer as the twin does.
func TestTwinWithManyKeys(t *testing.T) {
	left := tier.Size(15, math.MaxInt) // of rapid's cases
	rapid.Check(seeded.Rapid(t), func(rt *rapid.T) {
		if left--; left < 0 {
			return
		}
		b, w := newBench(t), newTwin()
		g := commands{rt, w}
		key := func() []byte { return fmt.Appendf(nil, "%02d", g.number("key", 0, 60)) }
		reading := func() *Range {
			r := g.reading()
			r.Key, r.End, r.Descend = key(), key(), g.chance("descend", 50)
			if r.Revision = 0; g.chance("past", 50) {
				r.Revision = max(w.space("ns").revision()-g.number("back", 0, 8), 1)
			}
			if g.chance("open", 40) {
				r.End = []byte{0}
			}
			return &r
		}
		g.configure(b)
		for range 60 {
			g.vary(b, key())
			b.m.maxCount = 8
			var ops []Op
			first := g.number("first", 0, 60)
			for i := range g.number("keys", 1, 12) {
				ops = append(ops, put(fmt.Sprintf("%02d", first+i), string(g.value())))
			}
			if g.chance("delete", 50) {
				ops = []Op{del(fmt.Sprintf("%02d", first), fmt.Sprintf("%02d", first+int64(2*len(ops))))}
			}
			c := Command{Namespace: "ns", Txn: &Txn{Then: append(ops, Op{Range: reading()})}}
			if g.chance("compact", 5) {
				c = Command{Namespace: "ns", Compact: max(w.space("ns").revision()-3, 1)}
			}
			got := b.do(c)
			if err := firstError(differ(got, w.apply(c, got.Index, 1)), b.m.check()); err != nil {
				rt.Fatalf("%+v: %v", c, err)
			}
			switch g.number("then", 0, 9) {
			case 7:
				b.save()
			case 8:
				b.save()
				b.open()
			case 9:
				if _, err := b.m.Collect(3); err != nil {
					rt.Fatal(err)
				}
			}
			s, r := w.space("ns"), reading()
			want, refusal := s.read(r, s.now())
			page, err := b.m.Range("ns", *r)
			if code(err) != code(refusal) || err == nil && differ(page, want) != nil {
				rt.Fatalf("%+v: %v, want %v: %v", r, err, refusal, differ(page, want))
			}
		}
	})
}

// The last key of a range, and the entries of a queue that is empty again, cost the same at any size.
func BenchmarkRangeBySize(b *testing.B) {
	last := queue
	last.Descend, last.Limit = true, 1
	for _, c := range []struct {
		name  string
		alive int
		r     Range
	}{{"last key", -1, last}, {"emptied queue", 0, queue}} {
		for _, n := range []int{10_000, 1_000_000} {
			b.Run(fmt.Sprintf("%s/n=%d", c.name, n), func(b *testing.B) {
				x := newRealBench(b)
				x.fill(n, c.alive, false)
				x.restart()
				items := x.reads(func() {
					for b.Loop() {
						x.get(c.r)
					}
				})
				b.ReportMetric(float64(items)/float64(b.N), "items/op")
			})
		}
	}
}

package mvcc

import (
	"encoding/binary"
	"fmt"
	"testing"
)

func BenchmarkPut(b *testing.B) {
	for _, c := range []struct {
		name string
		keys int
		id   bool
		save int // after so many
	}{
		{"same key", 1, false, 1000},
		{"10,000 keys", 10_000, false, 1000},
		{"remembered", 10_000, true, 1000},
		{"saved each time", 10_000, true, 1},
	} {
		b.Run(c.name, func(b *testing.B) {
			x := newRealBench(b)
			key, value := make([]byte, 16), make([]byte, 100)
			var entry []byte
			i := 0
			b.ReportAllocs()
			for b.Loop() {
				i++
				binary.BigEndian.PutUint64(key, uint64(i*7919%c.keys))
				cmd := Command{Namespace: "ns", Txn: &Txn{Then: []Op{{Put: &Put{Key: key, Value: value}}}}}
				if c.id {
					cmd.ID = RequestID{Client: 1, Seq: uint64(i), Done: uint64(max(i-64, 0))}
				}
				entry = cmd.AppendTo(entry[:0])
				if _, err := x.m.Apply(uint64(i), 1, entry); err != nil {
					b.Fatal(err)
				}
				if i%c.save == 0 {
					x.save()
				}
			}
		})
	}
}

func BenchmarkRange(b *testing.B) {
	x := newRealBench(b)
	for i := range 100_000 {
		x.txn(put(fmt.Sprintf("%06d", i), "value"))
	}
	x.save()
	past := x.txn(put("new", "")).Revision - 1
	for _, c := range []struct {
		name string
		r    Range
	}{
		{"one key", Range{Key: []byte("050000")}},
		{"first of 100,000 keys", Range{Key: []byte("0"), End: []byte("1"), Limit: 1}},
		{"page of 1000", Range{Key: []byte("0"), End: []byte("1"), Limit: 1000}},
		{"page of 1000 in the past", Range{Key: []byte("0"), End: []byte("1"), Limit: 1000, Revision: past}},
		{"count of 100,000", Range{Key: []byte("000001"), End: []byte("099999"), CountOnly: true}},
	} {
		b.Run(c.name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if res, err := x.m.Range("ns", c.r); err != nil || res.Count == 0 {
					b.Fatal(res, err)
				}
			}
		})
	}
}

// One lock that sixteen want, again and again. It costs the same however often it was held.
func BenchmarkLock(b *testing.B) {
	for _, held := range []int{100, 5000} {
		b.Run(fmt.Sprintf("held=%d", held), func(b *testing.B) {
			x := newRealBench(b)
			queue := Range{Key: []byte("lock/"), End: []byte("lock0"), Sort: SortCreate, Limit: 1}
			turn := int64(0)
			next := func() {
				turn++
				key := fmt.Appendf(nil, "lock/%x", scatter(uint64(turn))>>1)
				x.do(Command{Namespace: "ns", Txn: &Txn{
					Leases: []Lease{{ID: int64(scatter(uint64(turn)) >> 1), TTL: 15}},
					Then:   []Op{{Put: &Put{Key: key, Lease: int64(scatter(uint64(turn)) >> 1)}}, {Range: &queue}},
				}})
				if turn > 16 {
					x.do(Command{Namespace: "ns", Revoke: int64(scatter(uint64(turn-16)) >> 1)})
				}
				if turn%100 == 0 {
					x.save()
				}
			}
			for range held {
				next()
			}
			for b.Loop() {
				next()
			}
		})
	}
}

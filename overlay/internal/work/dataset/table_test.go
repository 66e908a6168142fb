package dataset

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"testing"
)

// BenchmarkTable adds up the values of 2^17 keys, as a task of PageRank does.
func BenchmarkTable(b *testing.B) {
	rows := func(emit func(Raw, float64)) {
		r, key := rand.New(rand.NewPCG(1, 2)), make([]byte, 8)
		for range 1 << 18 {
			binary.BigEndian.PutUint64(key, r.Uint64N(1<<17))
			emit(key, 1)
		}
	}
	for _, batches := range []bool{false, true} {
		b.Run(fmt.Sprint("batches=", batches), func(b *testing.B) {
			tab := new(table[float64])
			add := func(key Raw, v float64) { sum, _ := tab.find(key); *sum += v }
			for b.Loop() {
				if batches {
					tab.warmed(rows, add)
				} else {
					rows(add)
				}
				tab.drain(func(Raw, float64) {})
			}
		})
	}
}

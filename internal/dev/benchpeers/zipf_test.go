package main

import (
	"math"
	"testing"
)

func TestZipf(t *testing.T) {
	if math.Abs(zipfSum-26.46903) > 1e-4 {
		t.Errorf("the weights add up to %v, and in YCSB to 26.46903", zipfSum)
	}
	const draws = 100_000
	for _, ranks := range []uint64{1, 2, 100, 1e6} {
		below := 0.0
		for i := range draws {
			if zipfRank(float64(i)/draws) < ranks {
				below++
			}
		}
		if got, want := below/draws, zeta(float64(ranks))/zipfSum; math.Abs(got-want) > want/10 {
			t.Errorf("the first %d ranks get %.3f of the draws, want %.3f", ranks, got, want)
		}
	}
}

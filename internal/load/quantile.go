package load

import (
	"cmp"
	"math"
	"slices"
)

// Quantile returns the least value that a share q of all do not exceed: the median with 0.5. There must
// be a value.
func Quantile[T cmp.Ordered](all []T, q float64) T {
	rank := max(int(math.Ceil(q*float64(len(all)))), 1)
	return slices.Sorted(slices.Values(all))[rank-1]
}

package times

import (
	"math/bits"
	"sync/atomic"
	"time"
)

// scale divides the times up to 2^41 ns, 36 minutes, into buckets. Longer ones count as that.
type scale struct {
	stepBits uint // there are 2^stepBits buckets between a power of two and the next
	unitBits uint // the smallest bucket is 2^unitBits ns wide
}

var (
	coarse = scale{stepBits: 3, unitBits: 10} // for a peer, which keeps a thousand histograms
	fine   = scale{stepBits: 6}               // for benchmarks
)

// A scale has (42 - unitBits - stepBits) << stepBits buckets.
const coarseBuckets, fineBuckets = 232, 2304

// bucket returns the number of the bucket of a time.
func (s scale) bucket(d time.Duration) int {
	n := uint64(min(max(d, 0), 1<<41-1)) >> s.unitBits
	exponent := max(bits.Len64(n)-1-int(s.stepBits), 0)
	return exponent<<s.stepBits + int(n>>exponent)
}

// upper returns the time at which a bucket ends.
func (s scale) upper(i int) time.Duration {
	exponent := max(i>>s.stepBits-1, 0)
	return time.Duration(i-exponent<<s.stepBits+1) << exponent << s.unitBits
}

// histogram counts times on the coarse scale. Any number of goroutines may add to it at once.
type histogram struct {
	counts [coarseBuckets]atomic.Uint32
	sum    atomic.Int64 // nanoseconds
	most   atomic.Int64
}

// add counts n times that took d each.
func (h *histogram) add(d time.Duration, n uint32) {
	h.counts[coarse.bucket(d)].Add(n)
	h.sum.Add(int64(d) * int64(n))
	for most := h.most.Load(); int64(d) > most && !h.most.CompareAndSwap(most, int64(d)); {
		most = h.most.Load()
	}
}

// Summary says how often something happened, and how long it took. It is for one goroutine. It must stay comparable, since programs
// can reach it through exported types.
type Summary struct {
	// Fine, if set before the first time is added, makes quantiles exact to 1 part in 64 instead of 1 in 8. It takes 18 KiB.
	Fine bool

	coarse [coarseBuckets]uint64
	fine   *[fineBuckets]uint64 // copies share it
	Count  uint64
	Sum    time.Duration
	Most   time.Duration
}

func (s *Summary) scale() scale {
	if s.Fine {
		return fine
	}
	return coarse
}

// counts returns the counts by bucket.
func (s *Summary) counts() []uint64 {
	if !s.Fine {
		return s.coarse[:]
	}
	if s.fine == nil {
		s.fine = new([fineBuckets]uint64)
	}
	return s.fine[:]
}

// count adds n to a bucket.
func (s *Summary) count(bucket int, n uint64) {
	s.counts()[bucket] += n
	s.Count += n
}

// Add counts one time.
func (s *Summary) Add(d time.Duration) {
	s.count(s.scale().bucket(d), 1)
	s.Sum, s.Most = s.Sum+d, max(s.Most, d)
}

// Merge adds what another Summary has, whose Fine must be the same.
func (s *Summary) Merge(other *Summary) {
	for i, n := range other.counts() {
		s.count(i, n)
	}
	s.Sum, s.Most = s.Sum+other.Sum, max(s.Most, other.Most)
}

// addHistogram adds what a histogram has.
func (s *Summary) addHistogram(h *histogram) {
	for i := range h.counts {
		s.count(i, uint64(h.counts[i].Load()))
	}
	s.Sum, s.Most = s.Sum+time.Duration(h.sum.Load()), max(s.Most, time.Duration(h.most.Load()))
}

// Quantile returns the time within which the share q of all was done, or 0 if there are none. It may be too long by the width of
// a bucket.
func (s *Summary) Quantile(q float64) time.Duration {
	wanted := max(uint64(q*float64(s.Count)+0.999999), 1)
	var seen uint64
	for i, n := range s.counts() {
		if seen += n; seen >= wanted {
			return min(s.scale().upper(i), s.Most)
		}
	}
	return 0
}

// Below returns how many took at most d, to the precision of the buckets.
func (s *Summary) Below(d time.Duration) (n uint64) {
	for i, count := range s.counts() {
		if s.scale().upper(i) > d {
			break
		}
		n += count
	}
	return n
}

package times

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// clock is a clock that a test sets.
type clock struct{ atomic.Int64 }

func (c *clock) now() time.Time { return time.Unix(c.Load(), 0) }

// A quantile is that of the sorted times, or up to an eighth more.
func TestQuantile(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 1))
	for _, n := range []int{1, 2, 100, 5000} {
		r := New(nil)
		var all []time.Duration
		for range n {
			d := time.Duration(random.ExpFloat64() * float64(10*time.Millisecond))
			all = append(all, d)
			r.Add(Put, d)
		}
		slices.Sort(all)
		s := r.Recent(Put)
		if s.Count != uint64(n) || s.Most != all[n-1] {
			t.Errorf("%d times: counted %d, at most %v", n, s.Count, s.Most)
		}
		for _, q := range []float64{0.5, 0.99, 1} {
			exact := all[max(int(q*float64(n)+0.999999), 1)-1]
			if got := s.Quantile(q); got < exact || got > exact+exact/8+2<<coarse.unitBits {
				t.Errorf("%d times: quantile %v is %v, of the sorted ones %v", n, q, got, exact)
			}
		}
	}
}

// Each time falls into the bucket that ends at or after it, and no earlier one does.
func TestBuckets(t *testing.T) {
	t.Parallel()
	for s, buckets := range map[scale]int{coarse: coarseBuckets, fine: fineBuckets} {
		for i := range buckets - 1 {
			if end := s.upper(i); s.bucket(end-1) != i || s.bucket(end) != i+1 {
				t.Fatalf("%+v: bucket %d ends at %v, which falls into %d", s, i, end, s.bucket(end))
			}
		}
		if s.bucket(-time.Second) != 0 || s.bucket(1<<62) != buckets-1 {
			t.Errorf("%+v: times beyond the ends have no bucket", s)
		}
	}
}

// What was counted is recent for 15 minutes, and counts for ever in the total.
func TestWindow(t *testing.T) {
	t.Parallel()
	c := new(clock)
	r := New(c.now)
	const minutes = 50
	for m := range minutes {
		c.Store(int64(60 * m))
		r.Since(Get, c.now(), m)
		var want uint64
		for i := max(0, m-15); i <= m; i++ {
			want += uint64(i)
		}
		if got := r.Recent(Get).Count; got != want {
			t.Errorf("minute %d: %d are recent, want %d", m, got, want)
		}
	}
	if got := r.Total(Get).Count; got != minutes*(minutes-1)/2 {
		t.Errorf("%d in all", got)
	}
	c.Add(3600)
	if s := r.Recent(Get); s.Count != 0 || s.Quantile(0.5) != 0 {
		t.Errorf("an hour later %d are recent", s.Count)
	}
}

// The newest minutes count alone if they have enough, and as many more as it takes.
func TestNewest(t *testing.T) {
	t.Parallel()
	c := new(clock)
	r := New(c.now)
	for m, n := range []int{1000, 0, 90, 5, 5} {
		c.Store(int64(60 * (m + 1)))
		r.Between(DiskSync, c.now(), c.now(), n)
	}
	for enough, want := range map[uint64][2]int{1: {10, 2}, 100: {100, 3}, 101: {1100, 5}, 2000: {1100, 15}} {
		if s, minutes := r.Newest(DiskSync, enough); int(s.Count) != want[0] || minutes != want[1] {
			t.Errorf("at least %d: %d in %d minutes, want %v", enough, s.Count, minutes, want)
		}
	}
	if s, minutes := r.Newly("nobody", 1); s.Count != 0 || minutes != 0 {
		t.Errorf("%d answers of nobody", s.Count)
	}
}

// A peer that talks to many others keeps those that answered last.
func TestPeers(t *testing.T) {
	t.Parallel()
	c := new(clock)
	r := New(c.now)
	for i := range 3 * MaxPeers {
		c.Store(int64(i))
		r.Answered(fmt.Sprint(i), c.now(), 1)
	}
	all := r.Peers()
	if len(all) != MaxPeers || r.Recent(Answer).Count != 3*MaxPeers {
		t.Errorf("%d replicas, %d answers", len(all), r.Recent(Answer).Count)
	}
	if _, ok := all[fmt.Sprint(3*MaxPeers-1)]; !ok {
		t.Error("the last one is missing")
	}
}

// Goroutines that wait for a processor are counted.
func TestLate(t *testing.T) {
	t.Parallel()
	r := New(nil)
	var all sync.WaitGroup
	for range 1000 {
		all.Go(func() { time.Sleep(time.Microsecond) })
	}
	all.Wait()
	if r.Recent(Late).Count == 0 {
		t.Error("none was counted")
	}
}

// A nil Recorder, which guests and tests have, counts nothing.
func TestNil(t *testing.T) {
	t.Parallel()
	var r *Recorder
	r.Add(Put, 1)
	r.Answered("a", time.Now(), 1)
	r.Look()
}

// Any number of goroutines may count while others look.
func TestTogether(t *testing.T) {
	t.Parallel()
	c := new(clock)
	r := New(c.now)
	var all sync.WaitGroup
	for i := range 8 {
		all.Go(func() {
			for j := range 2000 {
				r.Answered(fmt.Sprint(j%3), c.now(), 1)
				if j%500 == 0 {
					r.Recent(Answer)
					r.Peers()
					c.Add(int64(i))
				}
			}
		})
	}
	all.Wait()
	if got := r.Total(Answer).Count; got < 8*2000*99/100 || got > 8*2000 {
		t.Errorf("%d of %d answers were counted", got, 8*2000)
	}
}

func BenchmarkAdd(b *testing.B) {
	r := New(nil)
	b.RunParallel(func(p *testing.PB) {
		for p.Next() {
			r.Add(Put, time.Millisecond)
		}
	})
}

package data_test

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"runtime/metrics"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/data"
)

const noiseBytes = 1 << 10

var (
	// noise makes so many rows of each, with bytes that do not compress. Their keys are 0, 1, 2 and so on.
	noise = data.FlatMapWith(family, "noise", func(_ ctx, rows, k int, _ []int, emit func(int, []byte)) error {
		random, b := rand.NewPCG(uint64(k), 0), make([]byte, noiseBytes)
		for i := range rows {
			for at := 0; at < len(b); at += 8 {
				binary.LittleEndian.PutUint64(b[at:], random.Uint64())
			}
			b[0] = byte(i)
			emit(k*rows+i, b)
		}
		return nil
	})
	firstByte = data.MapValues(family, "first byte", func(_ ctx, _ int, b []byte) ([]int, error) { return []int{int(b[0])}, nil })
	hot       = data.Map(family, "hot", func(_ ctx, k int, b []byte) (int, []byte, error) { return k % 10 / 9 * k, b, nil })
	weigh     = data.MapValues(family, "weigh", func(_ ctx, _ int, p data.Joined[[]int, []byte]) ([]int, error) {
		return []int{int(p.Right[0])}, nil
	})
)

// A process with 64 MiB keeps a set of 256 MiB, reads it twice, and joins it by a key that has nine rows of ten. What is in use of its
// heap, for all of this and for the peer, stays within the limit. It runs in a process of its own, so that nothing else counts.
func TestHeapStaysWithinTheBudget(t *testing.T) {
	tier.Real(t)
	if testing.Short() {
		t.Skip("takes seconds, and the race detector adds to the heap")
	}
	const budget, parts = 64 << 20, 32
	if os.Getenv("GOMEMLIMIT") != fmt.Sprint(budget) {
		t.Parallel()
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run", "^"+t.Name()+"$", "-test.v")
		cmd.Env = append(os.Environ(), fmt.Sprint("GOMEMLIMIT=", budget), "GOGC=100", "GOMAXPROCS=2")
		out, err := cmd.CombinedOutput()
		if t.Logf("%s", out); err != nil {
			t.Error(err)
		}
		return
	}
	stop, peaks := make(chan struct{}), make(chan [2]uint64)
	go func() { peaks <- watchMemory(stop) }()
	const rows = 4 * budget / noiseBytes
	n, kept := start(t, 1, nil).Nodes()[0], noise.With(rows/parts).Of(counting(parts, 1).Parts(parts)).Keep()
	const all = rows / 256 * (255 * 256 / 2)
	for range 2 {
		wantSum(t, n, firstByte.Of(kept), all)
	}
	light := 0
	for k := 9; k < rows; k += 10 {
		light += k % 256
	}
	twice := counting(1, 0).Union(counting(1, 0))
	wantSum(t, n, weigh.Of(data.OuterJoin(twice, hot.Of(kept))), 2*all-light)
	close(stop)
	peak := <-peaks
	// The limit is soft: the collector may fall behind on a busy machine, so only what was in use is judged.
	if t.Logf("at most %d MiB were in use, and %d MiB were held", peak[0]>>20, peak[1]>>20); peak[0] > budget {
		t.Fail()
	}
}

func wantSum(t *testing.T, n *overlay.Node, s set, want int) {
	t.Helper()
	if sum, err := s.Reduce(t.Context(), n, add); err != nil || sum[0] != want {
		t.Errorf("sum is %v, %v, want %d", sum, err, want)
	}
}

// watchMemory returns the most bytes that a garbage collection found in use, and the most that the runtime held.
func watchMemory(stop <-chan struct{}) (peak [2]uint64) {
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	for tick := time.Tick(time.Millisecond); ; {
		metrics.Read(samples)
		peak = [2]uint64{max(peak[0], samples[0].Value.Uint64()), max(peak[1], samples[1].Value.Uint64()-samples[2].Value.Uint64())}
		select {
		case <-stop:
			return peak
		case <-tick:
		}
	}
}

package disk

import (
	"bufio"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime/metrics"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/store"
)

var costKeys = flag.Int("cost.keys", 1_000_000, "how many keys BenchmarkFill writes")

// meter measures what the process has used since it was started.
type meter struct {
	b                *testing.B
	written, dropped float64
	busy             time.Duration
	heap             uint64 // the most that was in use at a look
	needs            int64  // the most free space that the store wanted
}

func startMeter(b *testing.B) *meter {
	m := &meter{b: b, busy: cpuTime(b)}
	m.written, m.dropped = writtenBytes(b)
	return m
}

// writtenBytes returns how many bytes the process has handed to the disk, and how many of these never got there because their
// file was removed first.
func writtenBytes(b *testing.B) (written, dropped float64) {
	f, err := os.Open("/proc/self/io")
	if err != nil {
		b.Skip(err)
	}
	defer f.Close()
	for lines := bufio.NewScanner(f); lines.Scan(); {
		switch name, value, _ := strings.Cut(lines.Text(), ":"); name {
		case "write_bytes":
			fmt.Sscan(value, &written)
		case "cancelled_write_bytes":
			fmt.Sscan(value, &dropped)
		}
	}
	return written, dropped
}

// look notes how much of the heap is in use, garbage included.
func (m *meter) look() {
	s := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(s)
	m.heap = max(m.heap, s[0].Value.Uint64())
}

// report reports the figures for so many puts.
func (m *meter) report(name string, puts int) {
	written, dropped := writtenBytes(m.b)
	m.b.ReportMetric((written-m.written)/float64(puts), name+"written-B/put")
	m.b.ReportMetric((dropped-m.dropped)/float64(puts), name+"dropped-B/put")
	m.b.ReportMetric(float64((cpuTime(m.b)-m.busy).Microseconds())/float64(puts), name+"cpu-us/put")
	m.b.ReportMetric(float64(m.heap)/(1<<20), name+"heap-MiB")
	m.b.ReportMetric(float64(m.needs)/(1<<20), name+"reserve-MiB")
}

// write writes n records in groups, as so many callers would. key returns the number of each one's key.
func (m *meter) write(s *Store, n, group, size int, key func(i int) int) {
	puts, value, clock := make([]Put, group), make([]byte, size), uint64(time.Now().UnixNano())
	for i := 0; i < n; i += group {
		for j := range puts {
			clock++
			r := store.Record{
				Namespace: "bench", Key: benchKey(uint64(key(i + j))), Value: value,
				Version: store.Version{Clock: clock, Writer: 1 << 63}, Dot: store.Dot{Actor: 1 << 63, Counter: clock},
			}
			r.Position = store.Route(r.Namespace, r.Key)
			puts[j] = Put{Shard: store.Shard(r.Position, s.Shards()), Record: r.AppendTo(puts[j].Record[:0])}
		}
		s.QueueMany(puts)
		for j := range puts {
			if _, err := puts[j].Ticket.Wait(m.b.Context()); err != nil {
				m.b.Fatal(puts[j].Err, err)
			}
		}
		m.look()
		m.needs = max(m.needs, s.Reserve())
	}
}

// reopen closes a store, and reports its size and the processor time for opening it.
func reopen(b *testing.B, h *home, s *Store) *Store {
	if n, err := s.DiskUsage(); err == nil {
		b.ReportMetric(float64(n)/(1<<20), "disk-MiB")
	}
	if err := s.Close(); err != nil {
		b.Fatal(err)
	}
	busy := cpuTime(b)
	s = h.open()
	b.ReportMetric(float64((cpuTime(b) - busy).Milliseconds()), "open-cpu-ms")
	return s
}

// BenchmarkFill writes a million new keys of 100 bytes, and then overwrites as many, chosen at random. One record has 2 KiB,
// so that the opening has to look for pointers. Run it with -benchtime 1x.
func BenchmarkFill(b *testing.B) {
	for b.Loop() {
		h, rng := &home{t: b, dir: b.TempDir()}, rand.New(rand.NewPCG(1, 0))
		s, m := h.open(), startMeter(b)
		m.write(s, 1, 1, 2<<10, func(int) int { return -1 })
		m.write(s, *costKeys, 64, 100, func(i int) int { return i })
		m.report("", *costKeys)
		s, m = reopen(b, h, s), startMeter(b)
		m.write(s, *costKeys, 64, 100, func(int) int { return rng.IntN(*costKeys) })
		m.report("again-", *costKeys)
		end(s)
	}
}

// BenchmarkOverwrite has 48 MiB of values, and writes five times as much over them, at random. Run it with -benchtime 1x.
func BenchmarkOverwrite(b *testing.B) {
	for _, kib := range []int{1, 2, 4, 8, 16, 64} {
		for _, callers := range []int{1, 32} {
			b.Run(fmt.Sprintf("bytes=%dk/callers=%d", kib, callers), func(b *testing.B) {
				for b.Loop() {
					h, rng, keys := &home{t: b, dir: b.TempDir()}, rand.New(rand.NewPCG(1, 0)), 48<<10/kib
					s := h.open()
					startMeter(b).write(s, keys, 32, kib<<10, func(i int) int { return i })
					m := startMeter(b)
					m.write(s, 5*keys, callers, kib<<10, func(int) int { return rng.IntN(keys) })
					m.report("", 5*keys)
					end(reopen(b, h, s))
				}
			})
		}
	}
}

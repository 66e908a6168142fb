package overlay

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/chunk"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/memnet"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/blob"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/store"
)

const (
	thinRate = 4_000_000
	thinTrip = 40 * time.Millisecond
)

// thinRing returns a ring with a peer on each of some sites, the first of which has a thin uplink.
func thinRing(t *testing.T, peers int) *sites {
	s := ringOnSites(t, memnet.Line{Delay: thinTrip / 2}, nil, slices.Repeat([]int{1}, peers)...)
	s.Uplink(hostOf(s.all[0]), thinRate)
	return s
}

// guestBehind starts a guest on a site of its own, which has this line to site 0.
func (s *sites) guestBehind(t *testing.T, line memnet.Line) *Node {
	s.Link(0, 99, line)
	return asGuest(t, s.all[0], "read", func(cfg *Config) { s.Place(99, cfg.Network.(*memnet.Host)) })
}

// beside makes small calls while transfers run side by side. It checks that those fill a line, over which they take least, and that
// the small calls pass them. The bounds are wide; the log has the figures.
func beside(t *testing.T, least, trip time.Duration, small func() error, transfers ...func() error) {
	t.Helper()
	wait.NoError(t, small())
	began, took := time.Now(), make(chan time.Duration, 1)
	go func() {
		together(t, transfers...)
		took <- time.Since(began)
	}()
	var waits []time.Duration
	for ; len(took) == 0; time.Sleep(100 * time.Millisecond) {
		asked := time.Now()
		if err := small(); err != nil {
			t.Errorf("a small call: %v", err)
		}
		waits = append(waits, time.Since(asked)-trip)
	}
	slices.Sort(waits)
	share := least.Seconds() / (<-took).Seconds()
	t.Logf("%s: %.0f%% of the line; %d small calls wait %v, at most %v", t.Name(), 100*share, len(waits), waits[len(waits)/2], waits[len(waits)-1])
	if share < 0.6 || waits[len(waits)/2] > 300*time.Millisecond {
		t.Error("the line is not filled, or small calls wait too long")
	}
}

func together(t *testing.T, calls ...func() error) {
	var wg sync.WaitGroup
	for _, call := range calls {
		wg.Go(func() {
			if err := call(); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
}

// lineTime returns how long some bytes take at a rate in bits a second.
func lineTime(bytes, rate int) time.Duration {
	return time.Duration(float64(bytes) * 8 / float64(rate) * float64(time.Second))
}

func putter(t *testing.T, n *Node, key string, value []byte) func() error {
	return func() error {
		_, err := n.PutStream(t.Context(), key, bytes.NewReader(value))
		return err
	}
}

func getter(t *testing.T, n *Node, key string, want []byte) func() error {
	return func() error {
		s, err := n.GetStream(t.Context(), key)
		if err != nil {
			return err
		}
		defer s.Close()
		got, err := io.ReadAll(s)
		if err == nil && !bytes.Equal(got, want) {
			err = fmt.Errorf("%s has another value", key)
		}
		return err
	}
}

// Puts fill a line, however long they take, and small puts pass them. Two copies of each value cross the line.
func TestPutsOverSlowLines(t *testing.T) {
	for _, tt := range []struct {
		name, ns     string
		rate         int
		trip         time.Duration
		values, size int
	}{
		{"one large value", "", thinRate, thinTrip, 1, 4 << 20},
		{"several at once", "", thinRate, thinTrip, 3, 2 << 20},
		{"whole values", "", thinRate, thinTrip, 8, store.MaxValue},
		{"ordered values", "log/", thinRate, thinTrip, 8, 400 << 10},
		{"fat and far", "", 100_000_000, 100 * time.Millisecond, 1, 32 << 20},
	} {
		t.Run(tt.name, func(t *testing.T) {
			virtual(t, func(t *testing.T) {
				s := ringOnSites(t, memnet.Line{Delay: tt.trip / 2}, nil, 1, 1, 1)
				n, copies := s.all[0], 2
				if tt.ns != "" {
					_, err := n.SetNamespace(t.Context(), Namespace{Name: "log", Class: client.ClassOrdered})
					wait.NoError(t, errors.Join(err, putter(t, n, "log/first", nil)()))
				}
				s.Uplink(hostOf(n), int64(tt.rate))
				var puts []func() error
				for i := range tt.values {
					puts = append(puts, putter(t, n, fmt.Sprint(tt.ns, "large", i), noise(byte(i), tt.size)))
				}
				beside(t, lineTime(copies*tt.values*tt.size, tt.rate), tt.trip, putter(t, n, "small", []byte("x")), puts...)
				wait.NoError(t, getter(t, s.all[1], tt.ns+"large0", noise(0, tt.size))())
			})
		})
	}
}

// So many small values are put at once that their batches need far longer than an operation may be without progress.
func TestBatchesOverThinLine(t *testing.T) { virtual(t, testBatchesOverThinLine) }

func testBatchesOverThinLine(t *testing.T) {
	n := thinRing(t, 3).all[0]
	var puts []func() error
	for i := range 300 {
		puts = append(puts, putter(t, n, fmt.Sprint("k", i), noise(1, 12<<10)))
	}
	together(t, puts...)
}

// A guest behind a thin line reads a large value, and many whole ones at once.
func TestGuestOverThinLine(t *testing.T) { virtual(t, testGuestOverThinLine) }

func testGuestOverThinLine(t *testing.T) {
	const rate = thinRate / 4
	s := ringOnSites(t, memnet.Line{}, nil, 3)
	large, whole := noise(1, 3<<20), noise(2, store.MaxValue)
	together(t, putter(t, s.all[0], "large", large), putter(t, s.all[0], "whole", whole), putter(t, s.all[0], "small", nil))
	g := s.guestBehind(t, memnet.Line{Delay: thinTrip / 2, Rate: rate})
	small := getter(t, g, "small", nil)
	beside(t, lineTime(len(large), rate), thinTrip, small, getter(t, g, "large", large))
	beside(t, lineTime(8*len(whole), rate), thinTrip, small, slices.Repeat([]func() error{getter(t, g, "whole", whole)}, 8)...)
}

// A member reads each chunk that it lacks once over its thin line, and makes a backup over it.
func TestGetsOverThinLine(t *testing.T) { virtual(t, testGetsOverThinLine) }

func testGetsOverThinLine(t *testing.T) {
	s := ringOnSites(t, memnet.Line{}, func(cfg *Config) { cfg.Zone = "" }, 5, 1)
	n, large, whole := s.at[1][0], noise(1, 6<<20), noise(2, store.MaxValue)
	together(t, putter(t, n, "large", large), putter(t, n, "whole", whole), putter(t, n, "small", nil))
	wait.Until(t, "all have the values", func() error { return alike(s.all, 3) })
	s.Link(0, 1, memnet.Line{Delay: thinTrip / 2, Rate: thinRate})
	lacks := 0
	for part := range slices.Chunk(large, chunk.Size) {
		shard := n.kv.ShardOf(t.Context(), "", store.Route(replica.ChunkNamespace, blob.ChunkName("large", sha256.Sum256(part))))
		if !newestConfig(s.all, shard).IsMember(n.mesh.Self) {
			lacks += len(part)
		}
	}
	if lacks >= len(large)/4 { // it depends on the peer's positions
		beside(t, lineTime(lacks, thinRate), thinTrip, getter(t, n, "small", nil), getter(t, n, "large", large))
	}
	together(t, slices.Repeat([]func() error{getter(t, n, "whole", whole)}, 10)...)
	var file bytes.Buffer
	if _, err := n.Backup(t.Context(), &file, client.BackupOptions{}); err != nil || file.Len() < len(large)+len(whole) {
		t.Errorf("a backup of %d bytes: %v", file.Len(), err)
	}
}

// Shards move to new peers over a line on which one answer takes longer than a call may be without progress.
func TestMovesOverThinLine(t *testing.T) { virtual(t, testMovesOverThinLine) }

func testMovesOverThinLine(t *testing.T) {
	s := ringOnSites(t, memnet.Line{Delay: thinTrip / 2}, nil, 1, 0, 0)
	value := noise(1, store.MaxValue)
	wait.NoError(t, putter(t, s.all[0], "whole", value)())
	s.Uplink(hostOf(s.all[0]), 320_000)
	s.add(t, 1, nil)
	s.add(t, 2, nil)
	time.Sleep(2 * time.Minute) // the line needs 26 s
	wait.Until(t, "the shards have moved", func() error { return alike(s.all, 3) })
}

// A put and a get outlast a stall of their line.
func TestLineStalls(t *testing.T) {
	for _, stall := range []time.Duration{10 * time.Second, 20 * time.Second} {
		t.Run(stall.String(), func(t *testing.T) {
			virtual(t, func(t *testing.T) {
				s, value := thinRing(t, 3), noise(1, 2<<20)
				stalled := func(n *Node, transfer func() error) {
					time.AfterFunc(2*time.Second, func() { s.cutOff(n) })
					time.AfterFunc(2*time.Second+stall, s.Heal)
					began := time.Now()
					if err := transfer(); err != nil || time.Since(began) < stall {
						t.Fatalf("after %v: %v", time.Since(began), err)
					}
					t.Logf("it took %v", time.Since(began))
				}
				stalled(s.all[0], putter(t, s.all[0], "large", value))
				s.Uplink(hostOf(s.all[0]), 0)
				wait.Until(t, "the ring is whole", func() error { return alike(s.all, 3) })
				for site := range s.at {
					s.Link(site, 99, memnet.Line{Delay: thinTrip / 2, Rate: thinRate})
				}
				g := s.guestBehind(t, memnet.Line{Delay: thinTrip / 2, Rate: thinRate})
				stalled(g, getter(t, g, "large", value))
			})
		})
	}
}

// Patience is for lines that move. A put fails soon if the other replicas die, and within a bound if they fall silent for good.
func TestDeadIsNotSlow(t *testing.T) {
	for _, tt := range []struct {
		name   string
		silent bool
		size   int
		within time.Duration
	}{
		{"a large value, killed", false, 2 << 20, 8 * time.Second},
		{"a large value, silent", true, 2 << 20, 80 * time.Second},
		{"a whole value, silent", true, store.MaxValue, 8 * time.Second},
	} {
		t.Run(tt.name, func(t *testing.T) {
			virtual(t, func(t *testing.T) {
				s := thinRing(t, 3)
				ended := make(chan error)
				go func() { ended <- putter(t, s.all[0], "large", noise(1, tt.size))() }()
				time.Sleep(500 * time.Millisecond)
				began := time.Now()
				for _, n := range s.all[1:] {
					if tt.silent {
						s.cutOff(n)
					} else {
						n.Kill()
					}
				}
				err := <-ended
				if t.Logf("after %v", time.Since(began)); !errors.Is(err, client.ErrQuorum) || time.Since(began) > tt.within {
					t.Errorf("the put ends with %v", err)
				}
			})
		})
	}
}

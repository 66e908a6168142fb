package drills

import (
	"bytes"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/netns"
	"github.com/chorus-net/chorus/internal/dev/proctest"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
)

var lines = flag.Bool("lines", false, "measure large puts and gets over slow lines, which takes three minutes")

// TestLines measures how much of a line a large put and a large get fill, and how long small calls take beside them. The ring has
// three peers. The one that puts has the line as its uplink, so two copies cross it. A guest behind such a line gets.
func TestLines(t *testing.T) {
	tier.Real(t)
	if !*lines {
		t.Skip("needs -lines")
	}
	for _, l := range []measuredLine{{4, 40 * time.Millisecond, 4 << 20}, {100, 100 * time.Millisecond, 128 << 20}} {
		for _, transport := range [][2]string{{"tcp", "/tcp/4747"}, {"quic", "/udp/4747/quic-v1"}} {
			t.Run(fmt.Sprintf("%dMbit/%s", l.mbit, transport[0]), func(t *testing.T) { l.measure(t, transport[1]) })
		}
	}
}

type measuredLine struct {
	mbit int
	trip time.Duration
	size int // of the value, in bytes
}

func (l measuredLine) measure(t *testing.T, port string) {
	wires, count := netns.NewWires(t, 4), 0
	for a := range 3 {
		wires.Place(a, a)
		for b := range a {
			wires.Link(a, b, netns.Wire{Delay: l.trip / 2})
		}
	}
	ring := proctest.Start(t, 3, proctest.Config{Init: []string{"--shards", "16"}, Setup: func(p *proctest.Peer) {
		p.Netns, p.Listen = wires.Host(count), "/ip4/"+wires.Addr(count)+port
		count++
	}})
	ring.Settle()
	first, file, value := ring.Peers[0], filepath.Join(t.TempDir(), "value"), make([]byte, l.size)
	copy(value, noise(0, len(value)))
	wait.NoError(t, os.WriteFile(file, value, 0o600))
	member := dial(t, first)
	wires.Uplink(0, l.mbit*netns.Mbit)
	smallPut := func() error { _, err := member.Put(t.Context(), "small", []byte("x")); return err }
	l.beside(t, "put", 2*l.size, smallPut, func() error { _, err := first.Run("put", "large", "--file", file); return err })
	if l.size/store.MaxValue <= 8 {
		var puts []func() error
		for i := range 4 {
			puts = append(puts, func() error {
				_, err := member.Put(t.Context(), fmt.Sprint("whole", i), value[:store.MaxValue])
				return err
			})
		}
		l.beside(t, "puts of whole values", 2*len(puts)*store.MaxValue, smallPut, puts...)
	}

	// The members move to one site, so that all they send to the guest shares one line.
	wires.Uplink(0, 0)
	wires.Place(0, 0, 1, 2)
	wires.Place(3, 3)
	wires.Link(0, 3, netns.Wire{Delay: l.trip / 2, Rate: l.mbit * netns.Mbit})
	p := ring.Prepare()
	wait.NoError(t, p.Start("--join", string(bytes.TrimSpace([]byte(first.Must("invite", "-q", "--role", "read"))))))
	guest := dial(t, p)
	l.beside(t, "get", l.size, func() error { _, err := guest.Get(t.Context(), "small"); return err }, func() error {
		s, err := guest.GetStream(t.Context(), "large")
		if err != nil {
			return err
		}
		defer s.Close()
		_, err = io.Copy(io.Discard, s)
		return err
	})
}

func dial(t *testing.T, p *proctest.Peer) *client.Client {
	c, err := client.Dial(t.Context(), p.Home)
	wait.NoError(t, err)
	t.Cleanup(func() { c.Close() })
	return c
}

// beside makes a small call every 50 ms while transfers run, for which so many bytes cross the line. It logs the figures.
func (l measuredLine) beside(t *testing.T, what string, crossing int, small func() error, transfers ...func() error) {
	wait.NoError(t, small())
	var large, calls sync.WaitGroup
	began, took := time.Now(), make(chan time.Duration, 1)
	for _, transfer := range transfers {
		large.Go(func() {
			if err := transfer(); err != nil {
				t.Errorf("%s: %v", what, err)
			}
		})
	}
	go func() { large.Wait(); took <- time.Since(began) }()
	var mu sync.Mutex
	var times []time.Duration
	for ; len(took) == 0; time.Sleep(50 * time.Millisecond) {
		calls.Go(func() {
			asked := time.Now()
			if err := small(); err != nil {
				t.Errorf("a small call beside the %s: %v", what, err)
			}
			mu.Lock()
			defer mu.Unlock()
			times = append(times, time.Since(asked).Round(time.Millisecond))
		})
	}
	calls.Wait()
	slices.Sort(times)
	all := <-took
	t.Logf("%s: %.1f s, %.0f%% of the line; %d small calls: median %v, p99 %v", what, all.Seconds(),
		100*float64(crossing)/float64(l.mbit*netns.Mbit)/all.Seconds(), len(times), times[len(times)/2], times[len(times)*99/100])
}

package disk

import (
	"fmt"
	"maps"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
)

// Whenever the process dies, what was acknowledged is there: the folder is copied before each step of
// writing, collecting and removing, as a killed process would leave it, and opened.
func TestValueLogSteps(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("takes ten seconds or more under the race detector")
	}
	diskEngines(t, func(t *testing.T, h *home) {
		type state struct {
			dir, step string
			held      map[string]int // clocks of what was acknowledged
		}
		var states []state
		var mu sync.Mutex // of the maps: steps of the collection come at any time
		seen := make(map[string]int)
		held := make(map[string]int)
		times := func(step string) int {
			mu.Lock()
			defer mu.Unlock()
			return seen[step]
		}
		h.o.step = func(step string) error {
			mu.Lock()
			seen[step]++
			n, now := seen[step], state{"", step, maps.Clone(held)}
			mu.Unlock()
			if n > tier.Size(3, 12) || n%2 == 0 {
				return nil
			}
			now.dir = t.TempDir()
			copyFolder(t, h.dir, now.dir)
			states = append(states, now)
			return nil
		}
		s := h.open()
		for clock := 1; clock <= 4; clock++ {
			for i := range 6 {
				if i == 3 && clock > 1 {
					continue // one that stays where it is, so that it is moved
				}
				full := fmt.Sprint("k/", i)
				h.putLarge(s, full, clock)
				mu.Lock()
				held[full] = clock
				mu.Unlock()
			}
		}
		wait.For(t, "two files are removed", func() bool { return times("remove") >= 2 })
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		for _, step := range []string{"begin", "append", "flush", "commit", "remove"} {
			if times(step) == 0 {
				t.Errorf("no step %q", step)
			}
		}
		h.o.step = nil
		for _, was := range states {
			h := &home{t: t, dir: was.dir, o: h.o}
			s := h.open()
			for full, clock := range was.held {
				r, found, err := s.Get(shardFor(full), "k", strings.TrimPrefix(full, "k/"))
				if !found || err != nil {
					t.Fatalf("before %q: %s: %v, %v", was.step, full, found, err)
				}
				if got := int(r.Version.Clock); got < clock || got > clock+1 || string(r.Value) != largeValue(full, got) {
					t.Errorf("before %q: %s is of clock %d, want %d: %.20q", was.step, full, got, clock, r.Value)
				}
			}
			checkTotals(t, s)
			h.putLarge(s, "k/0", 9)
			h.want(s, "k/0", largeValue("k/0", 9))
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
			if err := os.RemoveAll(was.dir); err != nil {
				t.Fatal(err)
			}
		}
	})
}

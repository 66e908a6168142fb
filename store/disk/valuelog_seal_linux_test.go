package disk

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/wait"
)

// A few keys can be overwritten without end on a disk that has no room for a whole segment.
func TestOverwritesOnSmallDisk(t *testing.T) {
	if testing.Short() {
		t.Skip("writes 80 MiB")
	}
	h := &home{t: t, dir: filepath.Join(smallDisk(t), "store"), o: Options{Engine: Badger4, Shards: testShards}}
	s := h.open()
	value := func(clock int) string { return strings.Repeat(largeValue("k", clock), 4) }
	const keys, puts = 16, 640
	h.putLarge(s, "k/stays", 1)
	for clock := 1; clock <= puts; clock++ {
		shard, b := record(fmt.Sprint("k/", clock%keys), clock, value(clock))
		wait.For(t, "the store takes a put", func() bool {
			_, err := s.Apply(t.Context(), shard, b)
			if err != nil && !errors.Is(err, ErrFull) {
				t.Fatal(err)
			}
			return err == nil
		})
	}
	s.Crash()
	end(s)
	s = h.open()
	h.want(s, "k/stays", largeValue("k/stays", 1))
	for clock := puts - keys + 1; clock <= puts; clock++ {
		h.want(s, fmt.Sprint("k/", clock%keys), value(clock))
	}
	checkTotals(t, s)
}

package ordered

import (
	"math"
	"testing"
	"time"
)

// A revision that a backup reads is spared from compaction until a minute after its last page.
func TestCopiesAreSpared(t *testing.T) {
	var c copies
	now := time.Now()
	c.note("bank", 7, now)
	c.note("bank", 5, now)
	c.note("bank", 5, now.Add(copyTime/2))
	c.note("shop", 1, now)
	for _, tt := range []struct {
		after time.Duration
		want  int64
	}{{0, 5}, {copyTime + time.Second, 5}, {2 * copyTime, math.MaxInt64}} {
		if got := c.oldest("bank", now.Add(tt.after)); got != tt.want {
			t.Errorf("after %v: %d, want %d", tt.after, got, tt.want)
		}
	}
	for i := range int64(2 * maxCopies) {
		c.note("bank", i, now)
	}
	if len(c.until) > maxCopies {
		t.Errorf("%d revisions are kept", len(c.until))
	}
}

package ring

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
)

// The record of a restarted peer is newer than that of its last run, even if its wall clock was set back. If the
// clock was set back so far that nobody would take such a record, it follows the wall clock.
func TestSequence(t *testing.T) {
	full := errors.New("disk full")
	for _, c := range []struct {
		last time.Duration // when the last life ended, by the clock that is set back now
		save error
		want time.Duration
	}{
		{last: -time.Hour},
		{last: 30 * time.Second, want: 30 * time.Second},
		{last: time.Hour},
		{last: 30 * time.Second, save: full},
	} {
		now := time.Now()
		kept := replica.New(nil, replica.Policy{}, disk.Options{})
		kept.Clock = replica.NewClock(store.ClockAt(now.Add(c.last)), func(context.Context, uint64) error { return c.save })
		seq := time.UnixMilli(int64(New(nil, kept, Share{}, false).sequence(t.Context())))
		if off := seq.Sub(now.Add(c.want)); off < -time.Millisecond || off > 10*time.Second {
			t.Errorf("last life ended at %v, saving says %v: %v ahead, want %v", c.last, c.save, seq.Sub(now), c.want)
		}
	}
}

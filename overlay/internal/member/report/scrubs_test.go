package report

import (
	"regexp"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/wire"
)

// The doctor warns of recent damage, of damage that stays, and of a scrub that is overdue.
func TestCheckScrub(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	now := time.Now()
	for _, c := range []struct {
		report wire.ScrubReport
		want   string
	}{
		{wire.ScrubReport{Every: 7 * day, Began: now.Add(-13 * day)}, "^$"},
		{wire.ScrubReport{Began: now.Add(-99 * day)}, "^$"},
		{wire.ScrubReport{Every: 7 * day, Began: now, Ended: now.Add(-15 * day)}, "^warn no scrub has read all"},
		{wire.ScrubReport{Corrected: 2, LastDamage: now.Add(-day)}, "^warn .*corrected: 2"},
		{wire.ScrubReport{Lost: 1, LastDamage: now.Add(-8 * day)}, "^ok .*lost: 1"},
		{wire.ScrubReport{Damaged: 3, Unrepaired: 1, LastDamage: now.Add(-8 * day)}, "^warn .*values: 3.*not repaired yet: 1"},
	} {
		got := ""
		for _, check := range checkScrub(&c.report, now) {
			got += string(check.State) + " " + check.Detail
		}
		if !regexp.MustCompile(c.want).MatchString(got) {
			t.Errorf("%+v: %q, want %q", c.report, got, c.want)
		}
	}
}

package report

import (
	"fmt"
	"slices"
	"strings"
	"time"

	passes "github.com/chorus-net/chorus/bootstrap/pass"
	"github.com/chorus-net/chorus/overlay/client"
)

// The limits of CheckClock.
const (
	clockWarns    = time.Second     // difference from the clocks of most peers at which it warns
	clockFails    = passes.Skew / 2 // difference at which it fails: half of what is tolerated in the times of a pass
	earliestClock = 2026            // an earlier year means that the clock was never set
	maxOddClocks  = 3               // peers whose wrong clocks are listed
)

// CheckClock compares this machine's clock with those of the peers that have answered. It also lists peers
// whose clocks are wrong.
func CheckClock(now time.Time, visits []Visit) client.Check {
	const fix = "set the clock of this machine (date -u shows it), and synchronise it by NTP"
	if now.Year() < earliestClock {
		return here(Broken("clock", fix, "the clock here says %s", now.UTC().Format(time.RFC3339)), "")
	}
	var ahead []time.Duration
	for _, v := range visits {
		if v.Err == nil {
			ahead = append(ahead, v.Ahead)
		}
	}
	if len(ahead) == 0 {
		return Fine("clock", "it says %s; no other peer answers, so it cannot be compared", now.UTC().Format(time.RFC3339))
	}
	most := mostClocks(ahead)
	whose := "those of most peers"
	if len(ahead) == 1 {
		whose = "the clock of " + visits[slices.IndexFunc(visits, func(v Visit) bool { return v.Err == nil })].Name + ", the only other peer that answers: one of the two is wrong"
	}
	off := most.Abs().Round(time.Millisecond).String() + " behind "
	if most < 0 {
		off = most.Abs().Round(time.Millisecond).String() + " ahead of "
	}
	switch {
	case most.Abs() >= clockFails:
		return here(Broken("clock", fix, "the clock here is %s%s; peers refuse each other at a difference of %v", off, whose, passes.Skew), "")
	case most.Abs() >= clockWarns:
		return here(Odd("clock", fix, "the clock here is %s%s", off, whose), "")
	}
	if odds := oddClocks(visits, most); len(odds) > 0 {
		return Odd("clock", "set the clocks of those machines (date -u shows them), and synchronise them by NTP", "clocks of other peers are wrong: %s", strings.Join(odds, ", "))
	}
	others := fmt.Sprintf("the clocks of %d other peers", len(ahead))
	if len(ahead) == 1 {
		others = "the clock of 1 other peer"
	}
	return Fine("clock", "it agrees with %s to within %v", others, max(most.Abs().Round(time.Millisecond), time.Millisecond))
}

// mostClocks returns how far the clocks of most peers are ahead of this machine's: the median. If there are
// more than two peers, this machine's own clock counts as well. So half of the peers are no majority
// against it.
func mostClocks(ahead []time.Duration) time.Duration {
	if len(ahead) == 1 {
		return ahead[0]
	}
	all := append([]time.Duration{0}, ahead...)
	slices.Sort(all)
	low, high := all[(len(all)-1)/2], all[len(all)/2]
	if low.Abs() < high.Abs() {
		return low
	}
	return high
}

// oddClocks lists the peers whose clocks differ from those of most peers.
func oddClocks(visits []Visit, most time.Duration) (odds []string) {
	for _, v := range visits {
		if d := v.Ahead - most; v.Err == nil && d.Abs() >= clockWarns+v.Unsure {
			if len(odds) == maxOddClocks {
				return append(odds, "and others")
			}
			word := "ahead"
			if d < 0 {
				word = "behind"
			}
			odds = append(odds, fmt.Sprintf("%s is %v %s", v.Name, d.Abs().Round(time.Second), word))
		}
	}
	return odds
}

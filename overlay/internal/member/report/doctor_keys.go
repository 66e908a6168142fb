package report

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/placement"
)

// checkCopies says whether all keys of the ring have their copies. when says when the ring makes new ones.
func checkCopies(s client.Status, h client.Health, when string) client.Check {
	silent := slices.IndexFunc(h.Problems, func(c client.Check) bool { return c.Name == KindKeys })
	switch {
	case h.Unavailable != nil:
		c := Broken("keys", h.Unavailable.Fix, "%s", placement.UnavailableText(h.Unavailable))
		for _, p := range h.Unavailable.Missing {
			c.Peers = append(c.Peers, cmp.Or(p.Name, p.ID))
		}
		return here(c, "")
	case silent >= 0:
		return h.Problems[silent]
	case s.UnderReplicated > 0:
		return here(Odd("keys", "peer peers (to see who is missing); the ring makes new copies "+when, "%d of %d keys here have too few copies", s.UnderReplicated, s.Keys), "peer peers")
	case h.Lacking > 0:
		return here(Odd("keys", "peer peers (to see who is missing, and where); the ring makes new copies "+when, "%d keys at other peers have too few copies", h.Lacking), "peer peers")
	case slices.ContainsFunc(s.Blockers, func(b client.Blocker) bool { return b.Why != "" }):
		return here(Odd("keys", "peer status (says why); peer doctor at the peers that it names", "%d deleted keys cannot be purged, because some peers refuse", s.Deleted), "peer status")
	case len(s.Blockers) > 0:
		command := "peer forget"
		for _, b := range s.Blockers {
			command += " " + b.Peer
		}
		return here(Odd("keys", command+" (only peers that are gone for good)", "%d deleted keys cannot be purged, because some peers are unreachable", s.Deleted), command)
	default:
		return Fine("keys", "%d here, all with their copies", s.Keys)
	}
}

// whenReplaced says when the ring makes new copies, if a single voter keeps its seats for some time.
func (l *layout) whenReplaced(wait time.Duration) string {
	text := func(d time.Duration) string {
		if d%time.Minute == 0 {
			return counted(int(d/time.Minute), "minute")
		}
		return fmt.Sprintf("%g s", d.Seconds())
	}
	zones := l.groupBy(func(m *member) string { return m.Zone })
	whole := slices.DeleteFunc(l.lostZones(), func(name string) bool { return len(zones[name]) < 2 })
	if l.open || len(whole) == 0 {
		return "after " + text(wait)
	}
	return fmt.Sprintf("after %s for zone %s, which is away as a whole, and otherwise after %s", text(placement.ZoneWaits*wait), listed(quoted(whole), "or"), text(wait))
}

// checkQuota returns a check if the quota is used up or soon will be. short is false if there is nothing to
// report. usedUp says that keys are refused already.
func checkQuota(kept, quota int64, usedUp bool) (check client.Check, short bool) {
	const mebibyte = 1 << 20
	switch {
	case !usedUp && (quota == 0 || kept < quota-quota/10):
		return client.Check{}, false
	case !usedUp && kept < quota:
		return here(Odd("disk", "give this peer a larger --quota, or delete keys", "%.1f MiB of a quota of %.1f MiB are used; new keys are refused when it is full",
			float64(kept)/mebibyte, float64(quota)/mebibyte), ""), true
	default:
		return here(Broken("disk", "give this peer a larger --quota, or delete keys: ordered keys free their space at once, and plain keys after 10 minutes",
			"%.1f MiB are kept, and the quota is %.1f MiB: new keys are refused", float64(kept)/mebibyte, float64(quota)/mebibyte), ""), true
	}
}

package report

import (
	"cmp"
	"slices"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/placement"
)

// checkCopies says whether all keys of the ring have their copies.
func checkCopies(s client.Status, h client.Health) client.Check {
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
		return here(Odd("keys", "peer peers (to see who is missing); the ring makes new copies after 30 s", "%d of %d keys here have too few copies", s.UnderReplicated, s.Keys), "peer peers")
	case h.Lacking > 0:
		return here(Odd("keys", "peer peers (to see who is missing, and where); the ring makes new copies after 30 s", "%d keys at other peers have too few copies", h.Lacking), "peer peers")
	case slices.ContainsFunc(s.Blockers, func(b client.Blocker) bool { return b.Why != "" }):
		return here(Odd("keys", "peer status (says why); peer doctor at the peers that it names", "%d deleted keys cannot be purged, because some peers refuse", s.Deleted), "peer status")
	case len(s.Blockers) > 0:
		return here(Odd("keys", "peer forget "+s.Blockers[0].Peer+" (if it is gone for good)", "%d deleted keys cannot be purged, because some peers are unreachable", s.Deleted), "peer forget "+s.Blockers[0].Peer)
	default:
		return Fine("keys", "%d here, all with their copies", s.Keys)
	}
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
		return here(Broken("disk", "give this peer a larger --quota, or delete keys, which frees their space after 10 minutes",
			"%.1f MiB are kept, and the quota is %.1f MiB: new keys are refused", float64(kept)/mebibyte, float64(quota)/mebibyte), ""), true
	}
}

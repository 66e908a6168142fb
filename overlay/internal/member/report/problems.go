package report

import (
	"errors"
	"fmt"
	"slices"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/placement"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
)

// olderReserve is the free space below which peers of earlier releases refuse new keys. They do not report that they do.
const olderReserve = 128 << 20

// problems returns the Problems of the ring's health, those first that make calls fail.
func (rp *Reporter) problems(s Survey) []client.Check {
	all := slices.Concat(emptyProblems(s), rp.silenceProblems(s), rp.roomProblems(s), rp.logProblems(s))
	for _, p := range s.peers {
		if p.report == nil {
			continue
		}
		for _, f := range p.report.Problems { // each replica of a table or stream reports the same
			c := here(checkOf(f), f.Command)
			i := slices.IndexFunc(all, func(o client.Check) bool { return o.Name == c.Name && o.About == c.About })
			if i < 0 {
				all = append(all, c)
			} else if f.Fails {
				all[i] = c
			}
		}
	}
	sortChecks(all)
	rp.nameRemedies(all)
	return all
}

// refusal returns why this peer refuses new keys, or "" if it takes them.
func (rp *Reporter) refusal() string {
	d := rp.replica.Disk
	switch fault := d.Fault(); {
	case fault != nil && !errors.Is(fault, disk.ErrFull): // the free space tells whether the disk is still full
		return "the disk fails"
	case d.Room().Disk <= 0:
		return "the disk is full"
	case rp.quotaUsedUp():
		return "the quota is used up"
	default:
		return ""
	}
}

// quotaUsedUp reports whether this peer refuses keys because of its quota. The last bytes of a quota are seldom filled, so a
// nearly full one counts if a key was refused within the last minute, unless a twentieth of the quota was freed since.
func (rp *Reporter) quotaUsedUp() bool {
	kept, quota := rp.replica.Disk.Totals().Bytes, rp.replica.Policy.Quota
	refused := rp.replica.Shortage.Recently() && rp.replica.Shortage.Freed() <= quota/20
	return quota > 0 && kept >= quota || nearQuota(kept, quota) && refused
}

// nearQuota reports whether so little of a quota is left that a write may not fit.
func nearQuota(kept, quota int64) bool {
	return quota > 0 && quota-kept <= max(quota/10, store.MaxValue)
}

// fullPeers returns the peers that refuse new keys. The leader of a log refuses them for all its replicas, which do not learn of it.
// So once a peer has refused keys for its quota, the others count whose quotas are nine tenths full.
func (s Survey) fullPeers() map[chord.PeerID]bool {
	byQuota := slices.ContainsFunc(s.peers, func(p heard) bool {
		return p.report != nil && p.report.Full && nearQuota(p.report.Bytes, p.report.Quota)
	})
	full := make(map[chord.PeerID]bool)
	for _, p := range s.peers {
		switch r := p.report; {
		case r == nil:
		case r.Full, r.Quota > 0 && (r.Bytes >= r.Quota || byQuota && r.Bytes >= r.Quota-r.Quota/10), !r.Examined && r.Free >= 0 && r.Free < olderReserve:
			full[p.ID] = true
		}
	}
	return full
}

// roomProblems names the peers that refuse new keys. That is a failure if the other voters of some shard are no majority.
func (rp *Reporter) roomProblems(s Survey) []client.Check {
	full := s.fullPeers()
	if len(full) == 0 {
		return nil
	}
	c := Odd("disk", "free space or raise --quota there, delete keys, or add a peer with room; peer doctor says which of these helps", "")
	for id := range full {
		c.Peers = append(c.Peers, rp.mesh.DisplayName(id))
	}
	slices.Sort(c.Peers)
	c.Detail = fmt.Sprintf("the disk or the quota is full at %s, or the disk fails", someOf(c.Peers))
	if rp.needsOneOf(full) {
		c.State, c.Detail = client.CheckFail, "new keys are refused: "+c.Detail
	}
	return []client.Check{atPeers(c, "")}
}

// silenceProblems names the peers that do not answer, if some shard has no majority without them. Once the ring has dropped them,
// Health.Unavailable tells of it.
func (rp *Reporter) silenceProblems(s Survey) []client.Check {
	silent := make(map[chord.PeerID]bool)
	var names []string
	for _, p := range s.peers {
		if p.err != nil {
			silent[p.ID], names = true, append(names, rp.mesh.DisplayName(p.ID))
		}
	}
	if len(silent) == 0 || !rp.needsOneOf(silent) {
		return nil
	}
	slices.Sort(names)
	c := Broken(KindKeys, "start or continue these peers, or repair the network to them", "some keys have no majority of replicas that answer: %s did not", someOf(names))
	c.Peers = names
	return []client.Check{atPeers(c, "")}
}

// needsOneOf reports whether some shard has a majority of voters in the ring, and none without these peers.
func (rp *Reporter) needsOneOf(peers map[chord.PeerID]bool) bool {
	for id := range rp.replica.Shards.All() {
		c := rp.replica.Shards.Config(id)
		_, lacksNow := placement.MissingVoters(c, rp.mesh.Present)
		_, lacksThen := placement.MissingVoters(c, func(v store.Voter) bool { return rp.mesh.Present(v) && !peers[v.Peer] })
		if lacksThen > 0 && lacksNow == 0 {
			return true
		}
	}
	return false
}

package report

import (
	"errors"
	"fmt"
	"slices"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/placement"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
)

// olderReserve is the free space below which peers of earlier releases refuse new keys. They do not report that they do.
const olderReserve = 128 << 20

// problems returns the Problems of the ring's health, those first that make calls fail.
func (n *Reporter) problems(s Survey) []client.Check {
	all := append(n.roomProblems(s), n.logProblems(s)...)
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
	n.nameRemedies(all)
	return all
}

// refusal returns why this peer refuses new keys, or "" if it takes them.
func (n *Reporter) refusal() string {
	d := n.replica.Disk
	free, known := d.Free()
	switch fault := d.Fault(); {
	case fault != nil && !errors.Is(fault, disk.ErrFull): // the free space tells whether the disk is still full
		return "the disk fails"
	case known && free < d.Reserve():
		return "the disk is full"
	case n.quotaUsedUp():
		return "the quota is used up"
	default:
		return ""
	}
}

// quotaUsedUp reports whether this peer refuses keys because of its quota. The last bytes of a quota are seldom filled, so a
// nearly full one counts if a key was refused within the last minute.
func (n *Reporter) quotaUsedUp() bool {
	kept, quota := n.replica.Disk.Totals().Bytes, n.replica.Policy.Quota
	return quota > 0 && (kept >= quota || quota-kept <= max(quota/10, store.MaxValue) && n.replica.Shortage.Recently())
}

// fullPeers returns the peers that refuse new keys.
func (s Survey) fullPeers() map[chord.PeerID]bool {
	full := make(map[chord.PeerID]bool)
	for _, p := range s.peers {
		r := p.report
		if r != nil && (r.Full || !r.Examined && (r.Free >= 0 && r.Free < olderReserve || r.Quota > 0 && r.Bytes >= r.Quota)) {
			full[p.ID] = true
		}
	}
	return full
}

// roomProblems names the peers that refuse new keys. That is a failure if the other voters of some shard are no majority.
func (n *Reporter) roomProblems(s Survey) []client.Check {
	full := s.fullPeers()
	if len(full) == 0 {
		return nil
	}
	c := Odd("disk", "free space or raise --quota there, or delete keys; peer doctor says which of these helps", "")
	for id := range full {
		c.Peers = append(c.Peers, n.mesh.DisplayName(id))
	}
	slices.Sort(c.Peers)
	c.Detail = fmt.Sprintf("the disk or the quota is full at %s, or the disk fails", someOf(c.Peers))
	for id := range n.replica.Shards.All() {
		config := n.replica.Shards.Config(id)
		_, without := placement.MissingVoters(config, n.mesh.Present)
		_, with := placement.MissingVoters(config, func(v store.Voter) bool { return n.mesh.Present(v) && !full[v.Peer] })
		if with > 0 && without == 0 {
			c.State, c.Detail = client.CheckFail, "new keys are refused: "+c.Detail
			break
		}
	}
	return []client.Check{atPeers(c, "")}
}

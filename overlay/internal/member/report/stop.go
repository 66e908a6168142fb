package report

import (
	"fmt"
	"time"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/placement"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/store"
)

// votesSoon is the time within which peers have to get votes for it to be worth waiting for them.
const votesSoon = time.Minute

// judgeStop decides whether this peer may be stopped without making keys unavailable.
func (rp *Reporter) judgeStop(h *client.Health, s Survey) {
	suffers, few := false, true               // suffers: some shard would lose its majority. few: that is so only because its namespaces have few replicas
	juniors, votes := false, time.Duration(0) // juniors: some shard waits until its new peers get votes. votes: how long that takes
	view, fences, tenure := rp.mesh.View(), rp.replica.Fences.Count(), rp.replica.Tenure.Known()
	full := s.fullPeers()
	for id := range rp.replica.Shards.All() {
		c := rp.replica.Shards.Config(id)
		if !c.IsMember(rp.mesh.Self) {
			continue
		}
		next := c.Next
		if replica.IsGrowing(c) {
			c.Next = nil // the present voters can end the change if the new peers are gone
		}
		others := func(v store.Voter) bool {
			return v != rp.mesh.Self && rp.mesh.Present(v) && !view.Suspect(v.Peer) && !full[v.Peer] && s.logs[id].isWhole(v.Peer)
		}
		if missing, _ := placement.MissingVoters(c, others); len(missing) == 0 {
			continue
		}
		keys := rp.shardHere(id, c, fences[id]).Keys
		if keys == 0 && id.Bank(rp.mesh.Ring.Shards) != 0 {
			continue // this bank holds no keys
		}
		suffers = true
		h.StopKeys += keys
		if len(next) > len(c.Voters) {
			in := tenure.VotesIn(next, rp.kv.Replicas(id))
			juniors, votes = true, max(votes, in)
			few = few && in.Abs() > votesSoon // otherwise the change is about to happen
			continue
		}
		if missing, _ := placement.MissingVoters(c, func(v store.Voter) bool { return v != rp.mesh.Self }); len(missing) == 0 || min(rp.kv.Replicas(id), h.Peers) > 2 {
			few = false
		}
	}
	h.MayStop, h.NeedsPeers = !suffers && len(h.Silent) == 0, suffers && few
	switch {
	case h.MayStop:
	case !suffers:
		h.StopWhy = "other peers do not answer"
	case juniors && (h.Peers > 2 || !few):
		h.StopWhy = "the peers that could stand in are new: they have copies, and get votes when they have stayed for longer"
		if votes > 0 {
			h.StopWhy = fmt.Sprintf("the peers that could stand in are new: they have copies, and get votes in %v", max(votes.Round(time.Second), time.Second))
		}
	case !few:
		h.StopWhy = "their other replicas are away, or not ready"
	case h.Peers < 3:
		h.StopWhy = fmt.Sprintf("the ring has %s; from 3 on, keys can be read and written while one is stopped", peersText(h.Peers))
	default:
		h.StopWhy = "their namespaces have fewer than 3 replicas (peer ns ls shows how many)"
	}
}

// peersText returns a number of peers for people.
func peersText(n int) string {
	if n == 1 {
		return "1 peer"
	}
	return fmt.Sprintf("%d peers", n)
}

package placement

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// deadPeer is a peer of which the operator says that it will not come back.
type deadPeer struct {
	id     chord.PeerID
	name   string        // if it is known
	voters []store.Voter // its incarnations that do not answer
	shards int           // how many shards it has a seat in
}

// deadPeers finds the peers that the operator named, among the members of all configurations that this
// peer knows, and the missing peers whose seats others have taken. It refuses one that is in the ring.
func (pl *Placement) deadPeers(names []string) ([]deadPeer, error) {
	if len(names) == 0 {
		return nil, mesh.Usage("forget: no peer is named")
	}
	// A peer that came back without its disk has another incarnation, and may have seats under several.
	seats := make(map[chord.PeerID]*deadPeer)
	for id := range pl.replica.Shards.All() {
		seated := make(map[chord.PeerID]bool)
		for _, v := range pl.replica.Shards.Config(id).Members() {
			p := seats[v.Peer]
			if p == nil {
				p = &deadPeer{id: v.Peer, name: pl.mesh.NameOf(v.Peer)}
				seats[v.Peer] = p
			}
			if !slices.Contains(p.voters, v) {
				p.voters = append(p.voters, v)
			}
			if !seated[v.Peer] {
				seated[v.Peer] = true
				p.shards++
			}
		}
	}
	for _, p := range pl.Away() {
		if seats[p.ID] == nil { // the incarnation of a peer that was never seen is not known, and no voter has 0
			seats[p.ID] = &deadPeer{id: p.ID, name: p.Name, voters: []store.Voter{{Peer: p.ID, Incarnation: max(p.Incarnation, 1)}}}
		}
	}
	var list []deadPeer
	for _, name := range names {
		id, err := pl.deadPeerNamed(name, seats)
		if err != nil {
			return nil, err
		}
		p := seats[id]
		if p.voters = slices.DeleteFunc(p.voters, pl.mesh.Present); len(p.voters) == 0 {
			return nil, &client.Error{
				Code: client.CodeUsage, Message: fmt.Sprintf("forget %s: the peer is in the ring", name),
				Fix: "peer leave (on its host), or stop it first",
			}
		}
		if !slices.ContainsFunc(list, func(other deadPeer) bool { return other.id == id }) {
			list = append(list, *p)
		}
	}
	return list, nil
}

// deadPeerNamed returns which of the members of shards has a name or ID. A peer that is away goes
// before one in the ring, which may have taken over the name of the peer that it replaced.
func (pl *Placement) deadPeerNamed(name string, seats map[chord.PeerID]*deadPeer) (chord.PeerID, error) {
	var away, here []chord.PeerID
	for id, p := range seats {
		switch {
		case !mesh.MatchesPeer(name, pl.mesh.FormatID(id), p.name) && !(id == pl.mesh.Self.Peer && name == pl.mesh.Name()):
		case slices.ContainsFunc(p.voters, func(v store.Voter) bool { return !pl.mesh.Present(v) }):
			away = append(away, id)
		default:
			here = append(here, id)
		}
	}
	found := away
	if len(away) == 0 {
		found = here
	}
	switch len(found) {
	case 0:
		return "", &client.Error{
			Code: client.CodeNotFound, Message: fmt.Sprintf("forget %s: no peer in the ring, or missing from it, has that name, or an ID that is, begins or ends like that", name),
			Fix: "peer peers (shows names and IDs, also of peers that are gone)",
		}
	case 1:
		return found[0], nil
	}
	return "", pl.mesh.Ambiguous("forget", name, found)
}

// PlanForget does the work of Node.PlanForget, where it is documented.
func (pl *Placement) PlanForget(ctx context.Context, peers ...string) (client.ForgetPlan, error) {
	held := pl.Survey(ctx)
	named, err := pl.deadPeers(peers)
	if err != nil {
		return client.ForgetPlan{}, err
	}
	return pl.planForget(held, named), pl.mesh.OrClosed(ctx.Err())
}

// planForget says what forgetting some peers would mean. held has what the peers that are there say of their shards, and so
// how many keys would be left.
func (pl *Placement) planForget(held map[store.ShardID]wire.ShardReport, named []deadPeer) client.ForgetPlan {
	var plan client.ForgetPlan
	var voters []store.Voter
	for _, p := range named {
		known := pl.mesh.LastKnown(p.id)
		plan.Peers = append(plan.Peers, client.MissingPeer{ID: known.ID, Name: cmp.Or(known.Name, p.name), Since: known.Since, Shards: p.shards, Emptied: pl.emptied(p.voters[0])})
		voters = append(voters, p.voters...)
	}
	for id := range pl.replica.Shards.All() {
		if slices.ContainsFunc(pl.replica.Shards.Config(id).Members(), func(v store.Voter) bool { return slices.Contains(voters, v) }) {
			plan.Shards++
		}
	}
	var others []blockedShard // with the members that such a shard waits for besides
	for _, id := range pl.blockedBy(voters) {
		c := pl.replica.Shards.Config(id)
		risk := client.ShardAtRisk{Shard: int(id), Keys: held[id].Keys, Since: pl.lostMajority(c)}
		var missing []store.Voter
		for _, v := range c.Members() {
			if pl.mesh.Present(v) {
				risk.Left++
			} else if !slices.Contains(voters, v) && !pl.Forgotten.forced(v) {
				missing = append(missing, v)
			}
		}
		plan.Keys += risk.Keys
		plan.Ordered = append(plan.Ordered, held[id].Ordered...)
		plan.AtRisk = append(plan.AtRisk, risk)
		others = append(others, blockedShard{missing: missing})
	}
	slices.Sort(plan.Ordered)
	plan.Ordered = plan.Ordered[:min(len(plan.Ordered), maxOrdered)]
	plan.Force = len(plan.AtRisk) > 0
	if waits := pl.missingOf(others); len(waits) > 0 {
		plan.Waits = waits
	}
	slices.SortFunc(plan.AtRisk, func(a, b client.ShardAtRisk) int { return cmp.Compare(a.Shard, b.Shard) })
	return plan
}

// lostMajority returns when a configuration lost its majority, or the zero time if that is not known. A set of voters loses
// it with the first one that goes while no spare ones are left, and a joint configuration with the first of its two sets.
func (pl *Placement) lostMajority(c store.Config) (lost time.Time) {
	for _, set := range [2][]store.Voter{c.Voters, c.Next} {
		var went []time.Time
		for _, v := range set {
			if !pl.mesh.Present(v) {
				went = append(went, pl.mesh.LastKnown(v.Peer).Since)
			}
		}
		spare := len(set) - store.Majority(len(set)) // may be away
		if len(set) == 0 || len(went) <= spare {
			continue
		}
		slices.SortFunc(went, time.Time.Compare)
		if at := went[spare]; !went[0].IsZero() && (lost.IsZero() || at.Before(lost)) {
			lost = at
		}
	}
	return lost
}

// refuseForget is the error for an operator who did not say force: it tells what may be lost.
func (pl *Placement) refuseForget(ctx context.Context, named []deadPeer, short []store.ShardID) error {
	plan := pl.planForget(pl.Survey(ctx), named)
	names := make([]string, 0, len(plan.Peers))
	for _, p := range plan.Peers {
		names = append(names, p.ID)
	}
	start := "start the peers that are down (peer peers shows who is there)"
	if slices.ContainsFunc(plan.Peers, func(p client.MissingPeer) bool { return p.Emptied }) {
		start += ", and " + salvageFirst
	}
	return &client.Error{
		Code: client.CodeQuorumLost,
		Message: fmt.Sprintf("forget %s: %d shards would be left without a majority of their voters, and what was acknowledged there may be lost as far as the replicas that are left do not hold it (they hold %d keys)",
			strings.Join(names, " "), len(short), plan.Keys),
		Fix: start + "; if none will come back: peer forget --force " + strings.Join(names, " "),
	}
}

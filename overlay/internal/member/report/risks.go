package report

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// enoughPeers is the size from which a ring can do without any one peer.
const enoughPeers = 3

// Risks implements Node.Risks. It calls only the peers that the ring seems to depend on, and those at which a fix is carried out.
func (rp *Reporter) Risks(ctx context.Context, spec client.RiskSpec) ([]client.Check, error) {
	bounded, cancel := context.WithTimeout(ctx, relianceTime)
	defer cancel()
	var voters []client.Check
	var wg sync.WaitGroup
	wg.Go(func() { voters = rp.votersRisk(bounded, spec.Leaving) })
	inviter := rp.inviterRisk(bounded, spec.Leaving)
	wg.Wait()
	if spec.Leaving {
		// A warning of the keys' only voter says already if too few peers remain.
		after := rp.layoutOf(nil, nil, Survey{}).checkLeave(rp.mesh.Self.Peer)
		voters = append(voters, slices.DeleteFunc(after, func(c client.Check) bool { return c.Name == "voters" && len(voters) > 0 })...)
	}
	return append(voters, inviter...), rp.mesh.OrClosed(ctx.Err())
}

// votersRisk warns of a peer without which some shards have no majority, since other peers have no votes yet. One promotion helps
// all shards, so it names one such peer.
func (rp *Reporter) votersRisk(ctx context.Context, leaving bool) []client.Check {
	if rp.mesh.View().Len() < enoughPeers {
		return nil
	}
	for _, id := range rp.neededVoters() {
		// Only that peer knows for sure. This one may hold old configurations, and has not seen who came before it.
		r, err := rp.askReliance(ctx, id)
		if err != nil || !r.Needed {
			continue
		}
		c := Odd("voters", "", "the keys depend on %s: while it is away, they can be neither read nor written", rp.mesh.DisplayName(id))
		// The leave of the needed peer waits for the votes of others, so it can still promote them. Another peer is gone by then.
		var without chord.PeerID
		if leaving && id != rp.mesh.Self.Peer {
			without, r.Waiting = rp.mesh.Self.Peer, rp.replaceSelf(r.Waiting, id)
		}
		switch due := r.VotesIn.Round(time.Second); {
		case leaving && len(rp.lasting(rp.mesh.Self.Peer)) < enoughPeers:
			c.Detail += ". After this leave the ring has too few peers to do without any"
			c.Fix = "add peers that stay, and make them servers"
		case len(r.Older) > 0 && (r.VotesIn > 0 || len(r.Waiting) == 0):
			c.Detail += ". That lasts for up to a day, since peers of an earlier release know no servers"
			c.Fix = "upgrade " + rp.namesOf(r.Older) + "; peer doctor then says which peers to promote"
		case len(r.Waiting) < enoughPeers-1:
			c.Detail += ". Too few other peers can keep copies: they are away, full, or leaving"
			c.Fix = "bring the other peers back or make room at them, or add peers that stay"
		case r.VotesIn <= 0:
			c.Detail += fmt.Sprintf(". That ends as soon as %s have their copies", rp.namesOf(r.Waiting))
			c.Fix = "peer wait --for well"
			c = rp.at(c, rp.mesh.Self.Peer, "", c.Fix)
		default:
			c.Detail += fmt.Sprintf(". That ends in %v, at %s, or as soon as %s are servers",
				max(due, time.Second), rp.mesh.Now().Add(due).UTC().Format(time.RFC3339), rp.namesOf(r.Waiting))
			c = rp.advisePromotion(ctx, c, id, without, r.Waiting)
		}
		return []client.Check{c}
	}
	return nil
}

// replaceSelf returns peers with another one in the place of this peer, if the ring has one beside the needed peer.
func (rp *Reporter) replaceSelf(peers []chord.PeerID, needed chord.PeerID) []chord.PeerID {
	i := slices.Index(peers, rp.mesh.Self.Peer)
	if i < 0 {
		return peers
	}
	peers = slices.Delete(peers, i, i+1)
	for _, p := range rp.lasting(rp.mesh.Self.Peer) {
		if p.ID != needed && !slices.Contains(peers, p.ID) {
			return append(peers, p.ID)
		}
	}
	return peers
}

// advisePromotion gives a check the command that makes servers of the peers that wait for votes beside the needed one. The
// command is not for the peer without.
func (rp *Reporter) advisePromotion(ctx context.Context, c client.Check, needed, without chord.PeerID, waiting []chord.PeerID) client.Check {
	place := rp.mesh.Self.Peer
	if place == without {
		place = needed
	}
	if rp.access.IsClosed() {
		able := slices.DeleteFunc(rp.lasting(without), func(p chord.Peer) bool { return !rp.access.IsInviter(p.ID) || p.Level < wire.LevelSites })
		if len(able) == 0 {
			c.Fix = "start or upgrade an inviter; peer doctor then says which peers to promote"
			return c
		}
		place = able[max(slices.IndexFunc(able, func(p chord.Peer) bool { return p.ID == needed }), 0)].ID
	}
	command := "peer promote"
	for _, id := range waiting {
		if id == place {
			id = needed // no peer promotes itself, and the majority is the same with the needed one
		}
		if !rp.mesh.IsServer(id) {
			command += " " + rp.mesh.WordFor(id)
		}
	}
	if command == "peer promote" { // the needed peer is about to hear that they are servers
		c.Fix = "peer wait --for well"
		return rp.at(c, rp.mesh.Self.Peer, "", c.Fix)
	}
	r, _ := rp.askReliance(ctx, place) // the command is right without the home, too
	c.Fix = command
	return rp.at(c, place, r.Home, command)
}

// inviterRisk warns if no peer of a closed ring can invite, or only one of three or more.
func (rp *Reporter) inviterRisk(ctx context.Context, leaving bool) []client.Check {
	if !rp.access.IsClosed() {
		return nil
	}
	var without chord.PeerID
	if leaving {
		without = rp.mesh.Self.Peer
	}
	peers := rp.lasting(without)
	var inviters, others []chord.Peer
	for _, p := range peers {
		if rp.access.IsInviter(p.ID) {
			inviters = append(inviters, p)
		} else {
			others = append(others, p)
		}
	}
	if len(others) == 0 || len(inviters) > 1 || len(inviters) == 1 && len(peers) < enoughPeers {
		return nil
	}
	next, place := others[0], others[0]
	c := Odd("inviter", "", "no peer that may invite is running: no peer can join the ring, and none can be revoked")
	if len(inviters) == 1 {
		place = inviters[0]
		c.Detail = fmt.Sprintf("only %s may invite: while it is away, no peer can join the ring. That lasts until there is another inviter", rp.mesh.DisplayName(place.ID))
	} else if leaving && rp.access.CanInvite() {
		c.Detail = fmt.Sprintf("%s is the last peer that may invite: after it has left, no peer can join the ring", rp.mesh.DisplayName(without))
	}
	if older := slices.DeleteFunc(slices.Compact([]chord.PeerID{place.ID, next.ID}), func(id chord.PeerID) bool { return !rp.isOlder(id) }); len(older) > 0 {
		c.Fix = "upgrade " + rp.namesOf(older) + "; peer doctor then says how to make an inviter"
		return []client.Check{c}
	}
	command := "peer promote --inviter " + rp.mesh.WordFor(next.ID)
	r, err := rp.askReliance(ctx, place.ID)
	c.Fix = command
	if !r.RingKey && (err == nil || len(inviters) == 0) {
		c.Fix = fmt.Sprintf("copy %s into %s, then run %s", rp.ringKeyAt(), cmp.Or(r.Home, "the home"), command)
	}
	for _, p := range rp.Away() {
		if rp.access.IsInviter(p.ID) {
			c.Detail += fmt.Sprintf("; the inviter %s is away, and starting it helps too", cmp.Or(p.Name, rp.mesh.DisplayName(p.ID)))
			break
		}
	}
	return []client.Check{rp.at(c, place.ID, r.Home, command)}
}

// ringKeyAt says where the operator finds the ring's key.
func (rp *Reporter) ringKeyAt() string {
	if rp.access.HasRingKey() && rp.home() != "" {
		return rp.mesh.Home.Path(bootstrap.RingKeyFile) + " of " + rp.mesh.DisplayName(rp.mesh.Self.Peer)
	}
	return bootstrap.RingKeyFile + " from the home that made the ring"
}

// at returns the check with a remedy that is carried out at one peer, whose home is given if it is known.
func (rp *Reporter) at(c client.Check, peer chord.PeerID, home, command string) client.Check {
	c.Remedy = &client.Remedy{At: []string{rp.mesh.DisplayName(peer)}, Here: peer == rp.mesh.Self.Peer, Command: command, Home: home}
	return c
}

func (rp *Reporter) namesOf(peers []chord.PeerID) string {
	names := make([]string, len(peers))
	for i, id := range peers {
		names[i] = rp.mesh.DisplayName(id)
	}
	if len(names) == 2 {
		return strings.Join(names, " and ")
	}
	return mesh.JoinNames(names)
}

package report

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
)

// cause is why the loss of a zone or a host would stop shards, and what helps.
type cause struct{ why, fix string }

// causeKey is all that the cause depends on, of a shard and a domain.
type causeKey struct {
	check  string // checkOfZones or checkOfHosts
	copies int    // replicas that the shard is meant to have
	away   bool   // the shard would go on if all its other voters were there
	full   bool   // only writes would stop, since some of the other voters are full
}

const (
	fixOpen  = "move the data to a closed ring: peer backup FILE here; peer init and peer run in a new home; peer restore FILE there"
	fixOlder = "upgrade these peers, and start each with its --zone: docs/upgrades.md"
	fixFull  = "free space or raise --quota there, delete keys, or add a peer with room to the same zone"
	// fixYoung gets its command from adviseZones.
	fixYoung = "promote the peers that are meant to stay, or wait"
)

// causeOf finds the cause. Where there are several, it returns the one to end first.
func (l *layout) causeOf(k causeKey) cause {
	switch {
	case k.full:
		return cause{"there is no room for them at " + someOf(namesOf(l.members, func(m *member) bool { return m.full })), fixFull}
	case k.away:
		return cause{"other replicas of them are away now", "start the peers that are away; or wait until others have their copies: peer wait --for well"}
	case k.copies < 3 && k.copies == l.replicas:
		return cause{
			fmt.Sprintf("the ring keeps %s of each key, and it takes 3 to go on without one", counted(k.copies, "replica")),
			"keep what has to go on in a new namespace with more replicas: peer ns set NAME --n 3",
		}
	case k.copies < 3:
		return cause{
			"they have fewer than 3 replicas, so each one is needed",
			"peer ns ls (shows the replicas); move what has to go on to a new namespace with 3 or more",
		}
	}
	need := domainsFor(k.copies)
	if k.check == checkOfHosts {
		return l.causeAtHosts(k.copies, need)
	}
	zones, older := l.zonesAndLoners(), namesOf(l.members, (*member).older)
	switch {
	case l.open:
		return cause{"an open ring ignores zones, since anybody could claim one", fixOpen}
	case len(zones) < need:
		return l.tooFewZones(len(zones), k.copies, need)
	case len(older) > 0:
		return cause{"zones do not count near peers of an older release: " + someOf(older), fixOlder}
	}
	if c, ok := l.tooNew(zones, need); ok {
		return c
	}
	var short []string
	for _, z := range zones {
		if !slices.ContainsFunc(z, func(m *member) bool { return !m.Short }) {
			short = append(short, cmp.Or(z[0].Zone, z[0].Name))
		}
	}
	if len(zones)-len(short) < need {
		return cause{"all peers of " + someOf(quoted(short)) + " are short of room", "give them room, or add a peer there"}
	}
	return cause{
		"their shards have not moved to the other zones yet",
		"peer wait --for well. If the finding stays, the smallest zone has too few peers for a ring of this size: add some there",
	}
}

// domainsFor returns how many zones or hosts three or more replicas need to go on without any one. Each may have as many replicas
// as a majority can do without.
func domainsFor(copies int) int {
	spare := copies - store.Majority(copies)
	return (copies + spare - 1) / spare
}

// causeAtHosts returns why replicas share a host. It takes a number of hosts to go on without any one.
func (l *layout) causeAtHosts(copies, need int) cause {
	c := cause{
		"several replicas are on one host, since its peers have no zone in common",
		"restart each peer with the name of its host or site as its zone: peer run --zone NAME",
	}
	if hosts := len(l.hosts()); hosts < need {
		c.why = fmt.Sprintf("the peers are on %d hosts, and %d replicas need %d to go on without one", hosts, copies, need)
		c.fix = "add peers on another host, and " + c.fix
	}
	if l.open {
		c.fix = "an open ring ignores zones, so " + fixOpen + "; then " + c.fix
	}
	return c
}

// tooFewZones returns the cause for a ring that has fewer zones than a number of replicas need.
func (l *layout) tooFewZones(zones, copies, need int) cause {
	c := cause{
		fmt.Sprintf("the ring has %s, and %d replicas need %d to go on without one", counted(zones, "zone"), copies, need),
		"add peers in another zone: peer invite --server, then peer run --join TOKEN --zone NAME there",
	}
	if zones == 2 && need == 3 {
		c.why = "the ring has 2 zones, so one of them has the majority of each key's replicas; it takes 3 to go on without any one"
	}
	if lost := l.lostZones(); len(lost) > 0 {
		c.fix = "bring zone " + listed(quoted(lost), "or") + " back, or " + c.fix
	}
	return c
}

// zonesAndLoners returns the members that stay, by zone. Each member without a zone is a zone of its own, as it is for placement.
func (l *layout) zonesAndLoners() (zones [][]*member) {
	named := l.groupBy((*member).zone)
	for _, name := range slices.Sorted(maps.Keys(named)) {
		zones = append(zones, named[name])
	}
	for _, m := range l.members {
		if m.stays() && m.Zone == "" {
			zones = append(zones, []*member{m})
		}
	}
	return zones
}

// tooNew returns the cause if the peers of some zones have to stay longer before they get enough votes. Elders are the majority
// of each shard, so they have to be in two zones. The other seats need peers that are past their trial, in all needed zones.
func (l *layout) tooNew(zones [][]*member, need int) (cause, bool) {
	// soonest returns the least wait of each zone, in rising order.
	soonest := func(wait func(*member) time.Duration) (waits []time.Duration) {
		for _, z := range zones {
			waits = append(waits, wait(slices.MinFunc(z, func(a, b *member) int { return cmp.Compare(wait(a), wait(b)) })))
		}
		slices.Sort(waits)
		return waits
	}
	elders := soonest(func(m *member) time.Duration { return m.elderIn })[need-2]
	proven := soonest(func(m *member) time.Duration { return m.provenIn })[need-1]
	if max(elders, proven) == 0 {
		return cause{}, false
	}
	var old []string
	for _, z := range zones {
		if slices.ContainsFunc(z, (*member).elder) {
			old = append(old, cmp.Or(z[0].Zone, z[0].Name))
		}
	}
	why := "the peers of the other zones are newcomers"
	if elders > 0 && len(old) > 0 {
		why = "elders hold the majority of each key's replicas, and only zone " + listed(quoted(old), "and") + " has elders"
	}
	wait := max(elders, proven, time.Second).Round(time.Second)
	return cause{
		fmt.Sprintf("%s, until %s (in %v)", why, l.now.Add(wait).Local().Format(time.DateTime), wait),
		fixYoung,
	}, true
}

// adviseZones gives the checks with fixYoung the command that promotes the peers of the zones without elders.
func (rp *Reporter) adviseZones(ctx context.Context, l *layout, checks []client.Check) []client.Check {
	ctx, cancel := context.WithTimeout(ctx, relianceTime/2)
	defer cancel()
	var young []chord.PeerID
	var place chord.PeerID // at best an inviter that is not to be promoted itself
	for _, z := range l.zonesAndLoners() {
		old := slices.ContainsFunc(z, (*member).elder)
		for _, m := range z {
			if !old {
				young = append(young, m.ID)
			} else if place == "" || !rp.access.IsInviter(place) {
				place = m.ID
			}
		}
	}
	for i, c := range checks {
		if c.Fix != fixYoung {
			continue
		}
		checks[i] = rp.advisePromotion(ctx, c, cmp.Or(place, rp.mesh.Self.Peer), "", young[:min(len(young), maxNamed)])
		if strings.HasPrefix(checks[i].Fix, "peer promote") {
			checks[i].Fix += " (for peers that are meant to stay), or wait"
		}
	}
	return checks
}

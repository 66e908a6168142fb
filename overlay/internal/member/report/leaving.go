package report

import (
	"fmt"
	"slices"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/overlay/client"
)

// checkLeave warns if too few peers, zones or hosts remain after a member has left for the ring to do without any one of them.
// It takes the member for one that has begun to leave.
func (l *layout) checkLeave(id chord.PeerID) (all []client.Check) {
	self := l.byID[id]
	if self == nil {
		return nil
	}
	self.Weight = 0
	rest := namesOf(l.members, (*member).stays)
	if len(rest) == 0 || l.replicas < enoughPeers {
		return nil
	}
	const fix = "add peers that stay, and make them servers"
	switch len(rest) {
	case 1:
		return []client.Check{Odd("voters", fix, "after this leave only %s remains, with the only copy of each key", rest[0])}
	case 2:
		all = append(all, Odd("voters", fix,
			"after this leave only %s remain: the keys depend on both or on one of them, and can be neither read nor written while that peer is away", listed(rest, "and")))
	}
	need, named := domainsFor(l.replicas), l.groupBy((*member).zone)
	if zones := len(l.zonesAndLoners()); !l.open && zones < need && named[self.Zone] == nil && (self.Zone != "" || len(named) > 0) {
		last := fmt.Sprintf("%s is the last peer of zone %q", self.Name, self.Zone)
		if self.Zone == "" {
			last = self.Name + " counts as a zone of its own"
		}
		return append(all, Odd(checkOfZones, "add a server in its place, or in a new zone",
			"%s: after it has left, the ring has %s, and the loss of a zone can stop all keys", last, counted(zones, "zone")))
	}
	hosts := l.hosts()
	known := self.host != "" && !slices.ContainsFunc(l.members, func(m *member) bool { return m.host == "" })
	if known && len(hosts) < min(need, len(rest)) && hosts[self.host] == nil {
		all = append(all, Odd(checkOfHosts, "add a server on that host, or on a new one",
			"%s is the last peer of its host: after it has left, the peers are on %s, and the loss of a host can stop all keys", self.Name, counted(len(hosts), "host")))
	}
	return all
}

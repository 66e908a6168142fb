package report

import (
	"fmt"
	"math/bits"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
)

const (
	// fewSeats is the mean number of shards at a peer below which whole shards are too coarse for even shares. Above it, uneven
	// shares come from the positions of the peers, and more shards would not help.
	fewSeats = 16
	// ampleSeats is the mean that the doctor advises, so that the ring can grow.
	ampleSeats = 64
	// unevenSeats is how many times its share a peer must keep to be named.
	unevenSeats = 2
	// maxAdvised is the most shards that still leave room for the banks of all kinds of namespaces.
	maxAdvised = store.MaxShards / (store.MaxBank + 1)
)

// checkShards says whether the ring has outgrown its shards. It compares elders only, since others are meant to keep less, and
// those within one zone, since a small zone is meant to keep more.
func (l *layout) checkShards() []client.Check {
	peers := len(namesOf(l.members, (*member).stays))
	if peers <= l.replicas || l.shards*l.replicas >= fewSeats*peers {
		return nil
	}
	var idle []string
	var fullest *member
	most := 0.0
	for _, group := range l.groupBy(l.rivals) {
		var seats, weight float64
		for _, m := range group {
			seats, weight = seats+float64(m.seats), weight+float64(m.Weight)
		}
		for _, m := range group {
			if m.seats == 0 {
				idle = append(idle, m.Name)
			} else if times := float64(m.seats) / (seats * float64(m.Weight) / weight); times > most || times == most && m.Name < fullest.Name {
				fullest, most = m, times
			}
		}
	}
	advised := min(1<<bits.Len(uint(ampleSeats*peers/l.replicas-1)), max(maxAdvised, min(4*l.shards, store.MaxShards)))
	fix := fmt.Sprintf("the number of shards never changes, so move the data to a new ring: peer backup FILE here; "+
		"peer init --shards %d and peer run in a new home; peer restore FILE there. Until then, further peers add processors but little room", advised)
	outgrown := fmt.Sprintf("the ring has outgrown its %s", counted(l.shards, "shard"))
	switch {
	case len(idle) > 0:
		c := Odd("shards", fix, "%s: with %d replicas of each, no keys are left for %d of %d peers", outgrown, l.replicas, len(idle), peers)
		c.Peers = distinct(idle)
		return []client.Check{c}
	case most >= unevenSeats:
		c := Odd("shards", fix, "%s: they are too few for even shares among %d peers, and this one keeps %d of them, %.1f times its share", outgrown, peers, fullest.seats, most)
		c.Peers = []string{fullest.Name}
		return []client.Check{c}
	default:
		return nil
	}
}

// rivals names the group of members whose shares should be even. It is "" for a member that is meant to keep less, or has not told.
func (l *layout) rivals(m *member) string {
	switch {
	case !m.stays() || m.Short || m.elderIn > 0 || m.seats < 0:
		return ""
	case l.open:
		return "all"
	default:
		return "zone " + m.Zone
	}
}

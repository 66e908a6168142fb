package overlay

import (
	"cmp"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/member/access"
	"github.com/chorus-net/chorus/overlay/internal/member/ring"
	"github.com/chorus-net/chorus/store/disk"
)

// share returns what the peer takes of the ring.
func (c Config) share() ring.Share {
	return ring.Share{Positions: c.Positions, Weight: uint32(cmp.Or(c.Weight, chord.DefaultWeight)), Asked: c.Weight != 0}
}

// access returns which ring the peer is to be in, and how it gets there.
func (c Config) access() access.Config {
	return access.Config{
		Peers: c.Peers, Name: c.Name, Create: c.Create, Open: c.Open, Ring: c.Ring, Shards: c.Shards, Replicas: c.Replicas, Successors: c.Successors,
		Host: c.Host, Network: c.Network, GossipEvery: c.gossipEvery, GossipWith: c.compareWith,
	}
}

// data returns how the peer opens its disk.
func (c Config) data() disk.Options {
	o := disk.Options{Engine: disk.Engine(c.Engine), Quota: c.Quota, Logger: c.Logger, Segment: c.segment, Cache: c.cache}
	if c.Memory != nil {
		o.Memory = c.Memory.disk
	}
	return o
}

// openHome takes the home that the configuration says; nil if it says none.
func (c Config) openHome() (*bootstrap.Home, error) {
	switch {
	case c.Home != "":
		return bootstrap.OpenHome(c.Home)
	case c.Memory != nil:
		return c.Memory.home.Open()
	}
	return nil, nil
}

// policy returns for how long the peer waits before it replaces, compares and drops, and how much it keeps.
func (c Config) policy() replica.Policy {
	return replica.Policy{ReplaceAfter: c.ReplaceAfter, SeatAfter: c.SeatAfter, RepairEvery: c.RepairEvery, ReclaimAfter: c.ReclaimAfter, Quota: c.Quota}
}

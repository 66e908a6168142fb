package overlay

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/memnet"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
)

// zonesOf returns how many voters of a shard each zone has. Voters that are not among the nodes count under "".
func zonesOf(nodes []*Node, id store.ShardID) map[string]int {
	seats := make(map[string]int)
	for _, v := range newestConfig(nodes, id).Voters {
		zone := ""
		if i := slices.IndexFunc(nodes, func(n *Node) bool { return n.mesh.Self == v }); i >= 0 {
			zone = nodes[i].mesh.Zone
		}
		seats[zone]++
	}
	return seats
}

// spread reports whether the ring is these nodes and at rest, and the voters of each shard of each bank stand in a number of zones.
func spread(nodes []*Node, zones int) error {
	for id := range nodes[0].replica.Shards.All() {
		if seats := zonesOf(nodes, id); len(seats) != zones || seats[""] > 0 {
			return fmt.Errorf("shard %d has the voters %v", id, seats)
		}
		c := newestConfig(nodes, id)
		moves := func(n *Node) bool {
			return c.IsMember(n.mesh.Self) && (n.replica.Shards.Config(id).Epoch < c.Epoch || !n.placement.AtRest(id))
		}
		if !c.Stable() || len(c.Voters) != nodes[0].kv.Replicas(id) || slices.ContainsFunc(nodes, moves) {
			return fmt.Errorf("shard %d moves on from %+v", id, c)
		}
	}
	return sees(len(nodes), nodes...)
}

// remembered gives a peer a memory, so that it can start again.
func remembered(c *Config) { c.Memory = NewMemory() }

// again starts a peer that has stopped, with a zone as its setting, and puts it in the place of the old one.
func (s *sites) again(t *testing.T, old *Node, zone string, log *slog.Logger) *Node {
	t.Helper()
	cfg := old.cfg
	cfg.Zone, cfg.Peers, cfg.Create, cfg.Logger = zone, nil, false, log
	n, err := tryJoin(t, cfg)
	wait.NoError(t, err)
	for _, list := range append([][]*Node{s.all}, s.at...) {
		if i := slices.Index(list, old); i >= 0 {
			list[i] = n
		}
	}
	return n
}

// In its first minute a ring leaves full shards as they are, but not if they are all in one zone.
func TestZonesInNewbornRing(t *testing.T) { virtual(t, testZonesInNewbornRing) }

func testZonesInNewbornRing(t *testing.T) {
	const trial = 10 * time.Hour // so the ring is newborn for an hour, and no wait of the test outlasts that
	s := ringOnSites(t, memnet.Line{}, func(c *Config) { c.SeatAfter = trial }, 3, 1, 1)
	wait.Until(t, "every shard has all sites", func() error { return spread(s.all, 3) })
}

// A peer keeps its zone over a restart. If it gets another one, or none, it says so, and shards move with all their keys. Two zones,
// and a zone of one peer with a single position, get their seats.
func TestZoneChangesAtRestart(t *testing.T) { virtual(t, testZoneChangesAtRestart) }

func testZoneChangesAtRestart(t *testing.T) {
	s := ringOnSites(t, memnet.Line{}, func(c *Config) {
		if remembered(c); c.Name == "b2" {
			c.Weight = 1
		}
	}, 3, 2)
	wait.Until(t, "every shard has both sites", func() error { return spread(s.all, 2) })
	want := make(map[string]string)
	for i := range 40 {
		key := fmt.Sprint("key", i)
		want[key] = key
		mustPut(t, s.all[0], key, key)
	}
	for _, step := range []struct{ setting, zone, logged string }{
		{"", "b", ""}, {"c", "c", "zone=c was=b"}, {"", "c", ""}, {"none", "", `zone="" was=c`}, {"", "", ""},
	} {
		var log lockedBuffer
		wait.NoError(t, s.at[1][1].Close())
		n := s.again(t, s.at[1][1], step.setting, slog.New(slog.NewTextHandler(&log, nil)))
		if got := n.ring.Self().Zone; got != step.zone {
			t.Fatalf("with the setting %q the zone is %q, want %q", step.setting, got, step.zone)
		}
		if text := log.String(); strings.Contains(text, "has changed") != (step.logged != "") || !strings.Contains(text, step.logged) {
			t.Errorf("with the setting %q the log is:\n%s", step.setting, text)
		}
		if step.zone == "c" {
			wait.Until(t, "every shard has three zones", func() error { return spread(s.all, 3) })
			wantValues(t, n, want)
		}
	}
}

// In an open ring a zone has no effect, and the peer says so.
func TestZoneInOpenRing(t *testing.T) { virtual(t, testZoneInOpenRing) }

func testZoneInOpenRing(t *testing.T) {
	var log lockedBuffer
	n := joinTest(t, nil, Config{Zone: "a", Logger: slog.New(slog.NewTextHandler(&log, nil))})
	if zone := n.mesh.ZoneOf(n.mesh.Self.Peer); zone != "" || !strings.Contains(log.String(), "the zone has no effect") {
		t.Errorf("the zone is %q, and the log:\n%s", zone, log.String())
	}
}

// While a peer of an older release is near a shard, nothing moves for the sake of zones, and nothing moves back.
func TestZonesBesideOlderPeer(t *testing.T) { virtual(t, testZonesBesideOlderPeer) }

func testZonesBesideOlderPeer(t *testing.T) {
	s := ringOnSites(t, memnet.Line{}, nil, 3, 1, 0)
	level := func(level uint32) {
		older := s.at[0][1]
		wait.NoError(t, older.ring.Publish(t.Context(), func(p *chord.Peer) { p.Level = level }))
		wait.For(t, "all see the level", func() bool {
			return !slices.ContainsFunc(s.all, func(n *Node) bool { p, _ := n.mesh.View().Peer(older.mesh.Self.Peer); return p.Level != level })
		})
		wait.Until(t, "the ring is at rest", func() error { return alike(s.all, 3) })
	}
	wait.Until(t, "every shard has both sites", func() error { return spread(s.all, 2) })
	level(0)
	if err := spread(s.all, 2); err != nil {
		t.Errorf("a shard has moved back: %v", err)
	}
	c := s.add(t, 2, nil)
	level(0)
	for id := range c.replica.Shards.All() {
		first := c.mesh.View().Successors(store.ShardStart(id, c.mesh.Ring.Shards), 3)
		if zonesOf(s.all, id)["c"] > 0 && !slices.ContainsFunc(first, func(p chord.Peer) bool { return p.Zone == "c" }) {
			t.Errorf("shard %d has moved against the ring's order", id)
		}
	}
	level(c.ring.Self().Level)
	wait.Until(t, "every shard has all sites", func() error { return spread(s.all, 3) })
}

// A dead voter is replaced within its zone. The voters of a zone that is away as a whole keep their seats ten times as long, also if
// the leader of the shard restarts meanwhile.
func TestZoneAway(t *testing.T) { virtual(t, testZoneAway) }

func testZoneAway(t *testing.T) {
	const replaceAfter, trial = 10 * time.Second, 20 * time.Second
	s := ringOnSites(t, memnet.Line{}, func(c *Config) { remembered(c); c.ReplaceAfter, c.SeatAfter = replaceAfter, trial }, 2, 1, 3)
	for _, n := range s.all {
		wait.For(t, "no peer is a newcomer", func() bool { return n.replica.Tenure.Known().Of(s.all[5].mesh.Self) > trial })
	}
	wait.Until(t, "every shard has all sites", func() error { return spread(s.all, 3) })
	s.all[5].Kill()
	s.all = s.all[:5]
	wait.Until(t, "its zone has taken its seats", func() error { return spread(s.all, 3) })

	cut := time.Now()
	s.cutOff(s.all[3:]...)
	s.all = s.all[:3]
	wait.Until(t, "the site is missed", func() error { return sees(3, s.all...) })
	wait.NoError(t, s.all[0].Close())
	if n := s.again(t, s.all[0], "", nil); n.mesh.ZoneOf(s.at[2][0].mesh.Self.Peer) != "c" {
		t.Error("the zone of an absent peer is forgotten after a restart")
	}
	wait.Within(30*replaceAfter).Until(t, "other zones have taken the seats", func() error {
		for id := range s.all[0].replica.Shards.All() {
			if away := time.Since(cut); zonesOf(s.all, id)[""] == 0 && away < 10*replaceAfter {
				t.Fatalf("shard %d has replaced its voter after %v", id, away)
			}
		}
		return spread(s.all, 2)
	})
}

// A sloppy write leaves its hint in another zone than that of the voter that has stored it.
func TestHintsGoToOtherZones(t *testing.T) { virtual(t, testHintsGoToOtherZones) }

func testHintsGoToOtherZones(t *testing.T) {
	s := ringOnSites(t, memnet.Line{}, func(c *Config) { c.ReplaceAfter = time.Hour }, 3, 2, 1)
	wait.Until(t, "every shard has all sites", func() error { return spread(s.all, 3) })
	n, dead, holder := s.all[0], s.at[1][0], s.at[1][1]
	if !newestConfig(s.all, 0).IsVoter(dead.mesh.Self) {
		dead, holder = holder, dead
	}
	dead.Kill()
	s.at[2][0].Kill()
	wait.Until(t, "both are missed", func() error { return sees(4, n) })
	for i, puts := 0, 0; puts < 5; i++ {
		key := fmt.Sprint("key", i)
		if id := store.Shard(store.Route("", key), n.mesh.Ring.Shards); !newestConfig(s.all, id).IsVoter(dead.mesh.Self) {
			continue
		}
		puts++
		if r, err := n.Put(t.Context(), key, nil, client.WithW(client.LevelSloppy)); err != nil || !slices.Equal(r.Hints, []string{holder.ID()}) {
			t.Errorf("the hints of %s are at %v, want them at %s: %v", key, r.Hints, holder.ID(), err)
		}
	}
}

// Peers that start at once take positions as if they had come one after the other: the last one takes those that even out all others.
func TestZonePositionsOfPeersAtOnce(t *testing.T) { virtual(t, testZonePositionsOfPeersAtOnce) }

func testZonePositionsOfPeersAtOnce(t *testing.T) {
	s := ringOnSites(t, memnet.Line{Delay: 50 * time.Millisecond}, nil, 1, 0)
	nodes := make([]*Node, 4)
	var wg sync.WaitGroup
	for i := range nodes {
		wg.Go(func() {
			var err error
			if nodes[i], err = inClosed(t, s.all[0], func(c *Config) { c.Zone = "b"; s.Place(1, c.Network.(*memnet.Host)) }); err != nil {
				t.Error(err)
			}
		})
	}
	if wg.Wait(); t.Failed() {
		return
	}
	var peers []chord.Peer
	for _, n := range nodes {
		peers = append(peers, n.ring.Self())
	}
	if !slices.ContainsFunc(peers, func(p chord.Peer) bool {
		return slices.Equal(p.Indexes, chord.NewIndexes(chord.NewView(p.ID, peers), p.ID, len(p.Indexes)))
	}) {
		t.Error("no peer has chosen its positions beside those of all others")
	}
}

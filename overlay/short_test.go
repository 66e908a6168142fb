package overlay

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/memnet"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
)

// configsOf returns the newest configuration of each shard.
func configsOf(nodes []*Node) map[store.ShardID]store.Config {
	all := make(map[store.ShardID]store.Config)
	for id := range nodes[0].replica.Shards.All() {
		all[id] = newestConfig(nodes, id)
	}
	return all
}

// seatsOf returns the shards in which a peer is a member.
func seatsOf(n *Node, configs map[store.ShardID]store.Config) (ids []store.ShardID) {
	for id, c := range configs {
		if c.IsMember(n.mesh.Self) {
			ids = append(ids, id)
		}
	}
	return ids
}

// resting returns an error unless each shard has three voters, which know that and have no step to take.
func resting(nodes ...*Node) error {
	for id, c := range configsOf(nodes) {
		if !c.Stable() || len(c.Voters) != 3 {
			return fmt.Errorf("shard %d: %+v", id, c)
		}
		for _, n := range nodes {
			if c.IsVoter(n.mesh.Self) && (n.replica.Shards.Config(id).Epoch != c.Epoch || !n.placement.AtRest(id)) {
				return fmt.Errorf("shard %d does not rest at %s", id, n.Name())
			}
		}
	}
	return nil
}

// staysPut fails the test if a shard moves within two sweeps.
func staysPut(t *testing.T, nodes []*Node) {
	t.Helper()
	before := configsOf(nodes)
	time.Sleep(21 * time.Second)
	for id, c := range configsOf(nodes) {
		if c.Epoch != before[id].Epoch {
			t.Errorf("shard %d has moved from %+v to %+v", id, before[id], c)
		}
	}
}

// fillShards puts one value of a size into each shard of the first bank, and returns the keys.
func fillShards(t *testing.T, n *Node, prefix string, size int) (keys []string) {
	t.Helper()
	filled := make(map[store.ShardID]bool)
	for i := 0; len(keys) < n.mesh.Ring.Shards; i++ {
		key := fmt.Sprint(prefix, i)
		if id := store.Shard(store.Route("", key), n.mesh.Ring.Shards); !filled[id] {
			filled[id], keys = true, append(keys, key)
			wait.Until(t, "the put succeeds", func() error { return errorOf(n.Put(t.Context(), key, make([]byte, size))) })
		}
	}
	return keys
}

// roomIs waits until the status of a peer says something of its room.
func roomIs(t *testing.T, n *Node, says string) {
	t.Helper()
	wait.Until(t, "the status says: "+says, func() error {
		s, err := n.Status(t.Context())
		if err == nil && !strings.Contains(s.Room, says) {
			err = fmt.Errorf("it says %q", s.Room)
		}
		return err
	})
}

// The shards of these tests have one value of unit bytes each. A peer with a heavy weight has nearly all of them, and a quota
// of fiveUnits is nearly used up by five.
const (
	unit      = 10 << 10
	fiveUnits = 52 << 10
	heavy     = 800
)

// A full voter gives away as many shards as it must, and drops them. They stay away, also after its restart, until it has room.
func TestFullVoterGivesShardsAway(t *testing.T) { virtual(t, testFullVoterGivesShardsAway) }

func testFullVoterGivesShardsAway(t *testing.T) {
	nodes := settledRing(t, 3, Config{Weight: 25})
	cfg := Config{Memory: NewMemory(), Quota: fiveUnits, Weight: heavy}
	nodes = append(nodes, joinTest(t, nodes[0], cfg))
	wait.Until(t, "the shards rest", func() error { return alike(nodes, 3) })
	keys := fillShards(t, nodes[0], "k", unit)
	keeps := func(shards int) {
		t.Helper()
		wait.Within(3*time.Minute).Until(t, "the peer has its shards, and no others", func() error {
			seats, kept := len(seatsOf(nodes[3], configsOf(nodes))), nodes[3].replica.Disk.Totals().Bytes
			if seats != shards || kept/unit != int64(shards) {
				return fmt.Errorf("it has %d shards and %d bytes", seats, kept)
			}
			return resting(nodes...)
		})
	}
	keeps(4)
	healthOf(t, nodes[0], "all is well", func(h client.Health) bool { return h.Well })
	if d, err := nodes[3].Doctor(t.Context()); err != nil || checkNamed(t, d, "disk").State != client.CheckWarn {
		t.Errorf("the doctor says %+v, %v", d, err)
	}

	wait.NoError(t, nodes[3].Close())
	nodes[3] = joinTest(t, nodes[0], cfg)
	if !nodes[3].ring.Self().Short {
		t.Error("after a restart the peer is not short of room")
	}
	if b, _, err := nodes[3].replica.Disk.GetMeta("room/short"); err != nil || string(b) != "\x02\x00\x00\x00\x00\x00\x00\xd0\x00" {
		t.Errorf("the disk has %x for a peer that is short of room: %v", b, err)
	}
	wait.For(t, "the peer is back", func() bool { return alike(nodes, 3) == nil })
	staysPut(t, nodes)

	// With a larger quota it takes shards again, up to 70%.
	wait.NoError(t, nodes[3].Close())
	cfg.Quota = 2 * fiveUnits
	nodes[3] = joinTest(t, nodes[0], cfg)
	if nodes[3].ring.Self().Short {
		t.Error("with a larger quota the peer is still short of room")
	}
	keeps(7)
	staysPut(t, nodes)
	for _, key := range keys {
		wait.NoError(t, errorOf(nodes[0].Get(t.Context(), key, WithR(All))))
	}
}

// No shard needs a full peer for its majority, so writes go on beside two of them.
func TestTwoFullVoters(t *testing.T) { virtual(t, testTwoFullVoters) }

func testTwoFullVoters(t *testing.T) {
	nodes := settledRing(t, 3, Config{})
	for range 2 {
		nodes = append(nodes, joinTest(t, nodes[0], Config{Quota: fiveUnits, Weight: heavy}))
	}
	wait.Until(t, "the shards rest", func() error { return alike(nodes, 3) })
	fillShards(t, nodes[0], "k", unit)
	wait.Within(3*time.Minute).Until(t, "no shard has both", func() error {
		for id, c := range configsOf(nodes) {
			if c.IsMember(nodes[3].mesh.Self) && c.IsMember(nodes[4].mesh.Self) {
				return fmt.Errorf("shard %d has", id)
			}
		}
		return resting(nodes...)
	})
	for i := range 40 {
		wait.NoError(t, errorOf(nodes[0].Put(t.Context(), fmt.Sprint("more", i), make([]byte, unit))))
	}
}

// While no peer of its zone has room, a full voter keeps its shards and says why. A peer that joins the zone relieves it.
func TestRoomWithinZone(t *testing.T) { virtual(t, testRoomWithinZone) }

func testRoomWithinZone(t *testing.T) {
	s := ringOnSites(t, memnet.Line{}, func(c *Config) {
		if c.Shards = 16; c.Name == "c1" {
			c.Quota = fiveUnits
		}
	}, 2, 1, 1)
	full := s.at[2][0]
	fillShards(t, s.all[0], "k", unit)
	roomIs(t, full, "no other peer of its zone")
	s.add(t, 2, func(c *Config) { c.Quota, c.Weight = unit/2, 1 })
	roomIs(t, full, "no peer that could take its place has room")
	if d, err := full.Doctor(t.Context()); err != nil || !strings.Contains(checkNamed(t, d, "disk").Fix, "add a peer with room to this peer's zone") {
		t.Errorf("the doctor says %+v, %v", d, err)
	}
	if seats := seatsOf(full, configsOf(s.all)); len(seats) != 16 {
		t.Errorf("the full peer has %d shards", len(seats))
	}
	s.add(t, 2, func(c *Config) { c.Weight = 1 })
	wait.Within(3*time.Minute).Until(t, "the full peer is relieved", func() error {
		if seats := seatsOf(full, configsOf(s.all)); len(seats) > 4 {
			return fmt.Errorf("it has %d shards: %+v, %w", len(seats), full.placement.Room(), resting(s.all...))
		}
		return resting(s.all...)
	})
	for id, c := range configsOf(s.all) {
		if !slices.ContainsFunc(s.at[2], func(n *Node) bool { return c.IsVoter(n.mesh.Self) }) {
			t.Errorf("shard %d has no voter in the zone: %+v", id, c)
		}
	}
}

// A log moves away from a peer whose quota it exceeds, or whose disk takes nothing. The peer frees the space as soon as it can.
func TestLogLeavesFullVoter(t *testing.T) {
	t.Parallel()
	for name, quota := range map[string]int64{"quota": 1 << 20, "no byte left": 0} {
		t.Run(name, func(t *testing.T) {
			virtual(t, func(t *testing.T) {
				const keys, size = 14, 100 << 10
				nodes, ctx := ringWithQuotas(t, quota, 0, 0), t.Context()
				full := nodes[0]
				for i := range keys {
					wait.NoError(t, errorOf(nodes[1].Put(ctx, fmt.Sprint("app/", i), bytes.Repeat([]byte{byte(i)}, size))))
				}
				plain := fillShards(t, nodes[1], "k", 10)
				id, err := nodes[1].kv.OrderedShard(ctx, "app")
				wait.NoError(t, err)
				// The fourth peer joins with the least weight, so that the ring's order seldom moves the log.
				nodes = append(nodes, joinTest(t, nodes[1], Config{Weight: 1}))
				if quota == 0 {
					wait.Until(t, "the shards rest", func() error { return alike(nodes, 3) })
					setFree(t, lastByte, full)
				}
				wait.Within(3*time.Minute).Until(t, "the log has moved", func() error {
					configs := configsOf(nodes)
					if seats := seatsOf(full, configs); slices.Contains(seats, id) || quota == 0 && len(seats) > 0 {
						return fmt.Errorf("the full peer has the shards %v, and the log is in %d", seats, id)
					}
					return resting(nodes...)
				})
				wait.NoError(t, errorOf(nodes[1].Put(ctx, "app/after", nil)))
				wait.For(t, "the new voter has all keys", func() bool { held, _ := nodes[3].ordered.Held(id, 0); return held == keys+1 })
				for _, key := range plain {
					wait.NoError(t, errorOf(nodes[1].Get(ctx, key)))
				}
				if quota == 0 {
					full.cfg.Memory.disk.SetFree(nearlyFull)
				}
				wait.Within(3*time.Minute).Until(t, "the space is free", func() error {
					if kept := full.replica.Disk.Totals().Bytes; kept > size || quota == 0 && kept > 0 {
						return fmt.Errorf("the peer keeps %d bytes", kept)
					}
					return nil
				})
			})
		})
	}
}

// While the only peer of a zone is full, writes need both other zones. The doctor says so before, and a write that fails tells
// the full peer from the lost one.
func TestFullZone(t *testing.T) { virtual(t, testFullZone) }

func testFullZone(t *testing.T) {
	s := ringOnSites(t, memnet.Line{}, func(c *Config) {
		if c.Shards = 16; c.Name == "c1" {
			c.Quota = fiveUnits
		}
	}, 1, 1, 1)
	a, b, full := s.all[0], s.all[1], s.all[2]
	riskAt(t, full, client.RiskSpec{Leaving: true}, `c1 is the last peer of zone "c"`)
	riskAt(t, full, client.RiskSpec{Leaving: true}, "only a1 and b1 remain")
	wait.NoError(t, errorOf(a.SetNamespace(t.Context(), Namespace{Name: "app", Class: client.ClassOrdered})))
	mustPut(t, a, "app/k", "v")
	fillShards(t, a, "k", unit)
	doctorSays(t, a, "zones", `zone "a" or "b" would stop writes to all keys and ordered namespace "app": there is no room for them at c1`)
	b.Kill()
	for _, n := range []*Node{a, full} {
		wait.Until(t, "the error names both peers", func() error {
			_, err := n.Put(t.Context(), "more", make([]byte, unit))
			if err == nil {
				t.Fatal("the put succeeds")
			}
			if e := client.AsError(err); e.Code != client.CodeQuotaExceeded || !strings.Contains(e.Message, "not stored at c1 (") ||
				!strings.HasSuffix(e.Message, "out of reach b1") || !strings.HasPrefix(e.Fix, "start b1, or ") {
				return err
			}
			return nil
		})
	}
	wait.Until(t, "the lost peer is missed", func() error { return sees(2, a, full) }) // until then the leader counts on its room
	wait.Until(t, "the error of an ordered write names both, too", func() error {
		_, err := a.Put(t.Context(), fmt.Sprint("app/", time.Now().UnixNano()), make([]byte, unit))
		if err != nil && strings.HasPrefix(client.AsError(err).Fix, "start b1, or ") && strings.Contains(err.Error(), "used up at c1; out of reach b1") {
			return nil
		}
		return fmt.Errorf("the put returns: %w", err)
	})
}

// A peer that has refused a write is well as soon as it has freed room, not only a minute later.
func TestRefusalEndsWithRoom(t *testing.T) { virtual(t, testRefusalEndsWithRoom) }

func testRefusalEndsWithRoom(t *testing.T) {
	n := joinTest(t, nil, Config{Quota: fiveUnits})
	for i := range 5 {
		wait.NoError(t, errorOf(n.Put(t.Context(), fmt.Sprint("k", i), make([]byte, unit))))
	}
	wantCode(t, errorOf(n.Put(t.Context(), "more", make([]byte, unit))), client.CodeQuotaExceeded)
	for _, well := range []bool{false, true} {
		if h, err := n.Health(t.Context()); err != nil || h.Well != well {
			t.Errorf("%+v, %v", h, err)
		}
		mustPut(t, n, "k0", "small")
	}
}

package kv

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/store"
)

// A shard is done only when a quorum of one configuration has answered under its epoch.
func TestAnswersOfPeersCount(t *testing.T) {
	stable := store.Config{Epoch: 2, Voters: voters("a", "b", "c")}
	joint := stable.Joint(voters("c", "d", "e"))
	type answer struct {
		from chord.PeerID
		page wire.ShardsPage
	}
	says := func(from chord.PeerID, newer ...store.Config) answer {
		a := answer{from, wire.ShardsPage{Incarnation: 1, Shards: wire.ShardSet{1}}}
		for _, c := range newer {
			a.page.Newer = append(a.page.Newer, store.ShardInfo{Config: c})
		}
		return a
	}
	const done = -1
	for name, tt := range map[string]struct {
		known   store.Config
		level   store.Level
		answers []answer
		want    time.Duration // how long the scan waits on, or done
	}{
		"a majority":                {stable, store.LevelQuorum, []answer{says("a"), says("c")}, done},
		"one of three":              {stable, store.LevelQuorum, []answer{says("a")}, scanPatience},
		"the same one twice":        {stable, store.LevelQuorum, []answer{says("a"), says("a")}, scanPatience},
		"one that is no member":     {stable, store.LevelQuorum, []answer{says("a"), says("d")}, scanPatience},
		"two where all are needed":  {stable, store.LevelAll, []answer{says("a"), says("b")}, scanPatience},
		"one with another disk":     {stable, store.LevelQuorum, []answer{says("a"), {"b", wire.ShardsPage{Incarnation: 2, Shards: wire.ShardSet{1}}}}, scanGrace},
		"two that leave it out":     {stable, store.LevelQuorum, []answer{{from: "a"}, {from: "b"}}, 0},
		"nothing known":             {store.Config{}, store.LevelQuorum, []answer{{from: "d"}}, scanPatience},
		"learnt from the answers":   {store.Config{}, store.LevelQuorum, []answer{says("a", stable), says("b", stable)}, done},
		"an older epoch first":      {stable, store.LevelQuorum, []answer{says("a"), says("c", joint), says("d", joint)}, scanGrace},
		"an older epoch last":       {stable, store.LevelQuorum, []answer{says("c", joint), says("d", joint), says("a")}, scanGrace},
		"joint, the old voters":     {joint, store.LevelQuorum, []answer{says("a"), says("b"), says("c")}, scanPatience},
		"joint, the new voters":     {joint, store.LevelQuorum, []answer{says("c"), says("d"), says("e")}, scanPatience},
		"joint, a majority of both": {stable, store.LevelQuorum, []answer{says("a", joint), says("c", joint), says("e", joint)}, done},
	} {
		s := peersScan{
			level: tt.level, shards: map[store.ShardID]*shardScan{0: {asked: tt.known.Epoch, config: tt.known}},
			peers: map[chord.PeerID]peerState{"a": peerAsked, "b": peerAsked, "c": peerAsked, "d": peerAsked, "e": peerAsked},
		}
		for _, a := range tt.answers {
			s.take(a.from, &a.page)
		}
		got := s.patience(func(...store.Voter) time.Duration { return 0 })
		if len(s.shards) == 0 {
			got = done
		}
		if got != tt.want {
			t.Errorf("%s: %v, want %v", name, got, tt.want)
		}
	}
}

// The newest version of a key wins, within its shard, and the result ends where the shortest page does.
func TestPagesMerge(t *testing.T) {
	key := func(shard store.ShardID, name string, clock uint64, deleted bool) wire.Change {
		return wire.Change{Shard: shard, Entry: store.Entry{Key: name, Version: store.Version{Clock: clock}, Deleted: deleted}}
	}
	var p keyPage
	p.join(keyPage{[]wire.Change{key(0, "a", 1, false), key(0, "b", 3, false), key(0, "e", 1, false)}, "e"})
	p.join(keyPage{[]wire.Change{key(0, "a", 2, true), key(0, "b", 2, true), key(0, "c", 1, false)}, "c"})
	p.join(keyPage{[]wire.Change{key(1, "b", 9, true), key(1, "d", 1, false)}, ""})
	p.merge()
	want := []wire.Change{key(0, "a", 2, true), key(0, "b", 3, false), key(1, "b", 9, true), key(0, "c", 1, false)}
	if diff := cmp.Diff(want, p.keys); diff != "" || p.upto != "c" {
		t.Errorf("up to %q (-want +got):\n%s", p.upto, diff)
	}
}

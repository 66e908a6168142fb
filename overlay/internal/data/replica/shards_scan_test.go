package replica

import (
	"errors"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/store"
)

// A peer answers for a shard only as a member under an epoch that is not older than the caller's, and tells of newer ones.
func TestScanShards(t *testing.T) {
	r, _ := newServer(t)
	if _, err := r.Write(t.Context(), 0, 1, writeOf(recordOf("ns", "k", time.Second))); err != nil {
		t.Fatal(err)
	}
	first, other := store.Genesis(voterA), store.Voter{Peer: "other", Incarnation: 1}
	gone := first.Joint([]store.Voter{other}).Settle()
	for _, info := range []store.ShardInfo{{Shard: 1, Config: first}, {Shard: 1, Config: gone}, {Shard: 2, Config: store.Genesis(other)}} {
		if err := r.Learn(t.Context(), info.Shard, info.Config); err != nil {
			t.Fatal(err)
		}
	}
	for name, tt := range map[string]struct {
		epochs []uint64
		keys   int
		newer  []store.ShardInfo
	}{
		"a caller that knows nothing": {[]uint64{0, 0, 0, 0}, 1, []store.ShardInfo{{Config: first}, {Shard: 1, Config: gone}}},
		"one that knows all":          {[]uint64{1, 3, 1, 0}, 1, nil},
		"one that knows more":         {[]uint64{2, 3, 1, 1}, 0, nil},
	} {
		page, err := r.ScanShards(t.Context(), 0, 0, wire.ShardsScan{KeyRange: wire.KeyRange{Page: 1}, Shards: wire.ShardSet{15}, Epochs: tt.epochs})
		if diff := cmp.Diff(tt.newer, page.Newer); diff != "" || err != nil || len(page.Keys) != tt.keys || page.Shards.Len() != tt.keys || page.More {
			t.Errorf("%s: %+v, %v (-want +got):\n%s", name, page, err, diff)
		}
	}
	var beyond wire.ShardSet
	beyond.Add(4 * (store.MaxBank + 1))
	if _, err := r.ScanShards(t.Context(), 0, 0, wire.ShardsScan{Shards: beyond, Epochs: []uint64{0}}); !errors.Is(err, ErrNoShard) {
		t.Errorf("a shard that the ring does not have: %v", err)
	}
}

// A page that was not asked for is refused.
func TestPagesOfShardsAreChecked(t *testing.T) {
	req := wire.ShardsScan{KeyRange: wire.KeyRange{Prefix: "p", After: "p1", Page: 2}, Shards: wire.ShardSet{3}, From: 1}
	with := func(keys ...string) (p wire.ShardsPage) {
		for _, key := range keys {
			p.Keys = append(p.Keys, wire.Change{Entry: store.Entry{Key: key, Version: store.Version{Clock: 1}}})
		}
		return p
	}
	if good := with("p2", "p3"); !answers(&good, &req) {
		t.Error("a good page is refused")
	}
	for name, page := range map[string]wire.ShardsPage{
		"out of order": with("p3", "p2"), "too early": with("p1"), "another prefix": with("q"), "too many": with("p2", "p3", "p4"),
		"no version":    {Keys: []wire.Change{{Entry: store.Entry{Key: "p2"}}}},
		"another shard": {Newer: []store.ShardInfo{{Shard: 2}}},
		"no progress":   {Next: 1},
	} {
		if answers(&page, &req) {
			t.Errorf("%s: accepted", name)
		}
	}
}

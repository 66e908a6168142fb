package blob

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/chunk"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// maxPeersAsked bounds the peers that are asked for their room before an upload: those that would keep most of it.
const maxPeersAsked = 32

// checkRoom refuses a value of size bytes if voters lack room for their parts of it. It assumes that
// the chunks spread evenly over the shards.
func (bl *Blobs) checkRoom(ctx context.Context, key string, size int64, level store.Level) error {
	ns, _ := store.SplitKey(key)
	bank := bl.kv.ShardOf(ctx, ns, store.Route(replica.LargeNamespace, key)).Bank(bl.mesh.Ring.Shards)
	r := bl.roomIn(ctx, bank)
	if r.fits(size, level) {
		return nil
	}
	// Chunks of an earlier attempt need no room again. They are counted after the voters told their room, since
	// the last of them may still be on their way.
	chunks := bl.kv.NewKeyIterator(replica.ChunkNamespace+"/"+chunkScope(key), "", chunkPage).InBank(bank)
	// This only counts: no chunk was stored before the zero time, so none is dropped.
	held, err := bl.collectChunks(ctx, chunks, nil, time.Time{})
	if err != nil || held > 0 && r.fits(size-int64(held)*chunk.Size, level) {
		return nil // if there is no room after all, the chunks are refused
	}
	least := slices.MinFunc(slices.Collect(maps.Keys(r.free)), func(a, b chord.PeerID) int { return cmp.Compare(r.free[a], r.free[b]) })
	return &client.Error{
		Code:    client.CodeQuotaExceeded,
		Message: fmt.Sprintf("put %q: %d bytes do not fit: the quota of %s has room for %d", key, size, bl.mesh.DisplayName(least), r.free[least]),
		Fix:     mesh.RoomFix,
	}
}

// voterRoom says how much the voters of a bank can still keep.
type voterRoom struct {
	shards []store.Config
	shares map[chord.PeerID]int64 // how many of the shards each peer keeps
	free   map[chord.PeerID]int64 // how many bytes each peer can still keep, as far as it was asked and answered
}

// roomIn asks the voters of a bank for their room.
func (bl *Blobs) roomIn(ctx context.Context, bank int) *voterRoom {
	r := &voterRoom{shares: make(map[chord.PeerID]int64), free: make(map[chord.PeerID]int64)}
	for _, id := range bl.kv.ShardsOfBank(bank) {
		c := bl.replica.Shards.Config(id)
		r.shards = append(r.shards, c)
		for _, v := range c.Members() {
			r.shares[v.Peer]++
		}
	}
	most := slices.SortedFunc(maps.Keys(r.shares), func(a, b chord.PeerID) int { return cmp.Compare(r.shares[b], r.shares[a]) })
	var mu sync.Mutex
	_ = bl.mesh.Each(ctx, min(len(most), maxPeersAsked), func(ctx context.Context, i int) error {
		if room, err := bl.replica.AskRoom(ctx, most[i]); err == nil {
			mu.Lock()
			defer mu.Unlock()
			r.free[most[i]] = room
		}
		return nil
	})
	return r
}

// fits reports whether enough voters have room for their parts of size bytes. A peer that did not
// answer, or a shard whose voters are not known here, counts as one with room.
func (r *voterRoom) fits(size int64, level store.Level) bool {
	shards := int64(len(r.shards))
	refuse := int64(0)
	for _, c := range r.shards {
		var full store.Set
		if replica.IsGrowing(c) {
			c.Next = nil // writes do not depend on peers without a vote
		}
		for i, v := range c.Members() {
			if room, ok := r.free[v.Peer]; ok && room < size/shards*r.shares[v.Peer] {
				full |= 1 << i // the bit of this member
			}
		}
		if full != 0 && store.NewTally(c, level).Impossible(full) {
			refuse++
		}
	}
	return refuse*size < shards*chunk.Size // the shards that refuse are to get less than one chunk
}

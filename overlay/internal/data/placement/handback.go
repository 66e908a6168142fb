package placement

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// metAsks is how many peers, on average, compare configurations with a peer that has just come.
const metAsks = 8

// Met compares configurations with peers that are new in the view. Only shards that went on by force
// are looked at. The former voters of such a shard had no part in that and may go by the old
// configuration. Among themselves they may even be a majority of it, and then nobody refers them to the
// new one.
func (pl *Placement) Met(found []chord.PeerID) {
	var forced []store.ShardID
	for id := range pl.replica.Shards.All() {
		if pl.replica.Shards.Config(id).Forces() > 0 {
			forced = append(forced, id)
		}
	}
	if len(forced) == 0 {
		return
	}
	// In a large ring a few of the peers are enough. Each decides by chance whether it is one of them.
	size := pl.mesh.View().Len()
	found = slices.DeleteFunc(slices.Clone(found), func(chord.PeerID) bool { return rand.IntN(size) >= metAsks })
	pl.mesh.Group.Start(func() {
		_ = pl.mesh.Each(pl.mesh.Ctx, len(found), func(ctx context.Context, i int) error {
			for ids := range slices.Chunk(forced, store.MaxInfos) {
				pl.compareConfigs(ctx, found[i], ids)
			}
			return nil
		})
	})
}

// compareConfigs asks a peer for its configurations of some shards. Of those that differ, the one of the two
// peers that has the older one learns the newer one.
func (pl *Placement) compareConfigs(ctx context.Context, peer chord.PeerID, ids []store.ShardID) {
	bounded, cancel := context.WithTimeout(ctx, mesh.ConfigTimeout)
	infos, err := pl.replica.AskConfigs(bounded, peer, ids)
	cancel()
	if err != nil {
		pl.mesh.Log.Debug("compare configurations", "peer", pl.mesh.FormatID(peer), "err", err)
		return
	}
	for _, info := range infos {
		if !slices.Contains(ids, info.Shard) {
			continue
		}
		switch c := pl.replica.Shards.Config(info.Shard); {
		case info.Config.Epoch > c.Epoch:
			pl.kv.LearnConfig(info.Shard, c, info.Config)
		case info.Config.Epoch < c.Epoch:
			if p, ok := pl.mesh.View().Peer(peer); ok {
				pl.mesh.Group.Start(func() { pl.tell(pl.mesh.Ctx, info.Shard, store.Voter{Peer: peer, Incarnation: p.Incarnation}, c) })
			}
		}
	}
}

// handback says whether this peer has handed back its records of a shard.
type handback struct {
	force int  // after how many forces of the shard
	done  bool // or there was nothing to hand back
}

// handBack hands back, in the background, what this peer holds of shards that went on by force without
// it. That may include writes that were acknowledged and that no present voter has. It reports whether there is
// nothing to hand back.
//
// It does not wait until the peer has a vote again, which takes up to a day, and the peer may get none at all.
func (pl *Placement) handBack() (done bool) {
	done = true
	var owed []store.ShardID
	for id := range pl.replica.Shards.All() {
		if c := pl.replica.Shards.Config(id); pl.owesRecords(id, c) {
			done = false
			if _, due := pl.handbackPauses.due(id, c.Epoch, time.Now()); due {
				owed = append(owed, id)
			}
		}
	}
	if len(owed) == 0 || !pl.handingBack.CompareAndSwap(false, true) {
		return done
	}
	if !pl.mesh.Group.Start(func() {
		defer pl.handingBack.Store(false)
		_ = pl.mesh.Each(pl.mesh.Ctx, len(owed), func(ctx context.Context, i int) error {
			id := owed[i]
			c := pl.replica.Shards.Config(id)
			err := pl.repair.HandBack(ctx, id, c)
			pl.handbackPauses.note(id, c.Epoch, err == nil, time.Now())
			if err != nil {
				pl.mesh.Log.Debug("hand back records", "shard", id, "err", err) // a later sweep tries again
				return nil
			}
			pl.mu.Lock()
			defer pl.mu.Unlock()
			pl.handbacks[id] = handback{force: c.Forces(), done: true}
			return nil
		})
	}) {
		pl.handingBack.Store(false)
	}
	return false
}

// owesRecords reports whether this peer has yet to hand back its records of a shard. What it held when it first
// saw that the shard went on by force decides. A voter owes nothing, as others pull from it.
func (pl *Placement) owesRecords(id store.ShardID, c store.Config) bool {
	if c.Forces() == 0 {
		return false
	}
	pl.mu.Lock()
	defer pl.mu.Unlock()
	h := pl.handbacks[id]
	if h.force < c.Forces() {
		counts := pl.replica.Disk.Counts(id)
		h = handback{force: c.Forces(), done: c.IsVoter(pl.mesh.Self) || counts.Live+counts.Tombstones == 0}
		pl.handbacks[id] = h
	}
	return !h.done
}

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
func (n *Placement) Met(found []chord.PeerID) {
	var forced []store.ShardID
	for id := range n.replica.Shards.All() {
		if n.replica.Shards.Config(id).Forces() > 0 {
			forced = append(forced, id)
		}
	}
	if len(forced) == 0 {
		return
	}
	// In a large ring a few of the peers are enough. Each decides by chance whether it is one of them.
	size := n.mesh.View().Len()
	found = slices.DeleteFunc(slices.Clone(found), func(chord.PeerID) bool { return rand.IntN(size) >= metAsks })
	n.mesh.Group.Start(func() {
		_ = n.mesh.Each(n.mesh.Ctx, len(found), func(ctx context.Context, i int) error {
			for ids := range slices.Chunk(forced, store.MaxInfos) {
				n.compareConfigs(ctx, found[i], ids)
			}
			return nil
		})
	})
}

// compareConfigs asks a peer for its configurations of some shards. Of those that differ, the one of the two
// peers that has the older one learns the newer one.
func (n *Placement) compareConfigs(ctx context.Context, peer chord.PeerID, ids []store.ShardID) {
	bounded, cancel := context.WithTimeout(ctx, mesh.ConfigTimeout)
	infos, err := n.replica.AskConfigs(bounded, peer, ids)
	cancel()
	if err != nil {
		n.mesh.Log.Debug("compare configurations", "peer", n.mesh.FormatID(peer), "err", err)
		return
	}
	for _, info := range infos {
		if !slices.Contains(ids, info.Shard) {
			continue
		}
		switch c := n.replica.Shards.Config(info.Shard); {
		case info.Config.Epoch > c.Epoch:
			n.kv.LearnConfig(info.Shard, c, info.Config)
		case info.Config.Epoch < c.Epoch:
			if p, ok := n.mesh.View().Peer(peer); ok {
				n.mesh.Group.Start(func() { n.tell(n.mesh.Ctx, info.Shard, store.Voter{Peer: peer, Incarnation: p.Incarnation}, c) })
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
func (n *Placement) handBack() (done bool) {
	done = true
	var owed []store.ShardID
	for id := range n.replica.Shards.All() {
		if c := n.replica.Shards.Config(id); n.owesRecords(id, c) {
			done = false
			if _, due := n.handbackPauses.due(id, c.Epoch, time.Now()); due {
				owed = append(owed, id)
			}
		}
	}
	if len(owed) == 0 || !n.handingBack.CompareAndSwap(false, true) {
		return done
	}
	if !n.mesh.Group.Start(func() {
		defer n.handingBack.Store(false)
		_ = n.mesh.Each(n.mesh.Ctx, len(owed), func(ctx context.Context, i int) error {
			id := owed[i]
			c := n.replica.Shards.Config(id)
			err := n.repair.HandBack(ctx, id, c)
			n.handbackPauses.note(id, c.Epoch, err == nil, time.Now())
			if err != nil {
				n.mesh.Log.Debug("hand back records", "shard", id, "err", err) // a later sweep tries again
				return nil
			}
			n.mu.Lock()
			defer n.mu.Unlock()
			n.handbacks[id] = handback{force: c.Forces(), done: true}
			return nil
		})
	}) {
		n.handingBack.Store(false)
	}
	return false
}

// owesRecords reports whether this peer has yet to hand back its records of a shard. What it held when it first
// saw that the shard went on by force decides. A voter owes nothing, as others pull from it.
func (n *Placement) owesRecords(id store.ShardID, c store.Config) bool {
	if c.Forces() == 0 {
		return false
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	h := n.handbacks[id]
	if h.force < c.Forces() {
		counts := n.replica.Disk.Counts(id)
		h = handback{force: c.Forces(), done: c.IsVoter(n.mesh.Self) || counts.Live+counts.Tombstones == 0}
		n.handbacks[id] = h
	}
	return !h.done
}

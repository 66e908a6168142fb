package kv

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

const (
	// MaxPrefetch bounds the shards whose configurations a joining peer asks for in advance. In rings with
	// more, it learns each one when it is needed.
	MaxPrefetch = 4 * store.MaxInfos
	// configRetry is the pause before ConfigOf asks again for a configuration that nobody knows.
	configRetry = 20 * time.Millisecond
)

// ConfigOf returns the newest configuration that this peer knows of a shard. If it knows none it asks
// others, until one knows or the context ends.
func (n *Store) ConfigOf(ctx context.Context, id store.ShardID) (store.Config, error) {
	for {
		if c := n.replica.Shards.Config(id); c.Epoch > 0 {
			return c, nil
		}
		if c, found := n.NewerConfig(ctx, id, store.Config{}); found {
			return c, nil
		}
		if n.mesh.Ctx.Err() != nil {
			return store.Config{}, client.ErrClosed
		}
		if bank := id.Bank(n.mesh.Ring.Shards); bank != 0 { // nobody near has been taught what it began with
			if first, err := n.FirstConfigs(ctx, bank); err == nil && first != nil {
				n.LearnConfig(id, store.Config{}, first[id.Index(n.mesh.Ring.Shards)])
				continue
			}
		}
		// A ring whose first peer has just started may not know yet.
		if !mesh.Sleep(ctx, configRetry) {
			return store.Config{}, &client.Error{
				Code:    client.CodeQuorumLost,
				Message: fmt.Sprintf("no peer knows who keeps shard %d: %v", id, ctx.Err()),
				Fix:     "peer ring (to see who is missing), then start the peers that are down",
				Err:     ctx.Err(),
			}
		}
	}
}

// NewerConfig asks other peers for a newer configuration of a shard than c: the members of c, and the
// successors of the shard's position, who are likely to be members now. It returns the first newer one,
// from which replicas refer to still newer ones.
func (n *Store) NewerConfig(ctx context.Context, id store.ShardID, c store.Config) (newest store.Config, found bool) {
	ctx, cancel := context.WithTimeout(ctx, mesh.ConfigTimeout)
	defer cancel()
	asked := make(map[chord.PeerID]bool)
	for _, p := range n.mesh.View().Successors(store.ShardStart(id, n.mesh.Ring.Shards), 2*max(n.Replicas(id), n.mesh.Ring.Replicas)+1) {
		asked[p.ID] = true
	}
	for _, v := range c.Members() {
		asked[v.Peer] = true
	}
	delete(asked, n.mesh.Self.Peer)
	answers := make(chan []store.ShardInfo, len(asked))
	for peer := range asked {
		if !n.mesh.Group.Start(func() {
			ctx, cancel := ctx, func() {}
			if n.isMissing(peer) {
				ctx, cancel = context.WithTimeout(ctx, missingPatience)
			}
			defer cancel()
			infos, err := n.replica.AskConfigs(ctx, peer, []store.ShardID{id})
			if err != nil {
				n.mesh.Log.Debug("ask for configuration", "shard", id, "peer", n.mesh.FormatID(peer), "err", err)
			}
			answers <- infos
		}) {
			return store.Config{}, false
		}
	}
	newest = n.replica.Shards.Config(id)
	for range asked {
		if newest.Epoch > c.Epoch {
			break // a referral leads to a still newer one
		}
		for _, info := range <-answers {
			if info.Shard == id && info.Config.Epoch > newest.Epoch {
				newest = info.Config
			}
		}
	}
	if newest.Epoch <= c.Epoch {
		return store.Config{}, false
	}
	n.LearnConfig(id, c, newest)
	return newest, true
}

// LearnConfig remembers a configuration that an operation ended with, if it is newer than the one that it
// began with.
func (n *Store) LearnConfig(id store.ShardID, had, c store.Config) {
	if c.Epoch <= had.Epoch && c.Epoch <= n.replica.Shards.Config(id).Epoch {
		return
	}
	if err := n.replica.Server.Learn(n.mesh.Ctx, id, c); err != nil {
		n.mesh.Log.Warn("learn configuration", "shard", id, "err", err)
	}
}

// PrefetchConfigs asks one of the given peers for the configurations of all shards, so that the first
// operations of a new peer need not.
func (n *Store) PrefetchConfigs(ctx context.Context, peers []chord.PeerID) {
	if n.mesh.Ring.Shards > MaxPrefetch {
		return
	}
	for _, peer := range peers {
		if err := n.FetchConfigs(ctx, peer, n.ShardsOfBank(0)); err != nil {
			continue
		}
		_ = n.FetchConfigs(ctx, peer, n.sampleOfBanks(1)) // as far as it knows
		// A peer of an older release refuses to answer for these.
		_ = n.FetchConfigs(ctx, peer, n.sampleOfBanks(store.OrderedBank))
		return
	}
}

// sampleOfBanks returns a few shards of each of MaxN banks from one on. A peer that knows a bank is likely to
// know one of them. The peer that joins then learns that the bank exists, and can become a voter there.
func (n *Store) sampleOfBanks(first int) (ids []store.ShardID) {
	const some = 16
	for bank := first; bank < first+store.MaxN && store.CheckBank(bank, n.mesh.Ring.Shards) == nil; bank++ {
		for i := 0; i < n.mesh.Ring.Shards; i += max(n.mesh.Ring.Shards/some, 1) {
			ids = append(ids, store.ShardID(i).In(bank, n.mesh.Ring.Shards))
		}
	}
	return ids
}

// FetchConfigs asks a peer for the configurations of shards and remembers those that it knows.
func (n *Store) FetchConfigs(ctx context.Context, peer chord.PeerID, ids []store.ShardID) error {
	for ids := range slices.Chunk(ids, store.MaxInfos) {
		ctx, cancel := context.WithTimeout(ctx, mesh.ConfigTimeout)
		infos, err := n.replica.AskConfigs(ctx, peer, ids)
		cancel()
		if err != nil {
			n.mesh.Log.Debug("ask for configurations", "peer", n.mesh.FormatID(peer), "err", err)
			return err
		}
		for _, info := range infos {
			if n.replica.Shards.Valid(info.Shard) {
				n.LearnConfig(info.Shard, store.Config{}, info.Config)
			}
		}
	}
	return nil
}

// Unresponsive returns the peers that this one has never reached and that do not answer now. The view of
// a large ring includes peers that others only speak of, and such a peer may not exist.
func (n *Store) Unresponsive(ctx context.Context, id store.ShardID, peers []store.Voter) (silent []store.Voter) {
	peers = slices.DeleteFunc(slices.Clone(peers), func(v store.Voter) bool { return v == n.mesh.Self || n.mesh.Host.Connected(v.Peer) })
	var mu sync.Mutex
	_ = n.mesh.Each(ctx, len(peers), func(ctx context.Context, i int) error {
		ctx, cancel := context.WithTimeout(ctx, mesh.ConfigTimeout)
		defer cancel()
		if _, err := n.replica.AskConfigs(ctx, peers[i].Peer, []store.ShardID{id}); err != nil && !n.mesh.Host.Connected(peers[i].Peer) {
			n.mesh.Log.Debug("no seat for a silent peer", "shard", id, "peer", n.mesh.FormatID(peers[i].Peer), "err", err)
			mu.Lock()
			defer mu.Unlock()
			silent = append(silent, peers[i])
		}
		return nil
	})
	return silent
}

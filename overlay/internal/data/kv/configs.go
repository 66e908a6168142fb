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
func (kv *Store) ConfigOf(ctx context.Context, id store.ShardID) (store.Config, error) {
	for {
		if c := kv.replica.Shards.Config(id); c.Epoch > 0 {
			return c, nil
		}
		if c, found := kv.NewerConfig(ctx, id, store.Config{}); found {
			return c, nil
		}
		if kv.mesh.Ctx.Err() != nil {
			return store.Config{}, client.ErrClosed
		}
		if bank := id.Bank(kv.mesh.Ring.Shards); bank != 0 { // nobody near has been taught what it began with
			if first, err := kv.FirstConfigs(ctx, bank); err == nil && first != nil {
				kv.LearnConfig(id, store.Config{}, first[id.Index(kv.mesh.Ring.Shards)])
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
func (kv *Store) NewerConfig(ctx context.Context, id store.ShardID, c store.Config) (newest store.Config, found bool) {
	ctx, cancel := context.WithTimeout(ctx, mesh.ConfigTimeout)
	defer cancel()
	asked := make(map[chord.PeerID]bool)
	for _, p := range kv.peersNear(id) {
		asked[p.ID] = true
	}
	for _, v := range c.Members() {
		asked[v.Peer] = true
	}
	delete(asked, kv.mesh.Self.Peer)
	answers := make(chan []store.ShardInfo, len(asked))
	for peer := range asked {
		if !kv.mesh.Group.Start(func() {
			ctx, cancel := ctx, func() {}
			if kv.isMissing(peer) {
				ctx, cancel = context.WithTimeout(ctx, missingPatience)
			}
			defer cancel()
			infos, err := kv.replica.AskConfigs(ctx, peer, []store.ShardID{id})
			if err != nil {
				kv.mesh.Log.Debug("ask for configuration", "shard", id, "peer", kv.mesh.FormatID(peer), "err", err)
			}
			answers <- infos
		}) {
			return store.Config{}, false
		}
	}
	newest = kv.replica.Shards.Config(id)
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
	kv.LearnConfig(id, c, newest)
	return newest, true
}

// peersNear returns the successors of a shard's position that are likely to include members of it.
func (kv *Store) peersNear(id store.ShardID) []chord.Peer {
	return kv.mesh.View().Successors(store.ShardStart(id, kv.mesh.Ring.Shards), 2*max(kv.Replicas(id), kv.mesh.Ring.Replicas)+1)
}

// LearnConfig remembers a configuration that an operation ended with, if it is newer than the one that it
// began with.
func (kv *Store) LearnConfig(id store.ShardID, had, c store.Config) {
	if c.Epoch <= had.Epoch && c.Epoch <= kv.replica.Shards.Config(id).Epoch {
		return
	}
	if err := kv.replica.Server.Learn(kv.mesh.Ctx, id, c); err != nil {
		kv.mesh.Log.Warn("learn configuration", "shard", id, "err", err)
	}
}

// PrefetchConfigs asks one of the given peers for the configurations of all shards, so that the first
// operations of a new peer need not.
func (kv *Store) PrefetchConfigs(ctx context.Context, peers []chord.PeerID) {
	if kv.mesh.Ring.Shards > MaxPrefetch {
		return
	}
	for _, peer := range peers {
		if err := kv.FetchConfigs(ctx, peer, kv.ShardsOfBank(0)); err != nil {
			continue
		}
		_ = kv.FetchConfigs(ctx, peer, kv.sampleOfBanks(1)) // as far as it knows
		// A peer of an older release refuses to answer for these.
		_ = kv.FetchConfigs(ctx, peer, kv.sampleOfBanks(store.OrderedBank))
		return
	}
}

// sampleOfBanks returns a few shards of each of MaxN banks from one on. A peer that knows a bank is likely to
// know one of them. The peer that joins then learns that the bank exists, and can become a voter there.
func (kv *Store) sampleOfBanks(first int) (ids []store.ShardID) {
	const some = 16
	for bank := first; bank < first+store.MaxN && store.CheckBank(bank, kv.mesh.Ring.Shards) == nil; bank++ {
		for i := 0; i < kv.mesh.Ring.Shards; i += max(kv.mesh.Ring.Shards/some, 1) {
			ids = append(ids, store.ShardID(i).In(bank, kv.mesh.Ring.Shards))
		}
	}
	return ids
}

// FetchConfigs asks a peer for the configurations of shards and remembers those that it knows.
func (kv *Store) FetchConfigs(ctx context.Context, peer chord.PeerID, ids []store.ShardID) error {
	for ids := range slices.Chunk(ids, store.MaxInfos) {
		ctx, cancel := context.WithTimeout(ctx, mesh.ConfigTimeout)
		infos, err := kv.replica.AskConfigs(ctx, peer, ids)
		cancel()
		if err != nil {
			kv.mesh.Log.Debug("ask for configurations", "peer", kv.mesh.FormatID(peer), "err", err)
			return err
		}
		for _, info := range infos {
			if kv.replica.Shards.Valid(info.Shard) {
				kv.LearnConfig(info.Shard, store.Config{}, info.Config)
			}
		}
	}
	return nil
}

// Unresponsive returns the peers that this one has never reached and that do not answer now. The view of
// a large ring includes peers that others only speak of, and such a peer may not exist.
func (kv *Store) Unresponsive(ctx context.Context, id store.ShardID, peers []store.Voter) (silent []store.Voter) {
	peers = slices.DeleteFunc(slices.Clone(peers), func(v store.Voter) bool { return v == kv.mesh.Self || kv.mesh.Host.Connected(v.Peer) })
	var mu sync.Mutex
	_ = kv.mesh.Each(ctx, len(peers), func(ctx context.Context, i int) error {
		ctx, cancel := context.WithTimeout(ctx, mesh.ConfigTimeout)
		defer cancel()
		if _, err := kv.replica.AskConfigs(ctx, peers[i].Peer, []store.ShardID{id}); err != nil && !kv.mesh.Host.Connected(peers[i].Peer) {
			kv.mesh.Log.Debug("no seat for a silent peer", "shard", id, "peer", kv.mesh.FormatID(peers[i].Peer), "err", err)
			mu.Lock()
			defer mu.Unlock()
			silent = append(silent, peers[i])
		}
		return nil
	})
	return silent
}

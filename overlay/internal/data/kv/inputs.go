package kv

import (
	"context"
	"fmt"
	"slices"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

const (
	// MaxInputs bounds the tasks of a job that has a task for each key.
	MaxInputs = 1 << 17
	// inputsPage is how many keys of each shard are held in memory while they are listed.
	inputsPage = 128
)

// ListInputs returns the keys that begin with a prefix, as the inputs of a job's tasks.
func (kv *Store) ListInputs(ctx context.Context, prefix string) ([][]byte, error) {
	var inputs [][]byte
	for iter := kv.NewKeyIterator(prefix, "", inputsPage); ; {
		e, ok, err := iter.Next(ctx)
		switch {
		case err != nil:
			return nil, fmt.Errorf("submit: list keys: %w", err)
		case !ok && len(inputs) == 0:
			return nil, &client.Error{
				Code: client.CodeNotFound, Message: fmt.Sprintf("submit: no key begins with %q", prefix), Fix: "peer ls",
			}
		case !ok:
			return inputs, nil
		case len(inputs) == MaxInputs:
			return nil, &client.Error{
				Code: client.CodeOverloaded, Message: fmt.Sprintf("submit: more than %d keys begin with %q", MaxInputs, prefix),
				Fix: "submit a job for each of several longer prefixes",
			}
		}
		inputs = append(inputs, []byte(e.Key))
	}
}

// HoldersOf returns the peers that hold each key, so that its task can run there. It is empty for a key
// whose replicas are not found within mesh.ConfigTimeout, and then the task runs anywhere.
func (kv *Store) HoldersOf(ctx context.Context, keys [][]byte) [][]chord.PeerID {
	ctx, cancel := context.WithTimeout(ctx, mesh.ConfigTimeout)
	defer cancel()
	ids, shardOf := make([]store.ShardID, len(keys)), kv.ShardLookup(ctx)
	for i, key := range keys {
		ns, name := store.SplitKey(string(key))
		ids[i] = shardOf(ns, store.Route(ns, name))
	}
	// Shards that this peer does not know are looked up side by side, since each may take all of the time.
	unknown := slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(ids))), func(id store.ShardID) bool { return kv.replica.Shards.Config(id).Epoch > 0 })
	_ = kv.mesh.Each(ctx, len(unknown), func(ctx context.Context, i int) error {
		_, _ = kv.ConfigOf(ctx, unknown[i]) // it learns the configuration
		return nil
	})
	shards, near := make(map[store.ShardID][]chord.PeerID), make([][]chord.PeerID, len(keys))
	for i, id := range ids {
		peers, known := shards[id]
		if !known {
			voters := kv.replica.Shards.Config(id).Voters
			for _, v := range voters[:min(len(voters), compute.MaxNear)] {
				peers = append(peers, v.Peer)
			}
			shards[id] = peers
		}
		near[i] = peers
	}
	return near
}

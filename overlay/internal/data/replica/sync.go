package replica

import (
	"bytes"
	"context"
	"slices"

	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
)

// Sync returns a page of the keys and versions of a shard, for a replica that catches up. It
// includes all writes that were admitted under former epochs: one of them may be acknowledged
// already, and the replica that catches up will count as a voter.
func (r *Server) Sync(ctx context.Context, shard store.ShardID, epoch uint64, req store.SyncRequest) (store.SyncReply, error) {
	status, c, err := r.admitSync(ctx, shard, epoch, req.Target)
	if err != nil || status != store.StatusOK {
		return store.SyncReply{Status: status, Config: Referral(status, c)}, err
	}
	fp, whole, status := r.disk.Fingerprint(shard), true, r.syncStatus(shard)
	var entries []store.Entry
	var more bool
	err = r.Throttle.Step(ctx, func() (err error) {
		entries, more, whole, err = r.Page(shard, disk.Query{After: req.After, Paths: paths(req.Paths), Bytes: req.Limit})
		return err
	})
	if !whole {
		status = store.StatusDamaged
	}
	return store.SyncReply{Status: status, Fingerprint: fp, Entries: entries, More: more}, err
}

// paths returns the paths of a query in order. nil means that all keys are wanted.
func paths(asked []uint64) []uint64 {
	if len(asked) == 0 {
		return nil
	}
	return slices.Sorted(slices.Values(asked))
}

// Nodes returns nodes of a shard's hash tree. A replica that compares itself with this one starts
// at the root, and asks for the children of those nodes that differ.
func (r *Server) Nodes(ctx context.Context, shard store.ShardID, epoch uint64, req store.NodesRequest) (store.NodesReply, error) {
	status, c, err := r.admitSync(ctx, shard, epoch, req.Target)
	if err != nil || status != store.StatusOK {
		return store.NodesReply{Status: status, Config: Referral(status, c)}, err
	}
	reply := store.NodesReply{Status: r.syncStatus(shard), Nodes: make([]store.Node, len(req.Nodes))}
	err = r.Throttle.Step(ctx, func() error {
		return r.disk.Tree(ctx, shard, func(t *store.Tree) {
			for i, p := range req.Nodes {
				reply.Nodes[i] = t.Node(p)
			}
		})
	})
	return reply, err
}

// Fetch returns the records of some keys, as many of the first ones as fit into an answer. The
// caller asks for the rest again.
func (r *Server) Fetch(ctx context.Context, shard store.ShardID, epoch uint64, req store.FetchRequest) (store.FetchReply, error) {
	status, c, err := r.admitSync(ctx, shard, epoch, req.Target)
	if err != nil || status != store.StatusOK {
		return store.FetchReply{Status: status, Config: Referral(status, c)}, err
	}
	var reply store.FetchReply
	err = r.Throttle.Step(ctx, func() (err error) {
		reply, err = r.Records(shard, req.Keys)
		return err
	})
	return reply, err
}

// Records reads the records of keys until the answer is full. Done in the reply counts the keys
// that were dealt with: those whose records are missing or damaged count, too.
func (r *Server) Records(shard store.ShardID, keys []string) (store.FetchReply, error) {
	var reply store.FetchReply
	budget := store.NewBudget(0)
	for _, key := range keys {
		ns, name := store.SplitKey(key)
		fits := true
		_, err := r.disk.View(shard, ns, name, func(v store.View) error {
			if fits = budget.Take(len(v.Raw())); fits {
				reply.Records = append(reply.Records, bytes.Clone(v.Raw()))
			}
			return nil
		})
		switch {
		case r.reportDamage(shard, key, err): // the caller finds it at another voter
		case err != nil:
			return store.FetchReply{}, err
		case !fits:
			return reply, nil
		}
		reply.Done++
	}
	return reply, nil
}

// Versions returns which version this replica holds of each entry's key, so that a pull fetches
// only what is newer. The version is zero where there is no record, or none that can be read.
func (r *Server) Versions(shard store.ShardID, entries []store.Entry) ([]store.Version, error) {
	held := make([]store.Version, len(entries))
	for i, e := range entries {
		ns, name := store.SplitKey(e.Key)
		_, err := r.disk.View(shard, ns, name, func(v store.View) error {
			held[i] = v.Version()
			return nil
		})
		if err != nil && !r.reportDamage(shard, e.Key, err) {
			return nil, err
		}
	}
	return held, nil
}

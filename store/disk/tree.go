package disk

import (
	"context"
	"fmt"

	"github.com/chorus-net/chorus/store"
)

// shardTree is the hash tree of a shard, finished or not. totals.mu guards its fields.
type shardTree struct {
	ready chan struct{} // closed when the tree is finished, or err is set
	err   error
	tree  store.Tree
	// lateChanges has the changes that were committed while the records are read. They are applied to the finished
	// tree. It does not matter that some of them are in it already.
	lateChanges []treeChange
}

// treeChange is a change of one record, as the tree needs it.
type treeChange struct {
	item store.Item
	gone bool // the record was removed
}

// Tree calls fn with the hash tree of a shard. fn must not change the tree or keep it. The first call for a
// shard reads all its records. After that, each write updates the tree.
func (s *Store) Tree(ctx context.Context, shard store.ShardID, fn func(*store.Tree)) error {
	for {
		st, mine := s.totals.tree(shard)
		if mine {
			s.buildTree(shard, st)
		}
		select {
		case <-st.ready:
		case <-ctx.Done():
			return ctx.Err()
		}
		if st.err != nil {
			return fmt.Errorf("tree of shard %d: %w", shard, st.err)
		}
		if s.totals.withTree(shard, st, fn) {
			return nil
		}
	}
}

// buildTree builds the tree of a shard from its records.
func (s *Store) buildTree(shard store.ShardID, st *shardTree) {
	var items []store.Item
	err := s.walk(shard, "", "", false, func(_ string, v store.View, err error) bool {
		if err == nil {
			items = append(items, store.ItemOf(v.Namespace(), v.Key(), v.Version()))
		}
		return true
	})
	t := &s.totals
	t.mu.Lock()
	defer t.mu.Unlock()
	defer close(st.ready)
	if st.err = err; err != nil {
		t.dropTree(shard, st)
		return
	}
	for _, it := range items {
		st.tree.Put(it)
	}
	for _, ch := range st.lateChanges {
		st.apply(ch)
	}
	st.lateChanges = nil
}

// apply changes the tree.
func (st *shardTree) apply(ch treeChange) {
	if ch.gone {
		st.tree.Remove(ch.item.Path)
	} else {
		st.tree.Put(ch.item)
	}
}

// tree returns the tree of a shard. mine is true if the caller has to build it.
func (t *totals) tree(shard store.ShardID) (st *shardTree, mine bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if st = t.trees[shard]; st != nil {
		return st, false
	}
	if t.trees == nil {
		t.trees = make(map[store.ShardID]*shardTree)
	}
	st = &shardTree{ready: make(chan struct{})}
	t.trees[shard] = st
	return st, true
}

// withTree calls fn with a finished tree. It reports false if the tree was dropped meanwhile.
func (t *totals) withTree(shard store.ShardID, st *shardTree, fn func(*store.Tree)) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.trees[shard] != st {
		return false
	}
	fn(&st.tree)
	return true
}

// dropTree removes the tree of a shard. If st is not nil, it does so only if that is still the shard's
// tree. The caller holds mu.
func (t *totals) dropTree(shard store.ShardID, st *shardTree) {
	if st == nil || t.trees[shard] == st {
		delete(t.trees, shard)
	}
}

// updateTree applies a committed change to the tree of its shard, if there is one. The caller holds mu.
func (t *totals) updateTree(ch change) {
	st := t.trees[ch.shard]
	if st == nil {
		return
	}
	tc := treeChange{store.ItemOf(ch.view.Namespace(), ch.view.Key(), ch.now.version), ch.now.version.IsZero()}
	select {
	case <-st.ready:
		st.apply(tc)
	default:
		st.lateChanges = append(st.lateChanges, tc)
	}
}

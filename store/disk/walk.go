package disk

import "github.com/chorus-net/chorus/store"

// Walk calls fn for each record of a shard whose full key begins with prefix and sorts after the key after,
// in order, until fn returns false. Tombstones and expired records are included. For a damaged record fn
// gets an error instead. The record is valid until fn returns, and fn must not use the store.
func (s *Store) Walk(shard store.ShardID, prefix, after string, fn func(full string, v store.View, err error) bool) error {
	return s.walk(shard, prefix, after, false, fn)
}

package kv

import (
	"context"
	"unicode/utf8"

	"github.com/chorus-net/chorus/store"
)

const (
	// DefaultPage is the number of keys that a list returns if the caller does not say.
	DefaultPage = 1000
	// SparePage is how many keys a shard is asked for beyond its even share of a page: shards differ, and
	// some keys turn out to be deleted.
	SparePage = 16
)

// List does the work of Node.List for plain keys.
func (kv *Store) List(ctx context.Context, prefix, after string, limit int) ([]string, error) {
	keys, _, err := kv.ListPlain(ctx, prefix, after, limit)
	return keys, err
}

// ListPlain is List. It also returns the ordered namespaces that may have keys with the prefix, in order.
func (kv *Store) ListPlain(ctx context.Context, prefix, after string, limit int) (keys, ordered []string, err error) {
	if limit <= 0 {
		limit = DefaultPage
	}
	limit = min(limit, store.MaxPage)
	iter := kv.iteratorFor("", prefix, plainStart(after), limit)
	keys = make([]string, 0, min(limit, DefaultPage))
	for len(keys) < limit {
		e, ok, err := iter.Next(ctx)
		if err != nil {
			return nil, nil, err
		}
		if !ok {
			break
		}
		if e.Key > after {
			keys = append(keys, e.Key)
		}
	}
	return keys, iter.banks.Ordered(), nil
}

// plainStart returns the longest start of a key that a scan of plain keys takes. A page may end at a key that a client of etcd
// has put, which may be longer, and need not be UTF-8.
func plainStart(key string) string {
	end := 0
	for end < len(key) {
		r, size := utf8.DecodeRuneInString(key[end:])
		if r == utf8.RuneError && size == 1 || end+size > store.MaxKey {
			break
		}
		end += size
	}
	return key[:end]
}

package kv

import (
	"container/heap"
	"context"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/chorus-net/chorus/store"
)

// KeyIterator yields the live keys of the whole ring that begin with a prefix, in order. It merges the
// shards: it holds one page of each, and asks a shard for the next page when the last is used up. It
// belongs to one goroutine. After an error it is of no use any more.
type KeyIterator struct {
	store    *Store
	space    string // prefix of the records' own: "", or that of registers
	prefix   string // includes space
	after    string // includes space, unless empty
	level    store.Level
	page     int  // keys that a shard is asked for at a time
	internal bool // yield keys of the system's namespaces too, and only those of Bank
	Bank     int
	banks    BankMap
	shards   cursors
	begun    bool
}

// shardCursor is the position of an iterator in one shard.
type shardCursor struct {
	id      store.ShardID
	after   string        // the last key that was asked for
	more    bool          // the shard may have keys after that
	entries []store.Entry // not yielded yet
}

// NewKeyIterator returns an iterator over the keys that begin with prefix and come after the key after;
// "" begins with the first. page is how many keys it asks a shard for at a time.
func (kv *Store) NewKeyIterator(prefix, after string, page int) *KeyIterator {
	return &KeyIterator{store: kv, prefix: prefix, after: after, level: store.LevelQuorum, page: min(page, store.MaxPage)}
}

// InBank makes the iterator yield the keys of one bank only, and also those of the system's namespaces.
// Call it before Next.
func (m *KeyIterator) InBank(bank int) *KeyIterator {
	m.internal, m.Bank = true, bank
	return m
}

// AtLevel makes the iterator read each shard at a level other than quorum. Call it before Next.
func (m *KeyIterator) AtLevel(level store.Level) *KeyIterator {
	m.level = level
	return m
}

// Next returns the next key. ok is false after the last one.
func (m *KeyIterator) Next(ctx context.Context) (e store.Entry, ok bool, err error) {
	if !m.begun {
		if err := m.begin(ctx); err != nil {
			return store.Entry{}, false, err
		}
		m.begun = true
	}
	if len(m.shards) == 0 {
		return store.Entry{}, false, nil
	}
	c := m.shards[0]
	e = c.entries[0]
	c.entries = c.entries[1:]
	if len(c.entries) == 0 {
		if err := m.fill(ctx, c); err != nil {
			return store.Entry{}, false, err
		}
	}
	if len(c.entries) == 0 {
		heap.Pop(&m.shards)
	} else {
		heap.Fix(&m.shards, 0)
	}
	return e, true, nil
}

// begin gets the first page of each shard.
func (m *KeyIterator) begin(ctx context.Context) error {
	banks := []int{m.Bank}
	if !m.internal {
		var err error
		if m.banks, err = m.store.BankMapOf(ctx, m.prefix[len(m.space):]); err != nil {
			return err
		}
		banks = m.banks.Banks()
	}
	var all cursors
	for _, bank := range banks {
		for _, id := range m.store.ShardsOfBank(bank) {
			all = append(all, &shardCursor{id: id, after: m.after, more: true})
		}
	}
	if err := m.store.mesh.Each(ctx, len(all), func(ctx context.Context, i int) error { return m.fill(ctx, all[i]) }); err != nil {
		return err
	}
	m.shards = m.shards[:0]
	for _, c := range all {
		if len(c.entries) > 0 {
			m.shards = append(m.shards, c)
		}
	}
	heap.Init(&m.shards)
	return nil
}

// fill gets the next page of a shard that has keys to yield. If the cursor has no entries afterwards, the
// shard has no more keys.
func (m *KeyIterator) fill(ctx context.Context, c *shardCursor) error {
	for c.more && len(c.entries) == 0 {
		page, more, err := m.store.ScanShard(ctx, c.id, m.level, store.ScanRequest{Prefix: m.prefix, After: c.after, Limit: m.page})
		if err != nil {
			return err
		}
		c.more = more
		if len(page) > 0 {
			c.after = page[len(page)-1].Key
		}
		now := time.Now().UnixMilli()
		for _, e := range page {
			ns, _ := store.SplitKey(e.Key[len(m.space):])
			switch {
			case !m.internal && strings.HasPrefix(ns, "_"): // the next page begins behind this namespace
				c.after = max(c.after, PastNamespace(m.space+ns))
			case !m.internal && m.banks.Bank(ns) != c.id.Bank(m.store.mesh.Ring.Shards):
				// The namespace is kept in another bank. What is here was never acknowledged.
			case !e.Deleted && (e.Expires == 0 || e.Expires > now):
				c.entries = append(c.entries, e)
			}
		}
	}
	return nil
}

// PastNamespace returns a key that comes after practically all keys of a namespace. A scan that continues
// there skips the namespace.
func PastNamespace(ns string) string { return ns + "/" + string(utf8.MaxRune) }

// cursors is a heap by the next key of each shard.
type cursors []*shardCursor

func (c cursors) Len() int { return len(c) }

func (c cursors) Less(i, j int) bool { return c[i].entries[0].Key < c[j].entries[0].Key }

func (c cursors) Swap(i, j int) { c[i], c[j] = c[j], c[i] }

func (c *cursors) Push(x any) { *c = append(*c, x.(*shardCursor)) }

func (c *cursors) Pop() any {
	old := *c
	last := old[len(old)-1]
	*c = old[:len(old)-1]
	return last
}

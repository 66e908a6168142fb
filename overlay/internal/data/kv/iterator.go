package kv

import (
	"context"
	"slices"
	"time"

	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
)

// KeyIterator yields the live keys of the whole ring that begin with a prefix, in order. It holds at most one page of
// each shard, and scans all shards again when those are used up. It belongs to one goroutine. After an error it is of
// no use any more.
type KeyIterator struct {
	store    *Store
	space    string        // prefix of the records' own: "", or that of registers
	next     wire.KeyRange // of the next scan; its keys include space
	level    store.Level
	internal bool // yield keys of the system's namespaces too, and only those of Bank
	Bank     int
	banks    BankMap
	begun    bool
	held     keyPage // the keys of the last scan that were not yielded yet
}

// NewKeyIterator returns an iterator over the keys that begin with prefix and come after the key after;
// "" begins with the first. page is how many keys it asks a shard for at a time.
func (kv *Store) NewKeyIterator(prefix, after string, page int) *KeyIterator {
	return &KeyIterator{store: kv, next: wire.KeyRange{Prefix: prefix, After: after, Page: min(page, store.MaxPage)}, level: store.LevelQuorum}
}

// iteratorFor returns an iterator for a caller that takes about want keys. prefix and after include space.
func (kv *Store) iteratorFor(space, prefix, after string, want int) *KeyIterator {
	m := kv.NewKeyIterator(prefix, after, want*3/2/kv.mesh.Ring.Shards+SparePage)
	m.space, m.next.Want = space, want
	return m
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
	for {
		for len(m.held.keys) > 0 {
			k := m.held.keys[0]
			if m.held.keys = m.held.keys[1:]; m.shows(k) {
				return k.Entry, true, nil
			}
		}
		switch {
		case !m.begun:
			m.held, err = m.begin(ctx)
		case m.held.upto == "":
			return store.Entry{}, false, nil
		default:
			// The first scan was too short, perhaps because of tombstones. Further ones take as many keys as fit.
			m.next.After, m.next.Want = m.held.upto, 0
			m.held, err = m.scan(ctx, m.allBanks()...)
		}
		if m.begun = true; err != nil {
			return store.Entry{}, false, err
		}
	}
}

// shows reports whether the iterator yields a key.
func (m *KeyIterator) shows(k wire.Change) bool {
	e := k.Entry
	if e.Deleted || e.Expires != 0 && e.Expires <= time.Now().UnixMilli() {
		return false
	}
	if m.internal {
		return true
	}
	// If the namespace is kept in another bank, what is here was never acknowledged.
	ns, _ := store.SplitKey(e.Key[len(m.space):])
	_, hidden := m.next.Hidden(e.Key)
	return !hidden && m.banks.Bank(ns) == k.Shard.Bank(m.store.mesh.Ring.Shards)
}

// allBanks returns the banks whose shards the iterator scans.
func (m *KeyIterator) allBanks() []int {
	if m.internal {
		return []int{m.Bank}
	}
	return m.banks.Banks()
}

// scan returns the next keys of some banks.
func (m *KeyIterator) scan(ctx context.Context, banks ...int) (keyPage, error) {
	var ids []store.ShardID
	for _, bank := range banks {
		ids = append(ids, m.store.ShardsOfBank(bank)...)
	}
	return m.store.scan(ctx, ids, m.level, m.next)
}

// begin finds the banks of the keys, and returns their first page. Most keys are in bank 0, so it scans that one meanwhile.
func (m *KeyIterator) begin(ctx context.Context) (page keyPage, err error) {
	known, prefix := m.internal, m.next.Prefix[len(m.space):]
	if !m.internal {
		m.next.Hide = m.space + "_"
		m.banks, known = m.store.knownBankMap(prefix)
	}
	if known {
		return m.scan(ctx, m.allBanks()...)
	}
	var first keyPage
	var firstErr error
	early, cancel := context.WithCancel(ctx)
	defer cancel()
	scanned := make(chan struct{})
	if !m.store.mesh.Group.Start(func() { defer close(scanned); first, firstErr = m.scan(early, 0) }) {
		return page, client.ErrClosed
	}
	m.banks, err = m.store.BankMapOf(ctx, prefix)
	banks := m.banks.Banks()
	needed := err == nil && slices.Contains(banks, 0)
	if !needed {
		cancel()
	}
	if err == nil {
		page, err = m.scan(ctx, slices.DeleteFunc(banks, func(bank int) bool { return bank == 0 })...)
	}
	if err != nil {
		cancel()
	}
	if <-scanned; err != nil || !needed {
		return page, err
	}
	page.join(first)
	page.merge()
	return page, firstErr
}

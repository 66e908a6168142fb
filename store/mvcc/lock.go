package mvcc

import (
	"bytes"
	"slices"
	"sort"
)

const (
	// MaxGuards bounds the guards of a namespace, since each write checks them.
	MaxGuards = 256
	// maxHolders bounds a namespace's cache of lock holders.
	maxHolders = 4096
)

// holder is the key that holds a lock.
type holder struct {
	key      string
	revision int64 // create revision of the key; 0: nobody has the lock
}

// holds returns ErrTokenLost unless t still holds its lock.
func (m *Machine) holds(sp *space, t *Token) error {
	h, known := sp.holders[string(t.Lock)]
	if !known {
		prefix := append(bytes.Clone(t.Lock), '/')
		end := append(bytes.Clone(t.Lock), '/'+1)
		err := m.scan(sp, prefix, end, now, 0, func(v *version) (bool, error) {
			if h.revision == 0 || v.Create < h.revision {
				h = holder{string(v.Key), v.Create}
			}
			return true, nil
		})
		if err != nil {
			return err
		}
		if len(sp.holders) >= maxHolders || sp.holders == nil {
			sp.holders = map[string]holder{}
		}
		if h.revision != 0 { // later waiters cannot change who is the first
			sp.holders[string(t.Lock)] = h
		}
	}
	if h.revision == 0 || h.revision != t.Revision {
		return refuse(ErrTokenLost, "lock %q at revision %d", t.Lock, t.Revision)
	}
	return nil
}

// released drops a deleted key from the cache of holders.
func (s *space) released(key []byte) {
	if len(s.holders) == 0 {
		return
	}
	for i, b := range key {
		if b == '/' && s.holders[string(key[:i])].key == string(key) {
			delete(s.holders, string(key[:i]))
		}
	}
}

// guard is the stored form of a Guard.
type guard struct{ prefix, lock []byte }

func loadGuard(sp *space, key, value []byte) error {
	sp.guards = append(sp.guards, guard{bytes.Clone(key), bytes.Clone(value)})
	return nil
}

// guard carries out Command.Guard.
func (m *Machine) guard(sp *space, g *Guard) error {
	i, found := slices.BinarySearchFunc(sp.guards, g.Prefix, func(a guard, prefix []byte) int {
		return bytes.Compare(a.prefix, prefix)
	})
	key := append(appendSpace(nil, atGuard, sp.id), g.Prefix...)
	if len(g.Lock) == 0 {
		if found {
			sp.guards = slices.Delete(sp.guards, i, i+1)
			m.layers[1].put(key, nil)
		}
		return nil
	}
	if !found {
		if len(sp.guards) >= MaxGuards {
			return refusal{ErrTooManyGuards}
		}
		m.born(sp)
		sp.guards = slices.Insert(sp.guards, i, guard{prefix: bytes.Clone(g.Prefix)})
	}
	sp.guards[i].lock = bytes.Clone(g.Lock)
	m.layers[1].put(key, sp.guards[i].lock)
	return nil
}

// allowed returns ErrGuarded if a guard forbids the transaction to write key.
func (c *change) allowed(key []byte) error {
	if len(c.sp.guards) == 0 {
		return nil
	}
	var longest *guard
	// A prefix of key sorts at or before key, and the longest such prefix sorts last.
	i := sort.Search(len(c.sp.guards), func(i int) bool { return bytes.Compare(c.sp.guards[i].prefix, key) > 0 })
	for i--; i >= 0 && longest == nil; i-- {
		if bytes.HasPrefix(key, c.sp.guards[i].prefix) {
			longest = &c.sp.guards[i]
		}
	}
	if longest == nil || c.token != nil && bytes.Equal(c.token.Lock, longest.lock) {
		return nil
	}
	if rest, isLock := bytes.CutPrefix(key, longest.lock); isLock && len(rest) > 0 && rest[0] == '/' {
		return nil
	}
	return refuse(ErrGuarded, "key %q, lock %q", key, longest.lock)
}

package mvcc

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"maps"
	"math"
	"slices"
)

const (
	// MaxLeases bounds the leases of a namespace.
	MaxLeases = 100_000
	// MaxLeaseKeys bounds the keys of a lease, since they are all deleted at once. Together they have at most 16 MiB. Both
	// bounds end when the machine applies its first command with Command.Large.
	MaxLeaseKeys = 50_000
)

// lease is a Lease as the machine keeps it. Its keys are in storage.
type lease struct {
	space   *space
	id, ttl int64
	granted uint64
	keys    int
	size    int // of the keys, in bytes
	gone    bool
	dirty   bool
}

func (l *lease) save() (key, value []byte) {
	l.dirty = false
	key = appendLeaseKey(make([]byte, 0, spaceKey+8), atLease, l.space.id, l.id)
	if l.gone || l.space.gone {
		return key, nil
	}
	value = binary.AppendUvarint(nil, uint64(l.ttl))
	value = binary.AppendUvarint(value, l.granted)
	value = binary.AppendUvarint(value, uint64(l.keys))
	return key, binary.AppendUvarint(value, uint64(l.size))
}

func loadLease(sp *space, key, value []byte) error {
	k, r := reader{b: key}, reader{b: value}
	l := &lease{space: sp, id: int64(k.fixed()), ttl: int64(r.uint()), granted: r.uint(), keys: int(r.uint()), size: int(r.uint())}
	sp.grant(l)
	return firstError(k.whole("lease"), r.whole("lease"))
}

// grant adds a lease to those of the namespace.
func (s *space) grant(l *lease) {
	if s.leases == nil {
		s.leases = map[int64]*lease{}
	}
	s.leases[l.id] = l
}

func (l *lease) public() Lease { return Lease{ID: l.id, TTL: l.ttl, Granted: l.granted, Keys: l.keys} }

// Leases calls fn for each lease, in order of namespaces and IDs, until it returns false.
func (m *Machine) Leases(fn func(ns string, l Lease) bool) {
	for _, ns := range m.Namespaces() {
		sp := m.spaces[ns]
		for _, id := range slices.Sorted(maps.Keys(sp.leases)) {
			if !fn(ns, sp.leases[id].public()) {
				return
			}
		}
	}
}

// HasLeases reports whether there is any lease.
func (m *Machine) HasLeases() bool {
	for _, sp := range m.spaces {
		if len(sp.leases) > 0 {
			return true
		}
	}
	return false
}

// Lease returns a lease, or ErrLeaseNotFound.
func (m *Machine) Lease(ns string, id int64) (Lease, error) {
	if sp := m.spaces[ns]; sp != nil && sp.leases[id] != nil {
		return sp.leases[id].public(), nil
	}
	return Lease{}, fmt.Errorf("lease %d: %w", id, ErrLeaseNotFound)
}

// LeaseKeys returns the keys of a lease in order, or ErrLeaseNotFound.
func (m *Machine) LeaseKeys(ns string, id int64) ([][]byte, error) {
	if _, err := m.Lease(ns, id); err != nil {
		return nil, err
	}
	return m.leasedKeys(m.spaces[ns].id, id, nil, math.MaxInt)
}

// LeaseKeysFrom is LeaseKeys in pages. A page has the keys that are not below from, and ends with the one that takes it beyond
// size bytes.
func (m *Machine) LeaseKeysFrom(ns string, id int64, from []byte, size int) ([][]byte, error) {
	if _, err := m.Lease(ns, id); err != nil {
		return nil, err
	}
	return m.leasedKeys(m.spaces[ns].id, id, from, size)
}

// leasedKeys returns a page of the keys of a lease, with the changes of the command under way.
func (m *Machine) leasedKeys(id uint32, lease int64, from []byte, size int) (keys [][]byte, err error) {
	prefix := appendLeaseKey(nil, atLeased, id, lease)
	err = m.walk(true, prefix, slices.Concat(prefix, from), func(key, _ []byte) bool {
		keys = append(keys, bytes.Clone(key[len(prefix):]))
		size -= len(key) - len(prefix)
		return size >= 0
	})
	return keys, err
}

// grant runs Command.Grant. If the machine chooses the ID, it derives it from the index, so all replicas choose the same.
func (m *Machine) grant(sp *space, g *Lease, index uint64) (int64, error) {
	id := g.ID
	if id == 0 {
		for id = int64(scatter(index) >> 1); id == 0 || sp.leases[id] != nil; id = (id + 1) & (1<<63 - 1) {
		}
	}
	if sp.leases[id] != nil {
		return 0, refuse(ErrLeaseExists, "lease %d", id)
	}
	if len(sp.leases) >= MaxLeases {
		return 0, refusal{ErrTooManyLeases}
	}
	m.born(sp)
	l := &lease{space: sp, id: id, ttl: g.TTL, granted: index}
	sp.grant(l)
	m.touch(l, &l.dirty)
	return id, nil
}

// scatter spreads consecutive numbers (the finaliser of SplitMix64), so that these IDs rarely collide with those of clients.
func scatter(n uint64) uint64 {
	n += 0x9e3779b97f4a7c15
	n = (n ^ n>>30) * 0xbf58476d1ce4e5b9
	n = (n ^ n>>27) * 0x94d049bb133111eb
	return n ^ n>>31
}

// end ends a lease, and deletes its keys in one revision.
func (c *change) end(id int64) ([]Event, error) {
	m, l := c.m, c.sp.leases[id]
	if l == nil {
		return nil, refuse(ErrLeaseNotFound, "lease %d", id)
	}
	if c.sp.deletion != nil {
		return nil, refusal{ErrBusy}
	}
	if m.header.large && l.size+l.keys*keyWork > m.stepWork {
		c.begin(span{[]byte{0}, []byte{0}}, l.keys).lease = id
	} else if _, err := c.removeLeased(id, nil, math.MaxInt); err != nil {
		return nil, err
	}
	events := c.commit()
	l.gone = true
	delete(c.sp.leases, id)
	m.touch(l, &l.dirty)
	c.noteLease(l)
	return events, nil
}

// removeLeased deletes keys of a lease that ends, starting at from, until c.removed exceeds most. It returns the key at which to
// go on, or nil if none is left.
func (c *change) removeLeased(id int64, from []byte, most int) (next []byte, err error) {
	keys, err := c.m.leasedKeys(c.sp.id, id, from, most)
	if err != nil {
		return nil, err
	}
	for _, key := range keys {
		old, err := c.m.current(c.sp, currentKey(c.sp, key))
		if err != nil {
			return nil, err
		}
		if !old.live() || old.Lease != id {
			return nil, fmt.Errorf("key %q is not of lease %d: %w", key, id, ErrCorrupt)
		}
		if err := c.remove(&old); err != nil {
			return nil, err
		}
		if c.removed += len(key) + keyWork; c.removed > most {
			return After(key), nil
		}
	}
	return nil, nil
}

// noteLease adds a granted or ended lease to the result.
func (c *change) noteLease(l *lease) {
	c.leases = append(c.leases, LeaseChange{Namespace: c.sp.name, Lease: l.public(), Ended: l.gone})
}

// expire carries out Command.Expire.
func (c *change) expire(e *Expiry, term uint64) ([]Event, error) {
	l := c.sp.leases[e.Lease]
	if l == nil {
		return nil, refuse(ErrLeaseNotFound, "lease %d", e.Lease)
	}
	if e.Term != term || e.Granted != l.granted {
		return nil, refuse(ErrStaleExpiry, "lease %d", e.Lease)
	}
	return c.end(e.Lease)
}

// lease returns a lease of the namespace, or one that the transaction grants.
func (c *change) lease(id int64) *lease {
	for _, l := range c.granted {
		if l.id == id {
			return l
		}
	}
	return c.sp.leases[id]
}

// moveLease moves a key from one lease to another. 0 means no lease.
func (c *change) moveLease(key []byte, from, to int64) error {
	if to != 0 {
		l := c.lease(to)
		if l == nil {
			return refuse(ErrLeaseNotFound, "lease %d", to)
		}
		if !c.m.header.large && (l.keys >= MaxLeaseKeys || l.size >= maxWork) {
			return refuse(ErrLeaseFull, "lease %d", to)
		}
		c.leased = append(c.leased, leased{l, 1, len(key)})
		c.m.layers[0].put(c.leasedKey(to, key), []byte{1})
	}
	if from != 0 {
		if l := c.lease(from); l != nil {
			c.leased = append(c.leased, leased{l, -1, -len(key)})
		} else if d := c.sp.deletion; d == nil || d.lease != from { // a lease ends before the steps that delete its keys
			return fmt.Errorf("key %q has lease %d, which does not exist: %w", key, from, ErrCorrupt)
		}
		c.m.layers[0].put(c.leasedKey(from, key), nil)
	}
	return nil
}

func (c *change) leasedKey(lease int64, key []byte) []byte {
	b := c.m.memory.take(spaceKey + 8 + len(key))
	return c.m.memory.keep(append(appendLeaseKey(b, atLeased, c.sp.id, lease), key...))
}

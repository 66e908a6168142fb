package mvcc

import (
	"errors"
	"fmt"
	"maps"
	"slices"
)

// Storage holds the saved state of a machine. It must allow concurrent reads.
type Storage interface {
	// Get returns the value of key. Neither the machine nor the storage may change it afterwards.
	Get(key []byte) (value []byte, found bool, err error)
	// Walk calls fn for the keys that begin with prefix and are not below from, in byte order, until fn returns false. Key and
	// value need only be valid until fn returns. fn does not read the storage.
	Walk(prefix, from []byte, fn func(key, value []byte) bool) error
}

// Change is a key to be written, or to be deleted if Value is nil.
type Change struct{ Key, Value []byte }

// Batch is a set of changes that must be written atomically, after the earlier batches. No key is in it twice. It is small
// unless many keys were changed at once. Then it can reach about 50 MiB and 700,000 changes.
type Batch struct {
	Changes []Change
	Index   uint64 // of the last entry in it
	number  uint64
}

// Machine is the state of all ordered namespaces of a shard. Keys, past versions and long answers are read from storage on
// demand. Namespaces, leases, guards, counts and clients are small, and are also kept decoded in memory.
type Machine struct {
	storage Storage
	header  header
	spaces  map[string]*space  // by name
	clients map[uint64]*client // by RequestID.Client

	collecting []*space   // namespaces with compacted versions that Collect has yet to free
	dropped    []*garbage // dropped namespaces that Collect has yet to free

	// layers are the changes that storage may lack, the newest first:
	//
	//	layers[0]   those of the command under way; empty between commands
	//	layers[1]   those since the last batch
	//	layers[2:]  those of each batch that is not known to be saved
	layers  []*table
	memory  slab              // for the keys and values in layers
	doing   change            // the command under way
	short   [shortAnswer]byte // room to encode an answer
	batches uint64            // counts the batches, to number them
	changed bool              // whether the next batch has anything
	dirty   []record          // to be encoded into the next batch

	unsealed int    // bytes of the open blocks
	scratch  []byte // room to encode an event

	lean   bool // see Lean
	blocks bool // see UseBlocks

	cache    cache
	applying bool // a command runs, so no other goroutine reads

	// The work of tidy.
	due      []*count // to be reviewed
	unseen   []*count // loaded by Open, and not reviewed since
	unsummed []*space // their sums are to be built
	grown    int      // about how many bytes sparse counts have gained since shed

	// The constants of these names, and maxStep; tests lower them.
	maxCount, manyDeleted, deletedPerKey int64
	maxSparse, reviewKeys                int
	stepWork, largeAnswer, blockBytes    int
	cacheAfter                           int32
}

// record is state that is kept decoded in memory. It is encoded once for each batch, however often it changed.
type record interface {
	// save returns the record's key, and its value, which is nil if it is gone.
	save() (key, value []byte)
}

// touch queues r for the next batch. dirty is r's flag that it is queued.
func (m *Machine) touch(r record, dirty *bool) {
	if !*dirty {
		*dirty = true
		m.dirty = append(m.dirty, r)
	}
}

// Open loads a machine from storage, which may be empty.
func Open(s Storage) (*Machine, error) {
	m := &Machine{
		storage: s,
		spaces:  map[string]*space{},
		clients: map[uint64]*client{},
		layers:  []*table{{}, {}},

		maxCount: maxCount, manyDeleted: manyDeleted, deletedPerKey: deletedPerKey, maxSparse: maxSparse, reviewKeys: maxStep,
		stepWork: stepWork, largeAnswer: largeAnswer, blockBytes: blockBytes, cacheAfter: cacheAfter,
	}
	if err := m.load(); err != nil {
		return nil, fmt.Errorf("open ordered namespaces: %w", err)
	}
	return m, nil
}

// Peek returns the applied index of a stored machine, and whether it has leases. It is cheaper than Open.
func Peek(s Storage) (applied uint64, leases bool, err error) {
	m := Machine{storage: s}
	b, err := m.get([]byte{atHeader})
	if err != nil || b == nil {
		return 0, false, err
	}
	if err := m.header.load(b); err != nil {
		return 0, false, err
	}
	err = s.Walk([]byte{atLease}, nil, func(_, _ []byte) bool {
		leases = true
		return false
	})
	return m.header.applied, leases, err
}

// PeekApplied is Peek for the applied index alone, which lies under HeaderKey.
func PeekApplied(s Storage) (applied uint64, err error) {
	var h header
	b, err := bareMachine(s).get([]byte(HeaderKey))
	if b != nil {
		err = h.load(b)
	}
	return h.applied, err
}

// Lean saves Apply two costs. Apply leaves Event.Prev out, and so does not read the value that it replaces. History and Put.Prev
// still return it. And Apply does not copy long values: Change.Value and the results of reads may alias the entry, so the caller
// must never change an entry afterwards.
func (m *Machine) Lean() { m.lean = true }

// Applied returns the index of the last entry that was applied.
func (m *Machine) Applied() uint64 { return m.header.applied }

// Epoch returns the highest epoch that a Command.Marker has named.
func (m *Machine) Epoch() uint64 { return m.header.epoch }

// Large reports whether a command with Command.Large was applied, so that earlier releases cannot open the machine.
func (m *Machine) Large() bool { return m.header.large }

// Apply applies the entry with the next index. A machine that has applied nothing accepts any first index. An empty entry,
// which a leader writes at the start of its term, does nothing. A malformed or refused command only advances the index, and
// Result.Err says why. The machine keeps no reference to entry, unless it is Lean.
//
// An error means that the entry was not applied: storage failed, or the error is ErrNewer. Nothing has changed, and Apply may
// be called again with the same entry.
func (m *Machine) Apply(index, term uint64, entry []byte) (Result, error) {
	if index != m.header.applied+1 && (m.header.applied != 0 || index == 0) {
		return Result{}, fmt.Errorf("apply entry %d after %d", index, m.header.applied)
	}
	var res Result
	if len(entry) > 0 {
		var c Command
		switch err := c.decode(entry); {
		case errors.Is(err, ErrNewer):
			return Result{}, fmt.Errorf("apply entry %d: %w", index, err)
		case err != nil:
			res.Err = err
		default:
			large := m.header.large
			m.header.large = large || c.Large
			m.applying = true
			res, err = m.once(&c, index, term)
			if m.applying = false; err != nil {
				m.header.large = large
				m.layers[0].reset()
				return Result{}, fmt.Errorf("apply entry %d: %w", index, err)
			}
		}
	}
	res.Index = index
	m.header.applied = index
	m.changed = true
	m.tidy(maxStep + 4*len(res.Events))
	return res, nil
}

// Unsaved returns the changes since the last call, which may be none. The machine keeps them in memory until Saved is called.
// If a batch cannot be written, the machine must be reopened.
func (m *Machine) Unsaved() Batch {
	if !m.changed {
		return Batch{Index: m.header.applied}
	}
	fresh := m.layers[1]
	for i, r := range m.dirty {
		if sp, ok := r.(*space); ok { // a namespace with an open block has changed
			m.seal(sp)
		}
		key, value := r.save()
		fresh.put(key, value)
		m.dirty[i] = nil
	}
	m.dirty = m.dirty[:0]
	fresh.put(m.header.save())

	m.batches++
	m.changed = false
	fresh.number = m.batches
	n := 0
	for _, items := range fresh.blocks {
		n += len(items)
	}
	b := Batch{Index: m.header.applied, number: fresh.number, Changes: make([]Change, 0, n)}
	for _, items := range fresh.blocks {
		for _, it := range items {
			b.Changes = append(b.Changes, Change{it.key, it.value})
		}
	}
	m.layers = slices.Insert(m.layers, 1, &table{})
	return b
}

// Saved reports that b and all earlier batches are on disk, and frees their memory. Each unsaved batch slows reads a little.
func (m *Machine) Saved(b Batch) {
	for last := len(m.layers) - 1; last > 1 && m.layers[last].number <= b.number; last-- {
		m.layers[last] = nil
		m.layers = m.layers[:last]
	}
}

// UnsavedBytes estimates the memory of the changes that Saved has not confirmed.
func (m *Machine) UnsavedBytes() int {
	n := m.unsealed
	for _, t := range m.layers {
		n += t.bytes
	}
	return n
}

// Namespaces returns the names of all namespaces, sorted. A namespace exists from its first change.
func (m *Machine) Namespaces() []string { return slices.Sorted(maps.Keys(m.spaces)) }

// Status returns the size of a namespace, and whether it exists.
func (m *Machine) Status(ns string) (Status, bool) {
	sp := m.spaces[ns]
	if sp == nil {
		return Status{Revision: m.header.first(), Compacted: m.header.compacted()}, false
	}
	return Status{ID: sp.id, Revision: sp.revision, Compacted: sp.compacted, Keys: sp.keys, Bytes: sp.bytes}, true
}

package mvcc

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
)

// HashVersion names what a Hasher covers, and how. Hashes of different versions cannot be compared.
const HashVersion = 1

// Hash is the checksum of a state. It is a sum over the state's items, so their order in storage does not matter.
type Hash [2]uint64

// Hasher computes the hash of a state as it was at one moment, while the machine goes on. Machines that have applied the same
// entries get the same hash, whatever their layout, and however far Collect has come. The hash covers
//
//   - the keys with their values, revisions, versions and leases;
//   - the events after the compacted revision, and the versions from before it that they replace;
//   - the namespaces with their sizes, and their leases, guards and long deletions.
//
// It leaves out what is only waiting for Collect, the boundaries of counts, the driver's keys, and the answers that are kept for
// duplicates, which depend on the release that wrote them.
type Hasher struct {
	frozen Machine            // only its layers and its storage are set
	spaces map[uint32]*hashed // by ID; a dropped namespace is missing
	whole  bool               // it covers more than keys and events

	sum     Hash
	item    []byte
	values  []valueID // the long values that count; the walk meets them last
	sorted  bool      // values is
	singles []valueID // the single events whose versions count, and which the walk had passed before it knew that
}

// hashed is a namespace that a Hasher covers.
type hashed struct {
	name                string
	compacted, revision int64
	counted             int64 // the sum of its counts
}

// Hasher returns a Hasher for the whole state. Unsaved must have returned all changes, which need not be saved yet.
func (m *Machine) Hasher() *Hasher {
	h := m.freeze()
	h.whole = true
	for _, sp := range m.spaces {
		h.spaces[sp.id] = &hashed{name: sp.name, compacted: sp.compacted, revision: sp.revision}
	}
	return h
}

// KeyHasher is Hasher for the keys of one namespace at a revision (0: the current one), and its events up to that. Later changes
// do not affect the hash, but a compaction does. The namespace must not be Busy. An error is ErrCompacted or ErrFutureRevision.
func (m *Machine) KeyHasher(ns string, revision int64) (*Hasher, error) {
	sp, h := m.space(ns), m.freeze()
	revision = cmp.Or(revision, sp.revision)
	if err := sp.has(revision); err != nil {
		return nil, err
	}
	h.spaces[sp.id] = &hashed{name: ns, compacted: sp.compacted, revision: revision}
	return h, nil
}

// freeze returns a Hasher with the batches that storage may lack. They never change.
func (m *Machine) freeze() *Hasher {
	return &Hasher{frozen: Machine{layers: append([]*table{{}, {}}, m.layers[2:]...)}, spaces: make(map[uint32]*hashed)}
}

// Sum reads the state from s, and returns its hash. It may be called once, from any goroutine.
//
// Sum makes one walk, which must see s as it was when the walk began. No later batch may be written before then. The machine must
// not Collect until Sum returns.
func (h *Hasher) Sum(s Storage) (Hash, error) {
	h.frozen.storage = s
	var fault error
	err := h.frozen.walk(false, nil, nil, func(key, value []byte) bool {
		fault = h.record(key, value)
		return fault == nil
	})
	if err = firstError(err, fault); err != nil {
		return Hash{}, err
	}
	for _, at := range h.singles {
		e, found, err := h.frozen.event(at.space, at.at)
		if err != nil {
			return Hash{}, err
		}
		if found {
			h.add(appendHashed(h.begin(atCurrent, h.spaces[at.space]), &e.version))
		}
	}
	for _, sp := range h.spaces {
		h.add(appendInt(h.begin(atCount, sp), sp.counted))
	}
	return h.sum, nil
}

// record adds what counts of one stored key.
func (h *Hasher) record(key, value []byte) error {
	if len(key) == 0 {
		return fmt.Errorf("record without a key: %w", ErrCorrupt)
	}
	switch kind := key[0]; {
	case kind == atCurrent || kind == atEvent || kind == atValue:
	case !h.whole:
		return nil
	case kind == atHeader:
		var head header
		err := head.load(value)
		head.blocks, head.forgotten = false, 0
		_, b := head.save()
		h.add(append([]byte{atHeader}, b...))
		return err
	case kind == atSpace:
		sp, err := loadSpace(string(key[1:]), value)
		sp.collected = place{}
		_, b := sp.save()
		h.add(append(appendBytes([]byte{atSpace}, sp.name), b...))
		return err
	case !slices.Contains([]byte{atCount, atDeletion, atGuard, atLease, atLeased}, kind):
		return nil
	}
	if len(key) < spaceKey {
		return fmt.Errorf("record of no namespace: %w", ErrCorrupt)
	}
	id := binary.BigEndian.Uint32(key[1:])
	sp := h.spaces[id]
	if sp == nil {
		return nil
	}
	switch key[0] {
	case atCurrent:
		var v version
		err := v.decodeCurrent(value)
		if v.Key = key[spaceKey:]; err == nil && v.live() && v.Mod <= sp.revision {
			h.addVersion(h.begin(atCurrent, sp), id, &v)
		}
		return err
	case atEvent:
		return h.events(id, sp, key, value)
	case atValue:
		p, err := cutPlace(key[:min(len(key), eventKey)]) // the key of a rest is longer
		if err != nil || !h.needs(valueID{id, p}) {
			return err
		}
	case atCount:
		r := reader{b: value}
		sp.counted += int64(r.uint())
		return r.whole("count of keys")
	}
	h.add(append(appendBytes(h.begin(key[0], sp), key[spaceKey:]), value...))
	return nil
}

// events adds the events of a record, and the versions that they replace if those were current at the compacted or the hashed
// revision.
func (h *Hasher) events(id uint32, sp *hashed, key, value []byte) error {
	last, err := cutPlace(key)
	if err != nil || last.revision <= sp.compacted {
		return err
	}
	var fault error
	_, err = new(event).each(last, value, place{revision: sp.compacted + 1}, func(e *event) bool {
		before, bound := e.before, sp.revision
		if e.beforeEnded {
			before = place{} // Collect may have removed the deletion before e was written
		}
		if e.Mod <= sp.revision {
			h.addVersion(appendInt(appendInt(h.begin(atEvent, sp), before.revision), int64(before.sub)), id, &e.version)
			bound = sp.compacted
		}
		switch {
		case before.revision == 0 || before.revision > bound:
		case e.inBlock:
			var old version
			old, fault = e.previous()
			h.addVersion(h.begin(atCurrent, sp), id, &old)
		default:
			if h.singles = append(h.singles, valueID{id, before}); e.beforeFar {
				h.values = append(h.values, valueID{id, before})
			}
		}
		return fault == nil
	})
	return firstError(err, fault)
}

// needs reports whether a long value counts. One that does not is waiting for Collect, or belongs to a later revision.
func (h *Hasher) needs(v valueID) bool {
	compare := func(a, b valueID) int {
		return cmp.Or(cmp.Compare(a.space, b.space), cmp.Compare(a.at.revision, b.at.revision), cmp.Compare(a.at.sub, b.at.sub))
	}
	if !h.sorted {
		slices.SortFunc(h.values, compare)
		h.sorted = true
	}
	_, found := slices.BinarySearchFunc(h.values, v, compare)
	return found
}

// begin begins an item of a namespace.
func (h *Hasher) begin(kind byte, sp *hashed) []byte {
	return appendBytes(append(h.item[:0], kind), sp.name)
}

// addVersion completes an item with a version, and adds it.
func (h *Hasher) addVersion(item []byte, id uint32, v *version) {
	if h.add(appendHashed(item, v)); v.far {
		h.values = append(h.values, valueID{id, v.at})
	}
}

// appendHashed appends a version without what depends on the layout.
func appendHashed(b []byte, v *version) []byte {
	plain := *v
	plain.inBlock = false
	return appendCurrent(appendBytes(b, v.Key), &plain)
}

func (h *Hasher) add(item []byte) {
	sum := sha256.Sum256(item)
	h.sum[0] += binary.BigEndian.Uint64(sum[:])
	h.sum[1] += binary.BigEndian.Uint64(sum[8:])
	h.item = item
}

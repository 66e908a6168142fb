package mvcc

import (
	"encoding/binary"
	"fmt"
	"slices"
)

// The format of all stored state is the header's first byte. It is the lowest that fits. So an older release opens the state as long
// as it could have applied all entries, and can read all records.
const (
	firstSaved = 1
	largeSaved = 2 // a command with Command.Large was applied
	saveFormat = 3 // history may lie in blocks; a last byte says whether such a command was applied
)

// header is what a machine knows beside its namespaces and clients.
type header struct {
	applied, epoch uint64
	spaces         uint32 // the highest ID of a namespace
	jumped         int64  // sum of all Command.Jump; a new namespace starts above it
	forgotten      uint64 // last index of the client that was forgotten last, see Machine.once
	large          bool   // a command with Command.Large was applied
	blocks         bool   // a block was written
}

func (h *header) first() int64 { return 1 + h.jumped }

// compacted returns the compacted revision of a new namespace.
func (h *header) compacted() int64 {
	if h.jumped == 0 {
		return 0
	}
	return h.first()
}

func (h *header) save() (key, value []byte) {
	b := binary.AppendUvarint([]byte{firstSaved}, h.applied)
	if h.large {
		b[0] = largeSaved
	}
	b = binary.AppendUvarint(b, h.epoch)
	b = binary.AppendUvarint(b, uint64(h.spaces))
	b = binary.AppendUvarint(b, uint64(h.jumped))
	if b = binary.AppendUvarint(b, h.forgotten); h.blocks {
		b[0] = saveFormat
		b = appendBool(b, h.large)
	}
	return []byte{atHeader}, b
}

func (h *header) load(b []byte) error {
	if len(b) > 0 && b[0] > saveFormat {
		return fmt.Errorf("format %d: %w", b[0], ErrNewer)
	}
	r := reader{b: b}
	if r.byte() < firstSaved {
		return fmt.Errorf("header: %w", ErrCorrupt)
	}
	*h = header{applied: r.uint(), epoch: r.uint(), spaces: uint32(r.uint()), jumped: int64(r.uint()), forgotten: r.uint()}
	h.blocks = b[0] == saveFormat
	h.large = b[0] == largeSaved || h.blocks && r.bool()
	return r.whole("header")
}

// whole is like end, for data from storage.
func (r *reader) whole(what string) error {
	if r.bad || len(r.b) > 0 {
		return fmt.Errorf("%s: %w", what, ErrCorrupt)
	}
	return nil
}

// space is a namespace.
type space struct {
	name      string
	id        uint32 // stands for the name in keys of the layout
	revision  int64  // of the last change
	compacted int64  // revisions below it cannot be read any more
	collected place  // how far collect has come
	keys      int64
	bytes     int64 // see Status.Bytes

	leases map[int64]*lease // by ID
	guards []guard          // sorted by prefix
	counts []*count         // sorted by their first keys

	deletion *deletion // the long one that is under way; nil: none
	open     block     // the newest events, which are in no layer yet; without data if there are none

	// These are caches, and are not saved.
	recent  []*cachedBlock    // the newest blocks before open, without a gap
	read    int               // above 0 while the namespace is being read, see NoteRead
	holders map[string]holder // the holder of each lock
	sums    []int64           // a Fenwick tree of the counts, from index 1; empty from a change of their boundaries until tidy

	gone  bool // it was dropped
	dirty bool // see Machine.touch
}

func (s *space) save() (key, value []byte) {
	s.dirty = false
	key = append([]byte{atSpace}, s.name...)
	if s.gone {
		return key, nil
	}
	b := binary.AppendUvarint(nil, uint64(s.id))
	for _, n := range [...]int64{s.revision, s.compacted, s.collected.revision, int64(s.collected.sub), s.keys, s.bytes} {
		b = binary.AppendUvarint(b, uint64(n))
	}
	return key, b
}

func loadSpace(name string, b []byte) (*space, error) {
	r := reader{b: b}
	s := &space{name: name, id: uint32(r.uint()), revision: int64(r.uint()), compacted: int64(r.uint())}
	s.collected = place{int64(r.uint()), uint32(r.uint())}
	s.keys, s.bytes = int64(r.uint()), int64(r.uint())
	return s, r.whole("namespace")
}

// space returns a namespace. If there is none, it returns an empty one, which exists only once born is called.
func (m *Machine) space(name string) *space {
	if sp := m.spaces[name]; sp != nil {
		return sp
	}
	sp := &space{name: name, id: m.header.spaces + 1, revision: m.header.first(), compacted: m.header.compacted()}
	sp.collected = place{sp.compacted, endSub}
	sp.counts = []*count{{space: sp}}
	return sp
}

// born creates a namespace, unless it exists.
func (m *Machine) born(sp *space) {
	if m.spaces[sp.name] == nil {
		m.header.spaces = sp.id
		m.spaces[sp.name] = sp
		m.touch(sp, &sp.dirty)
	}
}

// load reads all that is kept decoded.
func (m *Machine) load() error {
	b, err := m.get([]byte{atHeader})
	if err != nil || b == nil {
		return err
	}
	if err := m.header.load(b); err != nil {
		return err
	}
	byID := map[uint32]*space{}
	err = m.each(atSpace, func(key, value []byte) error {
		sp, err := loadSpace(string(key), value)
		m.spaces[sp.name], byID[sp.id] = sp, sp
		if !sp.isCollected() {
			m.collecting = append(m.collecting, sp)
		}
		return err
	})
	if err != nil {
		return err
	}
	if err := m.each(atClient, m.loadClient); err != nil {
		return err
	}
	err = m.each(atDropped, func(key, _ []byte) error {
		if len(key) != 4 {
			return fmt.Errorf("dropped namespace: %w", ErrCorrupt)
		}
		m.dropped = append(m.dropped, &garbage{id: binary.BigEndian.Uint32(key)})
		return nil
	})
	if err != nil {
		return err
	}
	of := func(load func(sp *space, key, value []byte) error) func(key, value []byte) error {
		return func(key, value []byte) error {
			if len(key) < 4 {
				return fmt.Errorf("record of no namespace: %w", ErrCorrupt)
			}
			if sp := byID[binary.BigEndian.Uint32(key)]; sp != nil { // else it was dropped, and is not collected yet
				return load(sp, key[4:], value)
			}
			return nil
		}
	}
	err = firstError(m.each(atLease, of(loadLease)), m.each(atCount, of(loadCount)), m.each(atGuard, of(loadGuard)),
		m.each(atDeletion, of(loadDeletion)))
	if err != nil {
		return err
	}
	for _, sp := range byID {
		if len(sp.counts) == 0 || len(sp.counts[0].from) > 0 {
			sp.counts = slices.Insert(sp.counts, 0, &count{space: sp})
		}
		sp.sum()
	}
	for _, ns := range m.Namespaces() {
		m.unseen = append(m.unseen, m.spaces[ns].counts...)
	}
	return nil
}

// each calls load for every record of a kind, with the kind cut from its key. load must copy what it keeps.
func (m *Machine) each(kind byte, load func(key, value []byte) error) error {
	var fault error
	err := m.walk(true, []byte{kind}, []byte{kind}, func(key, value []byte) bool {
		fault = load(key[1:], value)
		return fault == nil
	})
	return firstError(err, fault)
}

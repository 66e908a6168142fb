package mvcc

import (
	"encoding/binary"
	"fmt"
)

// What lies where in storage. A namespace has a number, ID, so that its name is written once. Numbers in keys have a
// fixed length and the highest byte first, all others are varints.
//
//	h                         the header, see header
//	n NAME                    a namespace, see space
//	c ID KEY                  the current version of a key, or its deletion until that is compacted
//	e ID REVISION SUB         an event, or a block that ends with it (blocks.go); SUB counts those of a revision
//	v ID REVISION SUB         the value of an event, if it is long
//	v ID REVISION SUB +       the rest of a value that is longer than valuePart
//	l ID LEASE                a lease
//	k ID LEASE KEY            a key that goes with the lease
//	b ID KEY                  how many keys there are from KEY up to the next such key, see counts
//	g ID PREFIX               the lock that guards a prefix
//	u ID                      a long deletion that is unfinished, see deletion
//	d ID                      a namespace that was dropped, and has to be collected
//	r CLIENT                  what a client asked for, see client
//	a CLIENT SEQ              an answer that is too long to lie there
//
// Keys that begin with t are left to the driver, which keeps the ages of leases there.
const (
	atHeader   = 'h'
	atSpace    = 'n'
	atCurrent  = 'c'
	atEvent    = 'e'
	atValue    = 'v'
	atLease    = 'l'
	atLeased   = 'k'
	atCount    = 'b'
	atGuard    = 'g'
	atDeletion = 'u'
	atDropped  = 'd'
	atClient   = 'r'
	atAnswer   = 'a'
	atDriver   = 't'
)

// HeaderKey is the storage key without which a state counts as empty.
const HeaderKey = string(atHeader)

// spaceKey is the number of bytes in front of KEY, REVISION, LEASE and PREFIX.
const spaceKey = 1 + 4

func appendSpace(b []byte, kind byte, id uint32) []byte {
	return binary.BigEndian.AppendUint32(append(b, kind), id)
}

// place is the position of an event. The zero place means none.
type place struct {
	revision int64
	sub      uint32 // counts the events of the revision, from 0
}

func (p place) less(q place) bool {
	return p.revision < q.revision || p.revision == q.revision && p.sub < q.sub
}

const eventKey = spaceKey + 8 + 4

func appendEventKey(b []byte, kind byte, id uint32, p place) []byte {
	b = binary.BigEndian.AppendUint64(appendSpace(b, kind, id), uint64(p.revision))
	return binary.BigEndian.AppendUint32(b, p.sub)
}

func cutPlace(key []byte) (place, error) {
	if len(key) != eventKey {
		return place{}, fmt.Errorf("event under a key of %d bytes: %w", len(key), ErrCorrupt)
	}
	return place{int64(binary.BigEndian.Uint64(key[spaceKey:])), binary.BigEndian.Uint32(key[spaceKey+8:])}, nil
}

func appendLeaseKey(b []byte, kind byte, id uint32, lease int64) []byte {
	return binary.BigEndian.AppendUint64(appendSpace(b, kind, id), uint64(lease))
}

// version is one version of a key, or its deletion. The zero version means that the key never existed.
type version struct {
	KV
	deleted bool
	at      place // of its event; at.revision is Mod
	size    int   // of the value, in bytes
	far     bool  // the value is stored under atValue, and fetch has not read it yet
	inBlock bool  // its event was written to a block, which may be gone
}

// live reports whether the key exists at this version.
func (v *version) live() bool { return v.Mod != 0 && !v.deleted }

// inlineValue is the longest value that is stored both with the key and in the event, so that most reads need one lookup. A
// longer value is stored once, apart, where scans of events such as Collect do not read it.
const inlineValue = 256

// valuePart is the most bytes of a value that lie under one key once a large command was applied, since a storage may bound its
// values. The rest lies under restKey.
const valuePart = 960 << 10

func restKey(id uint32, p place) []byte { return append(appendEventKey(nil, atValue, id, p), '+') }

const (
	flagDeleted = 1 << iota
	flagHasLease
	flagFar         // the size follows in place of the value
	flagBefore      // event: it has a previous event
	flagBeforeEnded // event: the previous one is a deletion
	flagBeforeFar   // event: the previous one has a value under atValue
	flagBeforeSplit // event: that value may have a rest
	flagInBlock     // current version: its event was written to a block
)

// versionHead is how many bytes the flags and numbers of a version take at most.
const versionHead = 1 + 5*binary.MaxVarintLen64

// appendCurrent encodes a version as it is stored under atCurrent.
func appendCurrent(b []byte, v *version) []byte {
	b = append(b, v.flags()|flag(v.inBlock, flagInBlock))
	b = binary.AppendUvarint(b, uint64(v.Mod))
	b = binary.AppendUvarint(b, uint64(v.at.sub))
	if v.deleted {
		return b
	}
	return appendValue(appendLife(b, v), v)
}

func (v *version) flags() byte {
	return flag(v.deleted, flagDeleted) | flag(v.Lease != 0, flagHasLease) | flag(v.size > inlineValue, flagFar)
}

func appendValue(b []byte, v *version) []byte {
	if v.size > inlineValue {
		return binary.AppendUvarint(b, uint64(v.size))
	}
	return append(b, v.Value...)
}

// appendLife appends the create revision, version and lease, which a deletion lacks.
func appendLife(b []byte, v *version) []byte {
	b = binary.AppendUvarint(b, uint64(v.Mod-v.Create))
	b = binary.AppendUvarint(b, uint64(v.Version))
	if v.Lease != 0 {
		b = binary.AppendUvarint(b, uint64(v.Lease))
	}
	return b
}

// decodeCurrent reads what appendCurrent wrote. The value aliases b; the key is left to the caller.
func (v *version) decodeCurrent(b []byte) error {
	r := reader{b: b}
	head := r.byte()
	*v = version{deleted: head&flagDeleted != 0, inBlock: head&flagInBlock != 0}
	v.Mod = int64(r.uint())
	v.at = place{v.Mod, uint32(r.uint())}
	if !v.deleted {
		r.life(v, head)
		r.value(v, head)
	}
	if r.bad || v.Mod <= 0 {
		return fmt.Errorf("version of a key: %w", ErrCorrupt)
	}
	return nil
}

func (r *reader) life(v *version, head byte) {
	v.Create = v.Mod - int64(r.uint())
	v.Version = int64(r.uint())
	if head&flagHasLease != 0 {
		v.Lease = int64(r.uint())
	}
}

func (r *reader) value(v *version, head byte) {
	if v.far = head&flagFar != 0; v.far {
		v.size = int(r.uint())
		r.bad = r.bad || v.size <= inlineValue || len(r.b) > 0
		return
	}
	v.Value, v.size = r.b, len(r.b)
}

// event is a version as it is stored under atEvent.
type event struct {
	version
	before      place // the key's previous event; zero if there is none
	beforeEnded bool  // that one is a deletion
	beforeFar   bool  // that one has a value under atValue
	beforeSplit bool  // that value may have a rest

	// These are set only if it was read from a block.
	replaced  []byte // see previous
	endsBlock bool
}

func (e *event) appendTo(b []byte) []byte {
	b = append(b, e.flags()|flag(e.before.revision != 0, flagBefore)|flag(e.beforeEnded, flagBeforeEnded)|
		flag(e.beforeFar, flagBeforeFar)|flag(e.beforeSplit, flagBeforeSplit))
	if e.before.revision != 0 {
		b = binary.AppendUvarint(b, uint64(e.Mod-e.before.revision))
		b = binary.AppendUvarint(b, uint64(e.before.sub))
	}
	if !e.deleted {
		b = appendLife(b, &e.version)
	}
	return appendValue(appendBytes(b, e.Key), &e.version)
}

// decode reads what appendTo wrote, of the event at p. Key and value alias b.
func (e *event) decode(b []byte, p place) error {
	r := reader{b: b}
	head := r.byte()
	*e = event{beforeEnded: head&flagBeforeEnded != 0, beforeFar: head&flagBeforeFar != 0, beforeSplit: head&flagBeforeSplit != 0}
	e.at, e.Mod, e.deleted = p, p.revision, head&flagDeleted != 0
	if head&flagBefore != 0 {
		e.before = place{e.Mod - int64(r.uint()), uint32(r.uint())}
		if e.before.revision <= 0 || e.before.revision >= e.Mod {
			r.bad = true // or following the links might never end
		}
	}
	if !e.deleted {
		r.life(&e.version, head)
	}
	e.Key = r.bytes()
	r.value(&e.version, head)
	if r.bad || len(e.Key) == 0 {
		return fmt.Errorf("event of revision %d: %w", p.revision, ErrCorrupt)
	}
	return nil
}

package mvcc

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
)

const (
	// stepWork is how many bytes of keys one step of a long deletion removes, where each key counts keyWork more. A large
	// transaction removes as much of its ranges itself.
	stepWork = 512 << 10
	// maxParts and maxPartBytes bound the ranges of a long deletion, and their keys in bytes. The transaction removes further
	// ranges at once.
	maxParts     = 2 * MaxOps
	maxPartBytes = 512 << 10
)

// deletion is a long deletion: keys that a command has deleted, and that Command.Resume has yet to remove from storage. The
// command has taken its revision, and has reserved the numbers of their events.
type deletion struct {
	space    *space
	revision int64
	lease    int64    // it removes only the keys of this lease, which has ended; 0: all keys of its parts
	parts    []span   // the ranges that remain; they do not overlap
	subs     []uint32 // the number of the next event of each part
	dirty    bool     // see Machine.touch
}

func (d *deletion) save() (key, value []byte) {
	d.dirty = false
	key = appendSpace(nil, atDeletion, d.space.id)
	if len(d.parts) == 0 {
		return key, nil
	}
	value = appendInt(appendInt(nil, d.revision), d.lease)
	for i, p := range d.parts {
		value = binary.AppendUvarint(appendBytes(appendBytes(value, p.key), p.end), uint64(d.subs[i]))
	}
	return key, value
}

func loadDeletion(sp *space, _, value []byte) error {
	r := reader{b: bytes.Clone(value)}
	d := &deletion{space: sp, revision: r.int(), lease: r.int()}
	for len(r.b) > 0 && !r.bad {
		d.parts, d.subs = append(d.parts, span{r.bytes(), r.bytes()}), append(d.subs, uint32(r.uint()))
	}
	sp.deletion = d
	return r.whole("long deletion")
}

// touches reports whether a range has keys of the deletion, which may be nil.
func (d *deletion) touches(s span) bool { return d != nil && slices.ContainsFunc(d.parts, s.touches) }

// isFull reports whether the deletion, which may be nil, takes no further part.
func (d *deletion) isFull() bool {
	if d == nil {
		return false
	}
	size := 0
	for _, p := range d.parts {
		size += len(p.key) + len(p.end)
	}
	return len(d.parts) >= maxParts || size >= maxPartBytes
}

// Busy reports whether a long deletion is under way in a namespace. Its caller must then propose Command.Resume until that is
// over, and must not read the keys, history, size or leased keys of the namespace meanwhile, which show a part of the deletion.
func (m *Machine) Busy(ns string) bool {
	sp := m.spaces[ns]
	return sp != nil && sp.deletion != nil
}

// BusyNamespaces returns the names of the namespaces that are Busy, sorted.
func (m *Machine) BusyNamespaces() (names []string) {
	for name, sp := range m.spaces {
		if sp.deletion != nil {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// IsLong reports whether c deletes so many keys now that it would do so in steps if it had Command.Large.
func (m *Machine) IsLong(c *Command) bool {
	sp := m.spaces[c.Namespace]
	if sp == nil {
		return false
	}
	most := int64(m.stepWork / keyWork)
	if l := sp.leases[c.Revoke]; l != nil {
		return int64(l.keys) > most
	}
	return c.Txn != nil && sp.keys > most && sp.deletes(c.Txn) > most
}

// deletes returns a lower bound of the keys in the ranges that either branch of t deletes. It reads no storage.
func (s *space) deletes(t *Txn) (n int64) {
	for _, ops := range [2][]Op{t.Then, t.Else} {
		for _, o := range ops {
			if o.Txn != nil {
				n += s.deletes(o.Txn)
			}
			if o.Delete == nil || len(o.Delete.End) == 0 {
				continue
			}
			for i := s.block(o.Delete.Key) + 1; i+1 < len(s.counts) && within(s.counts[i+1].from, o.Delete.Key, o.Delete.End); i++ {
				n += s.counts[i].keys
			}
		}
	}
	return n
}

// delete runs Op.Delete.
func (c *change) delete(d *Delete, r *Response) error {
	whole := span{d.Key, d.End}
	if c.deletion == nil {
		return c.deleteSpan(whole, d.Prev, r)
	}
	for _, s := range whole.without(c.deletion.parts) {
		if err := c.deleteSpan(s, d.Prev, r); err != nil {
			return err
		}
	}
	return nil
}

// deleteSpan deletes the keys of a span, and adds them to a response. If they are too many, it leaves them to later steps.
func (c *change) deleteSpan(s span, prev bool, r *Response) error {
	most := math.MaxInt
	if c.large && len(s.end) > 0 && (c.deletion == nil || len(c.deletion.parts) < maxParts) {
		most = c.m.stepWork
	}
	found, more, err := c.find(s, most)
	if more && c.deletion.isFull() {
		found, more, err = c.find(s, math.MaxInt)
	}
	if err != nil {
		return err
	}
	if more {
		return c.deleteLater(s, prev, r)
	}
	for i := range found {
		if err := c.allowed(found[i].Key); err != nil {
			return err
		}
		if prev {
			if err := c.answerPrev(&found[i], r); err != nil {
				return err
			}
		}
		if err := c.remove(&found[i]); err != nil {
			return err
		}
	}
	r.Deleted += int64(len(found))
	return nil
}

// find returns the keys of a span, so that the scan does not see them removed. It stops, and reports more, at the key with which
// c.removed exceeds most. Single keys do not count, since the size of the command bounds them.
func (c *change) find(s span, most int) (found []version, more bool, err error) {
	err = c.each(s.key, s.end, func(v *version) (bool, error) {
		if !c.large { // a guard's refusal comes before that of maxWork
			if err := c.allowed(v.Key); err != nil {
				return false, err
			}
		}
		if found = append(found, *v); len(s.end) > 0 {
			c.removed += len(v.Key) + keyWork
		}
		more = c.removed > most
		return !more, nil
	})
	return found, more, err
}

// deleteLater leaves the keys of a span to later steps. It checks now that no guard forbids that, since a step cannot be refused.
func (c *change) deleteLater(s span, prev bool, r *Response) error {
	if len(c.sp.guards) > 0 {
		if err := c.each(s.key, s.end, func(v *version) (bool, error) { return true, c.allowed(v.Key) }); err != nil {
			return err
		}
	}
	n, err := c.m.count(c.sp, s.key, s.end, now, c.events)
	if err != nil {
		return err
	}
	c.begin(s, int(n))
	if r.Deleted += n; prev {
		r.Prev, r.Omitted = nil, true
	}
	return nil
}

// begin adds a part with so many keys to the long deletion of this command, and returns that.
func (c *change) begin(s span, keys int) *deletion {
	if c.deletion == nil {
		c.deletion = &deletion{space: c.sp, revision: c.revision}
	}
	d := c.deletion
	d.parts, d.subs = append(d.parts, span{bytes.Clone(s.key), bytes.Clone(s.end)}), append(d.subs, c.sub)
	c.sub += uint32(keys)
	return d
}

// resume carries out Command.Resume.
func (c *change) resume() ([]Event, error) {
	d := c.sp.deletion
	if d == nil {
		return nil, nil
	}
	c.revision, c.previous = d.revision, maxPrevious
	parts, subs := slices.Clone(d.parts), slices.Clone(d.subs) // d must not change before commit
	for len(parts) > 0 && c.removed <= c.m.stepWork {
		c.sub = subs[0]
		next, err := c.removeSome(d, parts[0])
		if err != nil {
			return nil, fmt.Errorf("step of a long deletion: %w", err)
		}
		if parts[0].key, subs[0] = next, c.sub; next == nil || !within(next, next, parts[0].end) {
			parts, subs = parts[1:], subs[1:]
		}
	}
	events := c.commit()
	if d.parts, d.subs = parts, subs; len(parts) == 0 {
		c.sp.deletion = nil
	}
	c.m.touch(d, &d.dirty)
	return events, nil
}

// removeSome removes keys of a part until the step has done its work. It returns the key at which to go on, or nil.
func (c *change) removeSome(d *deletion, part span) (next []byte, err error) {
	if d.lease != 0 {
		return c.removeLeased(d.lease, part.key, c.m.stepWork)
	}
	found, more, err := c.find(part, c.m.stepWork)
	for i := 0; err == nil && i < len(found); i++ {
		err = c.remove(&found[i])
	}
	if err != nil || !more {
		return nil, err
	}
	return After(found[len(found)-1].Key), nil
}

// remove deletes a key that exists.
func (c *change) remove(old *version) error {
	tells, err := c.tell(old)
	if err != nil {
		return err
	}
	if old.Lease != 0 {
		if err := c.moveLease(old.Key, old.Lease, 0); err != nil {
			return err
		}
	}
	key := c.m.memory.take(spaceKey + len(old.Key))
	key = c.m.memory.keep(append(appendSpace(key, atCurrent, c.sp.id), old.Key...))
	c.write(key, old, &version{KV: KV{Key: key[spaceKey:], Mod: c.revision}, deleted: true}, tells)
	return nil
}

package disk

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/chorus-net/chorus/store"
)

// plan decides what each request of the group changes. It fills ops and changes, with one entry for each
// key. Requests that need no write are answered here.
func (c *committer) plan() {
	clear(c.ops)
	clear(c.changes)
	clear(c.index)
	c.ops, c.changes, c.packed, c.growth = c.ops[:0], c.changes[:0], c.packed[:0], 0
	room := c.room()
	c.full = room.full != nil
	if c.s.filter.full() {
		c.s.startLearning()
	}
	for _, r := range c.group {
		if r.kind != barrier {
			r.err = c.planOne(r, &room)
			r.seq.note(r.err)
		} else if r.until != nil {
			<-r.until
		}
	}
}

// planOne decides what one request changes, and returns the error that refuses it.
func (c *committer) planOne(r *request, room *allowance) (err error) {
	if r.kind == stepRegister {
		return c.step(r, room)
	}
	if r.seq != nil && r.seq.err != nil {
		return r.seq.err
	}
	if grows := r.kind == putRecord && !r.record.Tombstone() || r.kind == putBatch && !r.must; grows && room.full != nil {
		return room.full
	}
	if err := room.admit(r); err != nil {
		return err
	}
	switch r.kind {
	case putRecord:
		r.outcome, err = c.put(r)
	case remove:
		r.outcome, err = c.remove(r)
	case putValue:
		c.set(r.key, r.value, change{})
	case eraseValue:
		c.set(r.key, nil, change{})
	case putBatch:
		for _, o := range r.batch {
			if c.set(o.key, o.value, change{}); o.within != nil {
				c.ops[c.index[o.key]].within = o.within
			}
		}
	case stepRegister, barrier:
	}
	return err
}

// put plans to store a record, if it is newer than the one on disk.
func (c *committer) put(r *request) (Outcome, error) {
	ch, err := c.current(r)
	if err != nil {
		return Outcome{}, err
	}
	next := heldOf(r.record)
	if next.version.Compare(ch.now.version) <= 0 {
		return Outcome{Held: ch.now.version}, nil
	}
	grows := next.bytes - ch.now.bytes
	// A tombstone is accepted over the quota, because deleting makes room, here or at other replicas.
	if quota := c.s.opts.Quota; quota > 0 && grows > 0 && !next.tombstone && c.s.Totals().Bytes+c.growth+grows > quota {
		return Outcome{}, fmt.Errorf("%w: %d bytes", ErrQuota, quota)
	}
	c.growth += grows
	ch.view, ch.now = r.record, next
	value := r.value
	if packs(r.record) {
		at := len(c.packed)
		c.packed = appendPacked(c.packed, r.record)
		value = c.packed[at:]
	}
	c.set(r.key, value, ch)
	return Outcome{Stored: true, Held: next.version}, nil
}

// remove plans to remove a record, if it still has the version that the request names. With the zero
// version it removes a damaged record.
func (c *committer) remove(r *request) (Outcome, error) {
	ch, err := c.current(r)
	if err != nil {
		return Outcome{}, err
	}
	unreadable := ch.lost && ch.now.version.IsZero()
	if ch.now.version != r.version || r.version.IsZero() && !unreadable {
		return Outcome{Held: ch.now.version}, nil
	}
	c.growth -= ch.now.bytes
	ch.now = held{}
	c.set(r.key, nil, ch)
	return Outcome{Stored: true}, nil
}

// current returns what is on disk for the key of a request, as old, and what the group has made of it so
// far, as now.
func (c *committer) current(r *request) (change, error) {
	if at, ok := c.index[r.key]; ok {
		return c.changes[at], nil
	}
	ch := change{record: true, shard: r.shard}
	if c.s.filter.lacks(r.key) {
		return ch, nil
	}
	if v, _, ok := c.s.cache.get(r.key); ok {
		ch.view, ch.old, ch.now = v, heldOf(v), heldOf(v)
		return ch, nil
	}
	c.reader.change, c.reader.key, c.reader.needsView = ch, r.key, r.kind == remove
	var err error
	if e, ok := c.engine.(*splitEngine); ok {
		c.reader.change.at, _, err = e.follow(r.key, c.reader.readFunc)
	} else {
		_, err = c.engine.view(r.key, c.reader.readFunc)
	}
	if errors.Is(err, ErrCorrupt) {
		c.reader.change.lost = true // reader.read treats it the same way, if it is the record that is damaged
	} else if err != nil {
		return change{}, c.s.corruptKey(r.key, err)
	}
	if ch = c.reader.change; ch.lost {
		c.s.damage.Add(1)
		c.s.replaced.Add(1)
	}
	ch.now = ch.old
	return ch, nil
}

// recordReader reads a record for current. The committer has one and uses it again, since a new closure for each
// record would cost more than the reading.
type recordReader struct {
	opener
	key       string                  // in the engine
	change    change                  // the result
	needsView bool                    // change.view is needed, because the request does not have the record
	readFunc  func(held []byte) error // the method read, as an argument of engine.view
}

// read sets old, or lost if the record is damaged.
func (l *recordReader) read(held []byte) error {
	v, err := l.open(l.key, held)
	if err != nil {
		l.change.lost = true // so any good copy may replace it
		return nil           //nolint:nilerr // lost says it
	}
	l.change.old = heldOf(v)
	if l.needsView {
		l.change.view, err = store.OpenRecord(bytes.Clone(v.Raw()))
	}
	return err
}

// set plans to write value at key, or to remove key if value is nil. It replaces an earlier change of the
// group to the same key.
func (c *committer) set(key string, value []byte, ch change) {
	if at, ok := c.index[key]; ok {
		c.ops[at], c.changes[at] = op{key: key, value: value}, ch
		return
	}
	if ch.record {
		c.s.filter.add(key)
	}
	c.index[key] = len(c.ops)
	c.ops = append(c.ops, op{key: key, value: value})
	c.changes = append(c.changes, ch)
}

package mvcc

import (
	"bytes"
	"cmp"
	"fmt"
)

const (
	// maxWork bounds the keys that a transaction reads and deletes, in bytes. Each key counts 64 bytes more, so it allows about
	// 200,000 keys.
	maxWork = 16 << 20
	// maxAnswer bounds the keys and values that the operations of a transaction return together.
	maxAnswer = 4 * MaxPageBytes
	// maxPrevious bounds the bytes of long values in the Event.Prev of one revision.
	maxPrevious = 4 << 20
)

// change is a command being applied. Until commit it writes only to the machine's first layer, so a failure only has to reset
// that layer.
type change struct {
	m        *Machine
	sp       *space
	revision int64         // the revision that it takes if it changes a key
	token    *Token        // the transaction's, if it has one
	events   []Event       // what it changes, in order
	granted  []*lease      // Txn.Leases
	leases   []LeaseChange // for Result.Leases
	leased   []leased      // keys attached to leases or detached from them, in order
	bytes    int64         // growth of the namespace
	restores bool          // every event creates its key, whatever its version

	// path says for each transaction that runs, nested ones too, whether its comparisons held. decide fills it before the first
	// change, and run follows it.
	path []bool

	work     int // against maxWork, in bytes
	answer   int // against maxAnswer, in bytes
	previous int // against maxPrevious, in bytes
}

// change begins a command. Only one runs at a time, so its memory is reused.
func (m *Machine) change(sp *space) *change {
	c := &m.doing
	*c = change{m: m, sp: sp, revision: sp.revision + 1, leased: c.leased[:0], path: c.path[:0]}
	return c
}

// leased records that a lease gains (by is 1) or loses (-1) a key, and the change of its size in bytes. commit applies it.
type leased struct {
	lease    *lease
	by, size int
}

// refusal is the reason why a command changes nothing, as opposed to a fault of the storage.
type refusal struct{ error }

func (r refusal) Unwrap() error { return r.error }

func refuse(err error, format string, args ...any) error {
	return refusal{fmt.Errorf(format+": %w", append(args, err)...)}
}

// commit makes the changes visible, and returns their events. It reads no storage, so it cannot fail halfway.
func (c *change) commit() []Event {
	m, sp := c.m, c.sp
	written := m.layers[0]
	for _, items := range written.blocks {
		for _, it := range items {
			m.layers[1].put(it.key, it.value)
		}
	}
	written.reset()
	for _, l := range c.leased {
		l.lease.keys += l.by
		l.lease.size += l.size
		m.touch(l.lease, &l.lease.dirty)
	}
	for _, l := range c.granted {
		if l.keys > 0 {
			m.born(sp)
			sp.grant(l)
			m.touch(l, &l.dirty)
			c.noteLease(l)
		} else {
			l.gone = true
		}
	}
	if len(c.events) == 0 {
		return nil
	}
	m.born(sp)
	sp.revision = c.revision
	sp.bytes += c.bytes
	m.touch(sp, &sp.dirty)
	for i := range c.events {
		e := &c.events[i]
		if c.restores {
			m.counted(sp, e.KV.Key, 1)
		} else if by := e.births(); by != 0 {
			m.counted(sp, e.KV.Key, by)
		}
		if e.Deleted {
			sp.released(e.KV.Key)
		}
		sp.changed(e, place{c.revision, uint32(i)})
	}
	return c.events
}

// transact runs a transaction: it checks the token, prepares the leases, chooses the branches, and runs them.
func (c *change) transact(t *Txn) (TxnResult, error) {
	if c.token = t.Token; c.token != nil {
		if err := c.m.holds(c.sp, c.token); err != nil {
			return TxnResult{}, err
		}
	}
	for _, l := range t.Leases {
		if err := c.grant(l); err != nil {
			return TxnResult{}, err
		}
	}
	if err := c.decide(t); err != nil {
		return TxnResult{}, err
	}
	path := c.path
	return c.run(t, &path)
}

// grant prepares a lease. commit grants it only if a key is attached to it.
func (c *change) grant(l Lease) error {
	if c.lease(l.ID) != nil {
		return refuse(ErrLeaseExists, "lease %d", l.ID)
	}
	if len(c.sp.leases)+len(c.granted) >= MaxLeases {
		return refusal{ErrTooManyLeases}
	}
	c.granted = append(c.granted, &lease{space: c.sp, id: l.ID, ttl: l.TTL, granted: c.m.header.applied + 1})
	return nil
}

// decide evaluates the comparisons of t, and then those of the transactions nested in the chosen branch. As in etcd, all of
// them see the keys as they were before the transaction.
func (c *change) decide(t *Txn) error {
	holds := true
	for i := range t.If {
		var err error
		if holds, err = c.compare(&t.If[i]); err != nil {
			return err
		}
		if !holds {
			break
		}
	}
	c.path = append(c.path, holds)
	for _, o := range t.list(holds) {
		if o.Txn != nil {
			if err := c.decide(o.Txn); err != nil {
				return err
			}
		}
	}
	return nil
}

// list returns the branch to run.
func (t *Txn) list(holds bool) []Op {
	if holds {
		return t.Then
	}
	return t.Else
}

// run runs the branches that decide has chosen.
func (c *change) run(t *Txn, path *[]bool) (TxnResult, error) {
	res := TxnResult{Succeeded: (*path)[0]}
	*path = (*path)[1:]
	ops := t.list(res.Succeeded)
	if len(ops) == 0 {
		return res, nil
	}
	res.Responses = make([]Response, len(ops))
	for i := range ops {
		r := &res.Responses[i]
		var err error
		switch o := &ops[i]; {
		case o.Put != nil:
			err = c.put(o.Put, r)
		case o.Delete != nil:
			err = c.delete(o.Delete, r)
		case o.Range != nil:
			r.Range, err = c.read(o.Range)
		case o.Txn != nil:
			var nested TxnResult
			nested, err = c.run(o.Txn, path)
			r.Txn = &nested
		}
		if err != nil {
			return TxnResult{}, err
		}
	}
	return res, nil
}

// worked counts a key against maxWork.
func (c *change) worked(key []byte) error {
	if c.work += len(key) + 64; c.work > maxWork {
		return refuse(ErrTooLarge, "transaction looks at more than %d MiB of keys", maxWork>>20)
	}
	return nil
}

// answered counts a returned key against maxAnswer.
func (c *change) answered(v *KV) error {
	if c.answer += len(v.Key) + len(v.Value); c.answer > maxAnswer {
		return refuse(ErrTooLarge, "answer of more than %d MiB", maxAnswer>>20)
	}
	return nil
}

// put carries out Op.Put.
func (c *change) put(p *Put, r *Response) error {
	if err := c.allowed(p.Key); err != nil {
		return err
	}
	m := c.m
	key := m.memory.take(spaceKey + len(p.Key))
	key = m.memory.keep(append(appendSpace(key, atCurrent, c.sp.id), p.Key...))
	old, err := m.current(key)
	if err != nil {
		return err
	}
	next := version{KV: KV{Key: key[spaceKey:], Value: p.Value, Create: c.revision, Mod: c.revision, Version: 1, Lease: p.Lease}}
	tells := false
	if old.live() {
		next.Create, next.Version = old.Create, old.Version+1
		if tells, err = c.tell(&old); err != nil {
			return err
		}
	}
	if p.Lease != 0 && c.lease(p.Lease) == nil {
		return refuse(ErrLeaseNotFound, "lease %d", p.Lease)
	}
	if p.IgnoreValue || p.IgnoreLease {
		if !old.live() {
			return refuse(ErrKeyNotFound, "put %q", p.Key)
		}
		if p.IgnoreValue {
			if err := m.fetch(c.sp.id, &old); err != nil {
				return err
			}
			next.Value = old.Value
		}
		if p.IgnoreLease {
			next.Lease = old.Lease
		}
	}
	if next.Lease != old.Lease {
		if err := c.moveLease(p.Key, old.Lease, next.Lease); err != nil {
			return err
		}
	}
	if p.Prev && old.live() {
		if err := m.fetch(c.sp.id, &old); err != nil {
			return err
		}
		r.Prev = []KV{old.KV}
		if err := c.answered(&old.KV); err != nil {
			return err
		}
	}
	c.write(key, &old, &next, tells)
	return nil
}

// tell reports whether a change's event gets old as its Event.Prev, and if so fetches its value. Long values beyond maxPrevious
// are left out.
func (c *change) tell(old *version) (bool, error) {
	if old.size > inlineValue {
		if c.previous += old.size; c.previous > maxPrevious {
			return false, nil
		}
	}
	return true, c.m.fetch(c.sp.id, old)
}

// write stores a new version of a key, or its deletion: the event, the current version, and the value if it is long. old is the
// previous version, to which the event links. tells is the result of tell for it.
func (c *change) write(key []byte, old, next *version, tells bool) {
	m := c.m
	next.at, next.size = place{c.revision, uint32(len(c.events))}, len(next.Value)
	e := event{version: *next, before: old.at, beforeEnded: old.deleted, beforeFar: old.size > inlineValue}
	inline := min(next.size, inlineValue)
	at := m.memory.keep(appendEventKey(m.memory.take(eventKey), atEvent, c.sp.id, next.at))
	b := m.memory.keep(e.appendTo(m.memory.take(versionHead + 20 + len(next.Key) + inline)))
	m.layers[0].put(at, b)
	// Events outlive the entry's bytes, so they must use the stored copy of the value.
	if next.size > inlineValue {
		next.Value = m.memory.copy(next.Value)
		at = m.memory.keep(appendEventKey(m.memory.take(eventKey), atValue, c.sp.id, next.at))
		m.layers[0].put(at, next.Value)
	} else {
		next.Value = b[len(b)-next.size:]
	}
	m.layers[0].put(key, m.memory.keep(appendCurrent(m.memory.take(versionHead+inline), next)))

	told := Event{Deleted: next.deleted, KV: next.KV}
	if len(told.KV.Value) == 0 {
		told.KV.Value = nil
	}
	if old.live() {
		c.bytes -= int64(len(next.Key) + old.size)
		if tells {
			prev := old.KV
			told.Prev = &prev
		}
	}
	if !next.deleted {
		c.bytes += int64(len(next.Key) + len(next.Value))
	}
	if c.events == nil {
		c.events = make([]Event, 0, 1)
	}
	c.events = append(c.events, told)
}

// delete runs Op.Delete. It finds all keys before it removes any, so that the scan does not see its own changes.
func (c *change) delete(d *Delete, r *Response) error {
	var found []version
	err := c.each(d.Key, d.End, func(v *version) (bool, error) {
		if err := c.allowed(v.Key); err != nil {
			return false, err
		}
		found = append(found, *v)
		return true, nil
	})
	if err != nil {
		return err
	}
	for i := range found {
		old := &found[i]
		if d.Prev {
			if err := c.m.fetch(c.sp.id, old); err != nil {
				return err
			}
			if err := c.answered(&old.KV); err != nil {
				return err
			}
			r.Prev = append(r.Prev, old.KV)
		}
		if err := c.remove(old); err != nil {
			return err
		}
	}
	r.Deleted = int64(len(found))
	return nil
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

// each yields the keys of a range, including the transaction's own changes, and counts them against maxWork.
func (c *change) each(from, end []byte, fn func(v *version) (bool, error)) error {
	return c.m.scan(c.sp, from, end, now, 0, func(v *version) (bool, error) {
		if err := c.worked(v.Key); err != nil {
			return false, err
		}
		return fn(v)
	})
}

// compare reports whether a comparison holds for all keys of its range.
func (c *change) compare(q *Compare) (bool, error) {
	holds, any := true, false
	err := c.each(q.Key, q.End, func(v *version) (bool, error) {
		any = true
		if q.Target == TargetValue {
			if err := c.m.fetch(c.sp.id, v); err != nil {
				return false, err
			}
		}
		holds = q.holds(&v.KV)
		return holds, nil
	})
	if err == nil && !any {
		return q.Target != TargetValue && q.holds(&KV{}), nil
	}
	return holds, err
}

func (q *Compare) holds(kv *KV) bool {
	order := 0
	switch q.Target {
	case TargetVersion:
		order = cmp.Compare(kv.Version, q.Number)
	case TargetCreate:
		order = cmp.Compare(kv.Create, q.Number)
	case TargetMod:
		order = cmp.Compare(kv.Mod, q.Number)
	case TargetValue:
		order = bytes.Compare(kv.Value, q.Value)
	case TargetLease:
		order = cmp.Compare(kv.Lease, q.Number)
	}
	switch q.Relation {
	case Equal:
		return order == 0
	case Greater:
		return order > 0
	case Less:
		return order < 0
	case NotEqual:
		return order != 0
	}
	return false
}

// read runs a range inside a transaction, and sees its changes. The result must fit into one page.
func (c *change) read(r *Range) (*RangeResult, error) {
	res, whole, err := c.m.read(c.sp, r, c)
	if err != nil {
		return nil, err
	}
	if !whole {
		return nil, refuse(ErrTooLarge, "range in a transaction has more than a page")
	}
	for i := range res.KVs {
		if err := c.answered(&res.KVs[i]); err != nil {
			return nil, err
		}
	}
	res.Revision = c.sp.revision
	if len(c.events) > 0 {
		res.Revision = c.revision
	}
	return &res, nil
}

package mvcc

import "fmt"

const (
	// maxWork bounds the keys that a transaction without Command.Large reads and deletes, in bytes. Each key counts keyWork
	// bytes more, so it allows about 200,000 keys.
	maxWork = 16 << 20
	keyWork = 64
	// maxAnswer bounds the keys and values that the operations of such a transaction return together.
	maxAnswer = 4 * MaxPageBytes
	// largeAnswer is how many bytes of keys and values a large transaction returns itself. It omits further ones. Each key and
	// each range counts keyWork bytes more.
	largeAnswer = 2 * MaxPageBytes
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
	large    bool          // Command.Large
	events   []Event       // what it changes, in order
	subs     []uint32      // the number of each of them within the revision
	sub      uint32        // that of the next one; it skips those that deletion will write
	deletion *deletion     // what it leaves to later steps; nil: nothing
	granted  []*lease      // Txn.Leases
	leases   []LeaseChange // for Result.Leases
	leased   []leased      // keys attached to leases or detached from them, in order
	bytes    int64         // growth of the namespace
	restores bool          // every event creates its key, whatever its version

	// path says for each transaction that runs, nested ones too, whether its comparisons held. decide fills it before the first
	// change, and run follows it.
	path []bool

	work     int // against maxWork, in bytes
	removed  int // against stepWork, in bytes
	answer   int // against maxAnswer or largeAnswer, in bytes
	previous int // against maxPrevious, in bytes
}

// change begins a command. Only one runs at a time, so its memory is reused.
func (m *Machine) change(sp *space, large bool) *change {
	c := &m.doing
	*c = change{m: m, sp: sp, revision: sp.revision + 1, large: large, subs: c.subs[:0], leased: c.leased[:0], path: c.path[:0]}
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
	c.flush()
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
	if c.deletion != nil {
		sp.deletion = c.deletion
		m.touch(c.deletion, &c.deletion.dirty)
	} else if len(c.events) == 0 {
		return nil
	}
	m.born(sp)
	sp.revision = max(sp.revision, c.revision) // a jump may come between the steps of a deletion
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
		sp.changed(e, place{c.revision, c.subs[i]}, m.inBlocks(sp))
	}
	return c.events
}

// flush moves the command's layer into the next one, and its events into the open block if they belong there.
func (c *change) flush() {
	m, sp := c.m, c.sp
	for _, items := range m.layers[0].blocks {
		for _, it := range items {
			if it.key[0] == atEvent && isBlock(it.value) {
				p, _ := cutPlace(it.key) // write has made the key
				m.extend(sp, p, it.value)
				continue
			}
			m.layers[1].put(it.key, it.value)
			m.cacheChange(sp, it.key, it.value)
		}
	}
	m.layers[0].reset()
	if c.deletion != nil || sp.deletion != nil { // its events come out of order, and the blocks in memory must be the last ones
		m.seal(sp)
		sp.recent = nil
	}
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
			err = c.read(o.Range, r)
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
	if c.work += len(key) + keyWork; c.work > maxWork && !c.large {
		return refuse(ErrTooLarge, "transaction looks at more than %d MiB of keys", maxWork>>20)
	}
	return nil
}

// answers counts the bytes of a key and its value, and reports whether the answer has room for them. Without Command.Large it
// refuses the transaction if not.
func (c *change) answers(size int) (bool, error) {
	if c.answer += size; c.large {
		c.answer += keyWork
		return c.answer <= c.m.largeAnswer, nil
	}
	if c.answer > maxAnswer {
		return false, refuse(ErrTooLarge, "answer of more than %d MiB", maxAnswer>>20)
	}
	return true, nil
}

// answerPrev adds the version that an operation replaces to its response, or omits all such versions.
func (c *change) answerPrev(old *version, r *Response) error {
	room, err := c.answers(len(old.Key) + old.size)
	if err != nil || !room || r.Omitted {
		r.Prev, r.Omitted = nil, true
		return err
	}
	err = c.m.fetch(c.sp.id, old)
	r.Prev = append(r.Prev, old.KV)
	return err
}

// put carries out Op.Put.
func (c *change) put(p *Put, r *Response) error {
	if err := c.allowed(p.Key); err != nil {
		return err
	}
	m := c.m
	key := m.memory.take(spaceKey + len(p.Key))
	key = m.memory.keep(append(appendSpace(key, atCurrent, c.sp.id), p.Key...))
	old, err := m.current(c.sp, key)
	if err != nil {
		return err
	}
	next := version{KV: KV{Key: key[spaceKey:], Value: p.Value, Create: c.revision, Mod: c.revision, Version: max(p.Versions, 1), Lease: p.Lease}}
	tells := false
	if old.live() {
		next.Create, next.Version = old.Create, old.Version+next.Version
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
		if err := c.answerPrev(&old, r); err != nil {
			return err
		}
	}
	c.write(key, &old, &next, tells)
	return nil
}

// tell reports whether a change's event gets old as its Event.Prev, and if so fetches its value. Long values beyond maxPrevious
// are left out.
func (c *change) tell(old *version) (bool, error) {
	if c.m.lean {
		return false, nil
	}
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
	next.at, next.size, next.inBlock = place{c.revision, c.sub}, len(next.Value), m.inBlocks(c.sp)
	e := event{version: *next, before: old.at, beforeEnded: old.deleted, beforeFar: old.size > inlineValue}
	e.beforeSplit = m.header.large && old.size > valuePart
	inline := min(next.size, inlineValue)
	at := m.memory.keep(appendEventKey(m.memory.take(eventKey), atEvent, c.sp.id, next.at))
	if next.inBlock {
		m.layers[0].put(at, m.blockOf(&e, old))
	} else {
		m.layers[0].put(at, m.memory.keep(e.appendTo(m.memory.take(versionHead+20+len(next.Key)+inline))))
	}
	b := m.memory.keep(appendCurrent(m.memory.take(versionHead+inline), next))
	m.layers[0].put(key, b)
	// Events must use the stored value, since the caller may reuse the entry's bytes unless the machine is lean.
	if next.size > inlineValue {
		if !m.lean {
			next.Value = m.memory.copy(next.Value)
		}
		at = m.memory.keep(appendEventKey(m.memory.take(eventKey), atValue, c.sp.id, next.at))
		first := next.Value
		if m.header.large && next.size > valuePart {
			first = first[:valuePart]
			m.layers[0].put(restKey(c.sp.id, next.at), next.Value[valuePart:])
		}
		m.layers[0].put(at, first)
	} else {
		next.Value = b[len(b)-next.size:]
	}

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
	c.events, c.subs = append(c.events, told), append(c.subs, next.at.sub)
	c.sub++
}

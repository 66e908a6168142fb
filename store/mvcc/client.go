package mvcc

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
)

const (
	// MaxClients bounds the clients whose requests a machine remembers. It forgets the least recently used.
	MaxClients = 1024
	// MaxRequests bounds the remembered requests of one client. The oldest are forgotten.
	MaxRequests = 1024

	shortAnswer = 32       // an answer of up to this many bytes is stored with its client, a longer one under its own key
	longAnswer  = 64 << 10 // an answer longer than this is not kept, or only without its keys, see Machine.keepable
	longAnswers = 1 << 20  // bounds a client's long answers together; the oldest are dropped
)

// plainAnswer is the most common answer: that of one put which returns nothing.
var plainAnswer = appendResponses(nil, make([]Response, 1))

// client holds the answers to the last requests of a RequestID.Client, for deduplication.
type client struct {
	id      uint64
	last    uint64   // index of the entry with its last command
	done    uint64   // requests below this one are finished, and forgotten
	answers []answer // sorted by seq
	long    int      // bytes of the answers that have their own keys

	gone  bool // it was forgotten
	dirty bool // see Machine.touch
}

// answer is a Result without its events.
type answer struct {
	seq       uint64
	head      byte // the error's code, and whether the transaction succeeded
	revision  int64
	lease     int64
	responses []byte // encoded; nil if they have their own key, or were dropped
	size      int    // of responses under their own key; 0 if they were dropped
}

func (c *client) save() (key, value []byte) {
	c.dirty = false
	key = binary.BigEndian.AppendUint64([]byte{atClient}, c.id)
	if c.gone {
		return key, nil
	}
	b := make([]byte, 0, 3*binary.MaxVarintLen64+16*len(c.answers))
	b = binary.AppendUvarint(b, c.last)
	b = binary.AppendUvarint(b, c.done)
	b = binary.AppendUvarint(b, uint64(len(c.answers)))
	for i := range c.answers {
		a := &c.answers[i]
		b = binary.AppendUvarint(b, a.seq-c.done)
		b = append(b, a.head)
		b = binary.AppendUvarint(b, uint64(a.revision))
		b = binary.AppendUvarint(b, uint64(a.lease))
		b = appendBytes(b, a.responses)
		if a.responses == nil {
			b = binary.AppendUvarint(b, uint64(a.size))
		}
	}
	return key, b
}

func (m *Machine) loadClient(key, value []byte) error {
	k, r := reader{b: key}, reader{b: value}
	c := &client{id: k.fixed(), last: r.uint(), done: r.uint()}
	c.answers = list(&r, 5, func(a *answer) {
		a.seq = c.done + r.uint()
		a.head, a.revision, a.lease = r.byte(), int64(r.uint()), int64(r.uint())
		r.bad = r.bad || int(a.head>>1) >= len(codes)
		if a.responses = slices.Clone(r.bytes()); a.responses == nil {
			a.size = int(r.uint())
			c.long += a.size
		}
	})
	m.clients[c.id] = c
	if c.last > m.header.applied {
		// This happens in a snapshot that mixes in later state. Continuing would take new entries for duplicates.
		return fmt.Errorf("client of entry %d, and %d is applied: %w", c.last, m.header.applied, ErrCorrupt)
	}
	return firstError(k.whole("client"), r.whole("client"))
}

func answerKey(client, seq uint64) []byte {
	b := binary.BigEndian.AppendUint64(append(make([]byte, 0, 17), atAnswer), client)
	return binary.BigEndian.AppendUint64(b, seq)
}

// once runs a command, or returns its earlier answer if it is a duplicate. A read-only command simply runs again, so its answer
// is not kept.
func (m *Machine) once(c *Command, index, term uint64) (Result, error) {
	if c.ID.Client == 0 || c.Txn != nil && c.Txn.reads() {
		return m.do(c, index, term)
	}
	cl := m.clients[c.ID.Client]
	if cl == nil {
		// The machine may have run this command and then forgotten its client. Its entry would be at or before
		// header.forgotten. But the command was first proposed after Known, so it is new if Known is at least header.forgotten.
		if c.ID.Known < m.header.forgotten {
			return Result{Err: ErrClientForgotten}, nil
		}
	} else {
		if c.ID.Seq < cl.done {
			return Result{Err: ErrAnswered}, nil
		}
		if i, found := cl.find(c.ID.Seq); found {
			return m.repeat(cl, &cl.answers[i])
		}
	}
	res, err := m.do(c, index, term)
	if err == nil && !errors.Is(res.Err, ErrBusy) {
		m.remember(cl, &c.ID, index, &res)
	}
	return res, err
}

// reads reports whether t is read-only.
func (t *Txn) reads() bool {
	for _, ops := range [2][]Op{t.Then, t.Else} {
		for i := range ops {
			if ops[i].Range == nil && (ops[i].Txn == nil || !ops[i].Txn.reads()) {
				return false
			}
		}
	}
	return true
}

// find returns the index of a request in c.answers, and whether it is there.
func (c *client) find(seq uint64) (int, bool) {
	if n := len(c.answers); n == 0 || c.answers[n-1].seq < seq {
		return n, false
	}
	return slices.BinarySearchFunc(c.answers, seq, func(a answer, seq uint64) int {
		if a.seq < seq {
			return -1
		}
		return int(min(a.seq-seq, 1))
	})
}

// repeat returns the stored answer to a request.
func (m *Machine) repeat(c *client, a *answer) (Result, error) {
	res := Result{Revision: a.revision, Lease: a.lease, Succeeded: a.head&1 != 0, Err: codes[a.head>>1]}
	b := a.responses
	if b == nil {
		if a.size == 0 {
			// The empty response tells Result.Complete that Succeeded is valid, which earlier releases leave out.
			return Result{Revision: a.revision, Succeeded: res.Succeeded, Responses: []Response{{}}, Err: ErrAnswerLost}, nil
		}
		var err error
		if b, err = m.get(answerKey(c.id, a.seq)); err != nil {
			return Result{}, err
		}
	}
	r := reader{b: b}
	res.Responses = list(&r, 1, r.response(0))
	return res, r.whole("answer")
}

// remember stores an answer, and drops those that the client no longer needs.
func (m *Machine) remember(c *client, id *RequestID, index uint64, res *Result) {
	if c == nil {
		if len(m.clients) >= MaxClients {
			m.forget()
		}
		c = &client{id: id.Client}
		m.clients[c.id] = c
	}
	c.last = index
	m.touch(c, &c.dirty)

	a := answer{seq: id.Seq, head: code(res.Err)<<1 | flag(res.Succeeded, 1), revision: res.Revision, lease: res.Lease}
	switch b := m.keepable(res.Responses); {
	case b == nil:
	case bytes.Equal(b, plainAnswer):
		a.responses = plainAnswer
	case len(b) <= shortAnswer:
		a.responses = bytes.Clone(b)
	default:
		m.layers[1].put(answerKey(c.id, a.seq), b)
		a.size = len(b)
		c.long += len(b)
	}
	i, _ := c.find(a.seq)
	c.answers = slices.Insert(c.answers, i, a)

	for i := 0; c.long > longAnswers; i++ {
		m.lose(c, &c.answers[i])
	}
	done := max(c.done, id.Done)
	if n := len(c.answers) - MaxRequests; n > 0 {
		done = max(done, c.answers[n].seq)
	}
	i, _ = c.find(done)
	for k := range c.answers[:i] {
		m.lose(c, &c.answers[k])
	}
	c.answers = append(c.answers[:0], c.answers[i:]...)
	c.done = done
}

// keepable returns the encoding of responses to keep for a duplicate, or nil if they are too long. Once a large command was
// applied, long ones are kept without their keys, which Result.Complete can read again.
func (m *Machine) keepable(responses []Response) []byte {
	b, most := appendResponses(m.short[:0], responses), longAnswer
	if len(b) > most && m.header.large {
		b, most = appendResponses(nil, omit(responses)), valuePart
	}
	if len(b) > most {
		return nil
	}
	return b
}

// lose drops a long answer.
func (m *Machine) lose(c *client, a *answer) {
	if a.size > 0 {
		m.layers[1].put(answerKey(c.id, a.seq), nil)
		c.long -= a.size
		a.size = 0
	}
}

// forget drops the least recently used client.
func (m *Machine) forget() {
	var oldest *client
	for _, c := range m.clients {
		if oldest == nil || c.last < oldest.last {
			oldest = c
		}
	}
	for i := range oldest.answers {
		m.lose(oldest, &oldest.answers[i])
	}
	m.header.forgotten = oldest.last
	oldest.gone = true
	delete(m.clients, oldest.id)
	m.touch(oldest, &oldest.dirty)
}

// do carries out a command.
func (m *Machine) do(c *Command, index, term uint64) (Result, error) {
	switch {
	case c.Marker != 0:
		m.header.epoch = max(m.header.epoch, c.Marker)
		return Result{}, nil
	case c.Jump != 0:
		m.jump(c.Jump)
		return Result{}, nil
	}
	var res Result
	var err error
	sp := m.space(c.Namespace)
	ch := m.change(sp, c.Large)
	switch {
	case c.Resume:
		res.Events, err = ch.resume()
	case sp.deletion != nil && c.Expire == nil: // a stale expiry gets its own refusal
		err = refusal{ErrBusy}
	case c.Txn != nil:
		var t TxnResult
		if t, err = ch.transact(c.Txn); err == nil {
			res.Succeeded, res.Responses = t.Succeeded, t.Responses
			res.Events = ch.commit()
		}
	case c.Compact != 0:
		err = m.compact(sp, c.Compact)
	case c.Grant != nil:
		if res.Lease, err = m.grant(sp, c.Grant, index); err == nil {
			ch.noteLease(sp.leases[res.Lease])
		}
	case c.Revoke != 0:
		res.Events, err = ch.end(c.Revoke)
	case c.Expire != nil:
		res.Events, err = ch.expire(c.Expire, term)
	case c.Guard != nil:
		err = m.guard(sp, c.Guard)
	case c.Restore != nil:
		res, err = ch.restore(c.Restore)
		sp = m.space(c.Namespace)
	case c.Drop:
		m.drop(sp)
		sp = m.space(c.Namespace)
	}
	if no := (refusal{}); errors.As(err, &no) {
		m.layers[0].reset()
		res, err = Result{Err: no.error}, nil
	}
	res.Revision, res.Leases = sp.revision, ch.leases
	return res, err
}

package disk

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/chorus-net/chorus/store"
)

// CASTicket stands for a queued request to a register.
type CASTicket struct {
	ticket Ticket
	reply  *store.CASReply
}

// Wait returns the register's answer, when what it changed is on disk. It may be called once. If ctx ends
// first, the change may still happen.
func (t *CASTicket) Wait(ctx context.Context) (store.CASReply, error) {
	if _, err := t.ticket.Wait(ctx); err != nil {
		return store.CASReply{}, err
	}
	return *t.reply, nil
}

// QueueCAS queues a request to a register, which must pass its Check. The committer answers it in the order
// of the queue, by what is on disk then. The caller must not change q until then. An error of the ticket
// comes from the disk, or from store.Register for a request that no correct proposer sends.
//
// What the register accepted is stored as a record of store.RegisterNamespace. It may be applied, scanned
// and removed like other records; a newer one that is applied is merged with it. What the register only
// promised is stored beside that record. The promise is removed when the register accepts something at that
// ballot or above, or when the shard is dropped.
func (s *Store) QueueCAS(shard store.ShardID, q *store.CASRequest) (CASTicket, error) {
	if want := store.Shard(store.Route(q.Namespace, q.Key), s.opts.Shards); shard.Index(s.opts.Shards) != want {
		return CASTicket{}, fmt.Errorf("register of shard %d came to shard %d", want, shard)
	}
	r := newRequest(stepRegister, shard, recordKey(shard, q.Namespace, q.Key), nil)
	r.cas, r.reply = q, new(store.CASReply)
	reply := r.reply
	t, err := s.enqueue(r)
	return CASTicket{t, reply}, err
}

// step lets a register answer a request, and plans what that changes. On a full disk it refuses
// only what makes the register grow.
func (c *committer) step(r *request, room *allowance) error {
	promise := promiseKey(r.shard, r.cas.Namespace, r.cas.Key)
	reg, err := c.register(r.key, promise)
	if err != nil {
		return err
	}
	if q := r.cas; c.s.recordInDoubt(r.shard, Records, q.Namespace, q.Key) || c.s.recordInDoubt(r.shard, Promises, q.Namespace, q.Key) {
		return &CorruptError{Key: store.JoinKey(q.Namespace, q.Key), Err: ErrInDoubt}
	}
	before := reg
	reply, changed, err := reg.Step(r.cas)
	if err != nil {
		return err
	}
	if *r.reply = reply; !changed {
		return nil
	}
	if room.full != nil && grows(&before, &reg) {
		return room.full
	}
	if err := room.admit(r); err != nil {
		return err
	}
	if reg.Accepted == before.Accepted {
		c.set(promise, seal(encodePromise(reg.Promised)), change{})
		return nil
	}
	r.outcome, err = c.accept(r, &reg)
	if errors.Is(err, ErrQuota) && reg.State.Gone() {
		// Deleting makes room, so it is accepted over the quota if the record itself gets no larger.
		reg.State.Past = nil
		r.outcome, err = c.accept(r, &reg)
	}
	if err != nil {
		return err
	}
	if before.Promised.Compare(before.Accepted) > 0 {
		c.set(promise, nil, change{}) // the record has the same ballot now
	}
	return nil
}

// grows reports whether a register has accepted a change that takes more room than it had. A read has the newest state
// accepted again, also at replicas that lack it, so the change of another peer than the proposer does not count.
func grows(before, now *store.Register) bool {
	const digits = 8 // a counter may get longer
	switch s := &now.State; {
	case s.Gone(), s.Dot == before.State.Dot, s.Dot.Actor != now.Accepted.Proposer:
		return false
	default:
		return before.State.Gone() || len(s.Value) > len(before.State.Value)+digits
	}
}

// accept plans to store the new state of a register as a record.
func (c *committer) accept(r *request, reg *store.Register) (Outcome, error) {
	rec := reg.Record(r.cas.Key)
	b := rec.AppendTo(make([]byte, 0, rec.Size()))
	v, err := store.OpenRecord(b)
	if err != nil {
		return Outcome{}, err
	}
	return c.put(&request{shard: r.shard, key: r.key, value: b, record: v})
}

// register returns the state of a register: its record and its promise, with the changes that the present
// group makes to them.
func (c *committer) register(key, promise string) (reg store.Register, err error) {
	b, found, err := c.pending(key)
	if err != nil {
		return reg, err
	}
	if found {
		v, err := new(opener).open(key, b)
		if err == nil {
			reg, err = store.RegisterOf(v)
		}
		if err != nil {
			return store.Register{}, c.s.corruptKey(key, err)
		}
	}
	if b, found, err = c.pending(promise); err != nil || !found {
		return reg, err
	}
	if b, err = unseal(b); err != nil || len(b) != promiseSize {
		return store.Register{}, &CorruptError{Key: promise, Err: errors.Join(err, errors.New("promise of a register"))}
	}
	if p := decodePromise(b); p.Compare(reg.Promised) > 0 {
		reg.Promised = p
	}
	return reg, nil
}

// pending returns a copy of the value that a key will have when the present group is committed. It is a
// copy because the answer to the request refers to it, and the memory of the group is reused.
func (c *committer) pending(key string) (value []byte, found bool, err error) {
	if at, ok := c.index[key]; ok {
		return bytes.Clone(c.ops[at].value), c.ops[at].value != nil, nil
	}
	found, err = c.engine.view(key, func(b []byte) error {
		value = append([]byte{}, b...)
		return nil
	})
	return value, found, c.s.classify(err)
}

// promiseSize is the size of a promise on disk: epoch, counter and proposer of the ballot, 8 bytes each,
// big-endian. A checksum follows.
const promiseSize = 24

// encodePromise returns the ballot of a promise as it is stored, without the checksum.
func encodePromise(b store.CASBallot) []byte {
	p := binary.BigEndian.AppendUint64(make([]byte, 0, promiseSize), b.Epoch)
	p = binary.BigEndian.AppendUint64(p, b.Counter)
	return binary.BigEndian.AppendUint64(p, b.Proposer)
}

// decodePromise undoes encodePromise.
func decodePromise(p []byte) store.CASBallot {
	return store.CASBallot{
		Epoch:  binary.BigEndian.Uint64(p),
		Ballot: store.Ballot{Counter: binary.BigEndian.Uint64(p[8:]), Proposer: binary.BigEndian.Uint64(p[16:])},
	}
}

// dropPromises removes the promises of all registers of a shard.
func (s *Store) dropPromises(ctx context.Context, shard store.ShardID) error {
	var keys []string
	err := s.read(func(e engine) error {
		return e.walk(string(appendShard(nil, promiseSpace, shard)), "", func(k []byte, _ func() ([]byte, error)) bool {
			keys = append(keys, string(k))
			return true
		})
	})
	w := window{ctx: ctx}
	for _, key := range keys {
		if w.add(func() (Ticket, error) { return s.enqueue(newRequest(eraseValue, shard, key, nil)) }) != nil {
			break
		}
	}
	_, waited := w.wait()
	return errors.Join(err, waited)
}

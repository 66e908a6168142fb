package disk

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/chorus-net/chorus/store"
)

// MaxBatch is how many bytes the keys and values of a batch may have, with 64 more for each. With the engines Badger4 and
// Memory, values of 1 KiB and more count apart: each may be that large, and all together 8 MiB.
const MaxBatch = maxGroupBytes

// Write is a change of one plain value. Shards with a Raft log have plain values instead of records. This
// package does not know what they mean.
type Write struct {
	Key   []byte
	Value []byte // nil removes the value
	// Within, unless it is nil, says that the bytes of Value are a part of a value that an earlier batch has written. The store
	// may then keep them once for both keys, which can still be changed and removed each by itself. It compares the bytes, so a
	// wrong place does no harm. Value must not change until the batch is answered.
	Within *Place
}

// Place is an offset in a plain value of the same shard.
type Place struct {
	Key    []byte
	Offset int
}

// Fits reports whether writes are few and small enough for one batch. See MaxBatch.
func (s *Store) Fits(writes []Write) bool {
	size, apart := 0, 0
	for _, w := range writes {
		n := len(plainSpace) + 5 + 2*len(w.Key) + opOverhead
		if w.Value != nil {
			n += len(w.Value) + crc32.Size
		}
		if n > MaxBatch {
			return false
		}
		size, apart = size+n, apart+s.apart(w)
	}
	return size-apart <= MaxBatch && apart <= maxGroupLarge && len(writes) <= maxGroupOps
}

// apart returns how many bytes of a write stay out of its transaction, since only a pointer to its value goes there.
func (s *Store) apart(w Write) int {
	if n := len(w.Value) + crc32.Size; n >= plainFrom && s.opts.Engine != Badger {
		return n - pointerSize
	}
	return 0
}

// QueueBatch queues some writes, like Queue does with a record. Either all of them reach the disk or none.
// must has the batch accepted although less than the reserve is free, as long as TakesBatches reports true. The quota refuses
// no batch.
func (s *Store) QueueBatch(shard store.ShardID, writes []Write, must bool) (Ticket, error) {
	return s.queueBatch(nil, shard, writes, must)
}

// Sequence is a series of batches of which each relies on those before it. Its zero value is ready for use, with one Store.
type Sequence struct {
	err error // why one of them has failed; belongs to the committer
}

// QueueNext is QueueBatch with must set, for the next batch of a sequence. The batch fails if an earlier one has, so that it can
// be queued before their outcome is known.
func (s *Store) QueueNext(seq *Sequence, shard store.ShardID, writes []Write) (Ticket, error) {
	return s.queueBatch(seq, shard, writes, true)
}

// note ends a sequence, which may be nil, if err is the first error of its batches.
func (q *Sequence) note(err error) {
	if q != nil && q.err == nil && err != nil {
		q.err = fmt.Errorf("an earlier batch has failed: %w", err)
	}
}

func (s *Store) queueBatch(seq *Sequence, shard store.ShardID, writes []Write, must bool) (Ticket, error) {
	shares := func(w Write) bool { return w.Within != nil && len(w.Value) >= plainFrom && s.opts.Engine == Badger4 }
	size, copied := 0, 0
	for _, w := range writes {
		if size += 2*len(w.Key) + len(w.Value); w.Value != nil && !shares(w) {
			copied += len(w.Value) + crc32.Size
		}
	}
	if !s.Fits(writes) {
		return Ticket{}, fmt.Errorf("a batch of %d values and %d bytes: %w", len(writes), size, ErrTooLarge)
	}
	r := newRequest(putBatch, shard, "", nil)
	if copied > maxKeptBuffer {
		r.value = buffers.get(copied)
	}
	r.seq, r.must, r.batch, r.value = seq, must, make([]op, len(writes)), slices.Grow(r.value, copied)
	room := r.value
	for i, w := range writes {
		o := op{key: plainKey(shard, w.Key)}
		if shares(w) {
			o.value, o.within = w.Value, &source{plainKey(shard, w.Within.Key), w.Within.Offset}
		} else if w.Value != nil {
			from := len(room)
			room = binary.BigEndian.AppendUint32(append(room, w.Value...), crc32.Checksum(w.Value, castagnoli))
			o.value = room[from:len(room):len(room)]
		}
		r.batch[i] = o
		r.apart += s.apart(w)
	}
	return s.enqueue(r)
}

// Value returns a copy of a plain value of a shard, and whether there is one. In the range of a Doubt it returns a CorruptError.
func (s *Store) Value(shard store.ShardID, key []byte) (value []byte, found bool, err error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.engine == nil {
		return nil, false, s.engineErr
	}
	if s.doubts.count.Load() > 0 && s.InDoubt(shard, Values, string(key)) {
		return nil, false, &CorruptError{Key: plainKey(shard, key), Err: ErrInDoubt}
	}
	value, found, err = getSealed(s.engine, plainKey(shard, key))
	return value, found, s.classify(err)
}

// WalkValues calls fn with the plain values of a shard whose keys begin with prefix, in order, until fn
// returns false. It starts with the first key that is not below from. They are as they were when it began. The
// arguments of fn are valid until it returns, and fn must not use the store. It ends with a CorruptError when it comes to a
// damaged value, or to the range of a Doubt.
func (s *Store) WalkValues(shard store.ShardID, prefix, from []byte, fn func(key, value []byte) bool) error {
	return s.read(func(e engine) error {
		var failed error
		doubt, inDoubt := s.doubts.first(shard, Values, string(prefix), string(from))
		err := walkValues(e, shard, prefix, from, func(key, value []byte, err error) bool {
			if inDoubt && string(key) >= doubt {
				return false
			}
			if failed = err; err != nil || !fn(key, value) {
				inDoubt = false
				return false
			}
			return true
		})
		if err == nil && inDoubt {
			failed = &CorruptError{Key: plainKey(shard, []byte(doubt)), Err: ErrInDoubt}
		}
		return errors.Join(err, failed)
	})
}

// WalkRemains is WalkValues for a repair. It takes no notice of doubts, and passes the keys of damaged values too.
func (s *Store) WalkRemains(shard store.ShardID, prefix, from []byte, fn func(key, value []byte, damaged bool) bool) error {
	return s.read(func(e engine) error {
		var failed error
		err := walkValues(e, shard, prefix, from, func(key, value []byte, err error) bool {
			if errors.Is(err, errUnopened) {
				failed = err
				return false
			}
			return fn(key, value, err != nil)
		})
		return errors.Join(err, failed)
	})
}

// walkValues calls fn with each plain value in a range, or with the CorruptError that reading it gives.
func walkValues(e engine, shard store.ShardID, prefix, from []byte, fn func(key, value []byte, err error) bool) error {
	start := ""
	if len(from) > 0 {
		start = plainKey(shard, from)
	}
	var failed error
	var key []byte
	err := e.walk(plainKey(shard, prefix), start, func(k []byte, value func() ([]byte, error)) bool {
		var err error
		if key, err = hex.AppendDecode(key[:0], k[len(plainSpace)+5:]); err != nil {
			failed = &CorruptError{Key: string(k), Err: err}
			return false
		}
		b, err := value()
		if err == nil {
			b, err = unseal(b)
		}
		if err != nil {
			return fn(key, nil, &CorruptError{Key: string(k), Err: err})
		}
		return fn(key, b, nil)
	})
	return errors.Join(err, failed)
}

// WalkKeys is WalkValues for the keys alone. It passes those whose values are damaged, too.
func (s *Store) WalkKeys(shard store.ShardID, prefix, from []byte, fn func(key []byte) bool) error {
	start := ""
	if len(from) > 0 {
		start = plainKey(shard, from)
	}
	return s.read(func(e engine) error {
		var failed error
		err := e.walk(plainKey(shard, prefix), start, func(k []byte, _ func() ([]byte, error)) bool {
			key, err := hex.DecodeString(string(k[len(plainSpace)+5:]))
			failed = err
			return err == nil && fn(key)
		})
		return errors.Join(err, failed)
	})
}

// CopyValues is WalkValues for a walk that takes long. It returns ErrReopening when the engine has to be closed, as all reads
// and writes would have to wait for it.
func (s *Store) CopyValues(shard store.ShardID, prefix []byte, fn func(key, value []byte) bool) error {
	var ended error
	err := s.WalkValues(shard, prefix, nil, func(key, value []byte) bool {
		if s.awaited.Load() {
			ended = ErrReopening
			return false
		}
		return fn(key, value)
	})
	return errors.Join(err, ended)
}

// plainKey returns the engine's key of a plain value.
func plainKey(shard store.ShardID, key []byte) string {
	var room [keyRoom]byte
	return string(appendHex(append(appendShard(room[:0], plainSpace, shard), '/'), key))
}

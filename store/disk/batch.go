package disk

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/chorus-net/chorus/store"
)

// MaxBatch is how many bytes the keys and values of a batch may have, with 64 more for each.
const MaxBatch = maxGroupBytes

// Write is a change of one plain value. Shards with a Raft log have plain values instead of records. This
// package does not know what they mean.
type Write struct {
	Key   []byte
	Value []byte // nil removes the value
}

// QueueBatch queues some writes, like Queue does with a record. Either all of them reach the disk or none.
// must has the batch accepted although less than the reserve is free, as long as TakesBatches reports true. The quota refuses
// no batch.
func (s *Store) QueueBatch(shard store.ShardID, writes []Write, must bool) (Ticket, error) {
	r := newRequest(putBatch, shard, "", nil)
	r.must, r.batch = must, make([]op, len(writes))
	size := 0
	for i, w := range writes {
		o := op{key: plainKey(shard, w.Key)}
		if w.Value != nil {
			o.value = make([]byte, len(w.Value), len(w.Value)+crc32.Size)
			copy(o.value, w.Value)
			o.value = binary.BigEndian.AppendUint32(o.value, crc32.Checksum(w.Value, castagnoli))
		}
		r.batch[i] = o
		size += o.size()
	}
	if size > MaxBatch || len(writes) > maxGroupOps {
		r.recycle()
		return Ticket{}, fmt.Errorf("a batch of %d values and %d bytes: %w", len(writes), size, ErrTooLarge)
	}
	return s.enqueue(r)
}

// Value returns a copy of a plain value of a shard, and whether there is one.
func (s *Store) Value(shard store.ShardID, key []byte) (value []byte, found bool, err error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.engine == nil {
		return nil, false, s.engineErr
	}
	value, found, err = getSealed(s.engine, plainKey(shard, key))
	return value, found, s.classify(err)
}

// WalkValues calls fn with the plain values of a shard whose keys begin with prefix, in order, until fn
// returns false. It starts with the first key that is not below from. They are as they were when it began. The
// arguments of fn are valid until it returns, and fn must not use the store.
func (s *Store) WalkValues(shard store.ShardID, prefix, from []byte, fn func(key, value []byte) bool) error {
	start := ""
	if len(from) > 0 {
		start = plainKey(shard, from)
	}
	return s.read(func(e engine) error {
		var failed error
		var key []byte
		err := e.walk(plainKey(shard, prefix), start, func(k []byte, value func() ([]byte, error)) bool {
			b, err := value()
			if err == nil {
				b, err = unseal(b)
			}
			if err == nil {
				key, err = hex.AppendDecode(key[:0], k[len(plainSpace)+5:])
			}
			if err != nil {
				failed = &CorruptError{Key: string(k), Err: err}
				return false
			}
			return fn(key, b)
		})
		return errors.Join(err, failed)
	})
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

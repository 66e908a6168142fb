package backupfmt

import (
	"encoding/binary"
	"fmt"
	"iter"
	"math"
)

// AppendItem appends a record to the content of a block of records. The content begins with the number of
// the shard, see AppendShardNumber. This package does not look into records.
func AppendItem(b, record []byte) []byte {
	return append(binary.AppendUvarint(b, uint64(len(record))), record...)
}

// AppendShardNumber appends the number of a shard, with which the content of a block about it begins.
func AppendShardNumber(b []byte, shard uint16) []byte { return binary.BigEndian.AppendUint16(b, shard) }

// ShardNumber undoes AppendShardNumber, and returns the rest of the content.
func ShardNumber(content []byte) (shard uint16, rest []byte, err error) {
	if len(content) < 2 {
		return 0, nil, fmt.Errorf("%w: a block without a shard", ErrDamaged)
	}
	return binary.BigEndian.Uint16(content), content[2:], nil
}

// Items returns an iterator over the records in a block. rest is the content after the shard's number. The
// records refer to its memory.
func Items(rest []byte) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		for len(rest) > 0 {
			item, more, err := cutItem(rest)
			if !yield(item, err) || err != nil {
				return
			}
			rest = more
		}
	}
}

// cutItem returns the item at the start of b, which has its length before it, and the rest.
func cutItem(b []byte) (item, rest []byte, err error) {
	size, n := binary.Uvarint(b)
	if n <= 0 || size > uint64(len(b)-n) {
		return nil, nil, fmt.Errorf("%w: a length is wrong", ErrDamaged)
	}
	b = b[n:]
	return b[:size:size], b[size:], nil
}

// Chunk is a chunk of a large value. In a backup, all chunks of a value come before the record that lists
// them.
type Chunk struct {
	Shard   uint16 // shard of that record
	Key     []byte // key of the value
	Version []byte // version of the value, as package store encodes it
	Data    []byte
}

// AppendChunk appends the content of a block with a chunk.
func AppendChunk(b []byte, c Chunk) []byte {
	b = AppendItem(AppendItem(AppendShardNumber(b, c.Shard), c.Key), c.Version)
	return append(b, c.Data...)
}

// ParseChunk undoes AppendChunk. The result refers to the memory of content.
func ParseChunk(content []byte) (c Chunk, err error) {
	if c.Shard, content, err = ShardNumber(content); err != nil {
		return c, err
	}
	if c.Key, content, err = cutItem(content); err != nil {
		return c, err
	}
	c.Version, c.Data, err = cutItem(content)
	return c, err
}

// AppendFile appends the content of a block with a file of the home.
func AppendFile(b []byte, name string, data []byte) []byte {
	return append(AppendItem(b, []byte(name)), data...)
}

// ParseFile undoes AppendFile.
func ParseFile(content []byte) (name string, data []byte, err error) {
	item, data, err := cutItem(content)
	return string(item), data, err
}

// Ordered is a part of an ordered namespace, as of one revision.
type Ordered struct {
	Shard     uint16
	Namespace []byte
	Revision  int64
	Entries   []byte // see AppendEntry and Each, or AppendKey and Keys
}

// Entry is a key of an ordered namespace, or a prefix that a lock guards.
type Entry struct {
	Key, Value []byte // of a guard: the prefix and the lock
	Mod        int64  // the revision at which the key got its value; of a guard: 0
}

// Key is a key of an ordered namespace with all that clients can see of it. The numbers are 0 in blocks of other kinds than KindKeys.
type Key struct {
	Entry
	Create  int64 // the revision at which it began to exist
	Version int64 // how often it was put since
	Lease   int64 // the ID of its lease; 0: it has no time to live
	Expires int64 // when that ends, in milliseconds since 1970
}

// AppendKey appends a key to Ordered.Entries of a block of KindKeys.
func AppendKey(b []byte, k Key) []byte {
	b = AppendEntry(b, k.Entry)
	for _, n := range [...]int64{k.Create, k.Version, k.Lease, k.Expires} {
		b = binary.AppendUvarint(b, uint64(n))
	}
	return b
}

// AppendOrdered appends the content of a block of an ordered namespace.
func AppendOrdered(b []byte, o Ordered) []byte {
	b = AppendItem(AppendShardNumber(b, o.Shard), o.Namespace)
	return append(binary.AppendUvarint(b, uint64(o.Revision)), o.Entries...)
}

// AppendEntry appends an entry to Ordered.Entries.
func AppendEntry(b []byte, e Entry) []byte {
	return binary.AppendUvarint(AppendItem(AppendItem(b, e.Key), e.Value), uint64(e.Mod))
}

// ParseOrdered reads what AppendOrdered wrote, and shares memory with it. Its entries are not checked.
func ParseOrdered(content []byte) (o Ordered, err error) {
	if o.Shard, content, err = ShardNumber(content); err != nil {
		return o, err
	}
	if o.Namespace, content, err = cutItem(content); err != nil {
		return o, err
	}
	o.Revision, o.Entries, err = cutRevision(content)
	return o, err
}

// Each yields the entries of a block of another kind than KindKeys. They share memory with o.
func (o *Ordered) Each() iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		for k, err := range o.Keys(KindOrdered) {
			if !yield(k.Entry, err) {
				return
			}
		}
	}
}

// Keys yields the entries of a block of any kind. They share memory with o.
func (o *Ordered) Keys(kind Kind) iter.Seq2[Key, error] {
	return func(yield func(Key, error) bool) {
		for rest := o.Entries; len(rest) > 0; {
			var k Key
			var err error
			if k.Key, rest, err = cutItem(rest); err == nil {
				k.Value, rest, err = cutItem(rest)
			}
			for i, to := range [...]*int64{&k.Mod, &k.Create, &k.Version, &k.Lease, &k.Expires} {
				if err == nil && (i == 0 || kind == KindKeys) {
					*to, rest, err = cutRevision(rest)
				}
			}
			if !yield(k, err) || err != nil {
				return
			}
		}
	}
}

// cutRevision reads the revision at the start of b, and returns the rest.
func cutRevision(b []byte) (revision int64, rest []byte, err error) {
	v, n := binary.Uvarint(b)
	if n <= 0 || v > math.MaxInt64 {
		return 0, nil, fmt.Errorf("%w: a revision is wrong", ErrDamaged)
	}
	return int64(v), b[n:], nil
}

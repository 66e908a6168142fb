package disk

import (
	"encoding/binary"
	"fmt"
	"sync"

	"github.com/chorus-net/chorus/store"
)

// Counts tells how many records and bytes a shard or a store holds.
type Counts struct {
	Live       int64 // records with a value, expired ones included
	Tombstones int64 // records of deleted keys
	Expiring   int64 // those of Live that have a time of expiry, past or future
	Bytes      int64 // size of all records in encoded form
}

// Plus returns the sum of c and d.
func (c Counts) Plus(d Counts) Counts {
	return Counts{c.Live + d.Live, c.Tombstones + d.Tombstones, c.Expiring + d.Expiring, c.Bytes + d.Bytes}
}

// minus returns the difference of c and d.
func (c Counts) minus(d Counts) Counts {
	return Counts{c.Live - d.Live, c.Tombstones - d.Tombstones, c.Expiring - d.Expiring, c.Bytes - d.Bytes}
}

// held is what the totals need to know of a record on disk. The zero value means that there is no record.
type held struct {
	version   store.Version
	tombstone bool
	expiring  bool
	bytes     int64 // size in encoded form
}

// heldOf returns what the totals need to know of a record.
func heldOf(v store.View) held {
	return held{version: v.Version(), tombstone: v.Tombstone(), expiring: v.Expires() > 0, bytes: int64(len(v.Raw()))}
}

// counts returns what the record adds to the counts of its shard.
func (h held) counts() Counts {
	switch {
	case h.version.IsZero():
		return Counts{}
	case h.tombstone:
		return Counts{Tombstones: 1, Bytes: h.bytes}
	case h.expiring:
		return Counts{Live: 1, Expiring: 1, Bytes: h.bytes}
	default:
		return Counts{Live: 1, Bytes: h.bytes}
	}
}

// total is the sum over the records of a shard.
type total struct {
	fingerprint store.Fingerprint
	counts      Counts
}

// replace accounts for a change of a record from old to now. Of record only the namespace and the key are
// used.
func (t *total) replace(record store.View, old, now held) {
	t.fingerprint = t.fingerprint.Replace(record.Namespace(), record.Key(), old.version, now.version)
	t.counts = t.counts.minus(old.counts()).Plus(now.counts())
}

// sums has the total of each shard, by its number. It is as long as the highest shard that was asked for.
type sums []total

// at returns the total of a shard, which the caller may change.
func (t *sums) at(shard store.ShardID) *total {
	if more := int(shard) + 1 - len(*t); more > 0 {
		*t = append(*t, make(sums, more)...)
	}
	return &(*t)[shard]
}

// totals has the totals of all shards. The committer changes them, and any goroutine may read them.
type totals struct {
	mu     sync.Mutex
	shards sums
	all    Counts                       // sum over all shards
	trees  map[store.ShardID]*shardTree // hash trees of the shards for which Store.Tree was called

	charges map[int]int64 // bytes beside the records, by shard; -1 stands for the named values
	charged int64         // sum of charges
}

// of returns the total of a shard.
func (t *totals) of(shard store.ShardID) total {
	t.mu.Lock()
	defer t.mu.Unlock()
	if int(shard) < len(t.shards) {
		return t.shards[shard]
	}
	return total{}
}

// bytes returns the size of a shard's records together with its charge.
func (t *totals) bytes(shard store.ShardID) int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	n := t.charges[int(shard)]
	if int(shard) < len(t.shards) {
		n += t.shards[shard].counts.Bytes
	}
	return n
}

// sum returns the counts of all shards together.
func (t *totals) sum() Counts {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.all.Plus(Counts{Bytes: t.charged})
}

// charge replaces one of the charges.
func (t *totals) charge(of int, bytes int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.charges == nil {
		t.charges = make(map[int]int64)
	}
	t.charged += bytes - t.charges[of]
	t.charges[of] = bytes
}

// apply accounts for changes that were committed.
func (t *totals) apply(changes []change) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, ch := range changes {
		if !ch.record || ch.old == ch.now {
			continue
		}
		sum := t.shards.at(ch.shard)
		t.all = t.all.minus(sum.counts)
		sum.replace(ch.view, ch.old, ch.now)
		t.all = t.all.Plus(sum.counts)
		t.updateTree(ch)
	}
}

// set replaces the total of a shard, after it was counted again.
func (t *totals) set(shard store.ShardID, to total) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.dropTree(shard, nil)
	sum := t.shards.at(shard)
	t.all = t.all.minus(sum.counts).Plus(to.counts)
	*sum = to
}

// fill replaces all totals.
func (t *totals) fill(shards sums) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.shards, t.all = shards, Counts{}
	for _, s := range shards {
		t.all = t.all.Plus(s.counts)
	}
}

// encode returns the totals as they are saved, or nil if they are too large for that.
func (t *totals) encode() []byte {
	t.mu.Lock()
	defer t.mu.Unlock()
	if b := encodeTotals(t.shards); len(b) <= MaxMeta {
		return b
	}
	return nil
}

const (
	// totalsFormat is the first byte of encoded totals. After it comes, for each shard with records: its
	// number (2 bytes), the two halves of the fingerprint, live records, tombstones, bytes and expiring
	// records (8 bytes each), all big-endian. Format 1 had no expiring records.
	totalsFormat = 2
	totalSize    = 2 + 6*8 // bytes for each shard
)

// oldTotals reports whether b has an older format. The records are counted again then.
func oldTotals(b []byte) bool { return len(b) > 0 && b[0] < totalsFormat }

// encodeTotals returns the totals as they are saved.
func encodeTotals(totals sums) []byte {
	b := []byte{totalsFormat}
	for shard, t := range totals {
		if t.fingerprint.Count == 0 {
			continue
		}
		b = binary.BigEndian.AppendUint16(b, uint16(shard))
		for _, x := range [...]uint64{
			t.fingerprint.Hi, t.fingerprint.Lo, uint64(t.counts.Live), uint64(t.counts.Tombstones), uint64(t.counts.Bytes), uint64(t.counts.Expiring),
		} {
			b = binary.BigEndian.AppendUint64(b, x)
		}
	}
	return b
}

// decodeTotals undoes encodeTotals.
func decodeTotals(b []byte) (totals sums, err error) {
	if len(b) < 1 || b[0] != totalsFormat || len(b[1:])%totalSize != 0 {
		return nil, fmt.Errorf("totals: %w", ErrCorrupt)
	}
	for b = b[1:]; len(b) > 0; b = b[totalSize:] {
		u := func(i int) uint64 { return binary.BigEndian.Uint64(b[2+8*i:]) }
		t := totals.at(store.ShardID(binary.BigEndian.Uint16(b)))
		t.counts = Counts{Live: int64(u(2)), Tombstones: int64(u(3)), Bytes: int64(u(4)), Expiring: int64(u(5))}
		t.fingerprint = store.Fingerprint{Hi: u(0), Lo: u(1), Count: u(2) + u(3)}
	}
	return totals, nil
}

package ordered

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/raftlog"
)

// The layout of a shard's plain values on disk, by the first byte of their keys:
//
//	h                       the head of the log, and the generation of the state
//	l<slot, 2 bytes>        a run of entries, see entries.go. New runs overwrite old ones, which saves deletes
//	l<slot><number, 1 byte> a further piece of an entry that exceeds one value
//	s<generation, 1 byte>…  the state of the namespaces (package mvcc), and the ages of its leases. A snapshot
//	                        from another replica is written as the next generation, beside this one
//	r<number, 4 bytes>      parts of the redo log of a write that exceeds one batch
//	R                       the commit mark of that redo log
//	d                       the damage mark of earlier releases: the entries are of no use
//	c                       the outcome of the last comparison with other replicas, see verdict.go
const (
	headKey   = "h"
	entryKey  = string(disk.Brief)
	stateKey  = "s"
	partKey   = "r"
	intentKey = "R"
	lostKey   = "d"

	// headFormat is 2 since entries lie in runs. In a log of format 1 each run has one entry.
	headFormat = 2
	slots      = 1 << 14
	// keepEntries is how many applied entries stay in the log, for replicas that lag. The other slots are for unapplied
	// entries.
	keepEntries = slots / 4
	// keepBytes bounds the bytes of those entries.
	keepBytes = 4 << 20

	// maxBatch is how many bytes any batch may have. It leaves room for what the disk adds to keys and values.
	maxBatch = disk.MaxBatch - 64<<10

	// queuePause is the backoff when the disk's queue is full.
	queuePause = 5 * time.Millisecond
)

// storage holds a shard's log and state on disk.
type storage struct {
	disk  *disk.Store
	shard store.ShardID
	gen   byte  // generation of the state
	runs  []run // those on disk that reach beyond the start of the log, in order
	// writes has the writes of the loop since the log was loaded. Several are in flight, and none may follow one that has failed.
	writes *disk.Sequence
	// places has the places in the log of the long values that the state machine has yet to save, by their first bytes.
	places map[*byte]*disk.Place
}

// load finishes a batch that a crash has interrupted, and reads the log.
func (s *storage) load(ctx context.Context) (saved raftlog.Saved, err error) {
	s.runs, s.places, s.writes = nil, nil, new(disk.Sequence)
	if err := s.redo(ctx); err != nil {
		return saved, err
	}
	h := &saved.Head
	if marked, err := s.readHead(lostKey, h); err != nil || marked {
		return saved, cmp.Or(err, fmt.Errorf("the log is marked: %w", disk.ErrCorrupt))
	}
	if found, err := s.readHead(headKey, h); err != nil || !found {
		return saved, err
	}
	saved.Entries, err = s.readEntries(ctx, h)
	return saved, err
}

// readHead reads the head of the log at a key, if there is one, and the generation of the state.
func (s *storage) readHead(key string, h *raftlog.Head) (found bool, err error) {
	s.gen = 0
	b, found, err := s.disk.Value(s.shard, []byte(key))
	if err != nil || !found {
		return false, err
	}
	err = s.decodeHead(b, h)
	return err == nil, err
}

func (s *storage) decodeHead(b []byte, h *raftlog.Head) error {
	if len(b) != 2+7*8 || b[0] < 1 || b[0] > headFormat {
		return fmt.Errorf("log of shard %d begins with %x, which this release cannot read: run the one that wrote it", s.shard, b)
	}
	s.gen = b[1]
	for i, to := range headFields(h) {
		*to = binary.BigEndian.Uint64(b[2+8*i:])
	}
	return nil
}

// headFields returns the numbers of a head in the order in which they are stored.
func headFields(h *raftlog.Head) [7]*uint64 {
	return [7]*uint64{&h.Term, &h.Vote, &h.Commit, &h.StartIndex, &h.StartTerm, &h.Last, &h.Forces}
}

// hasWork reports whether the disk has leases, unapplied entries, or a damage mark. It loads neither log nor state.
func (s *storage) hasWork() (bool, error) {
	var h raftlog.Head
	if damaged, err := s.readHead(lostKey, &h); err != nil || damaged {
		return damaged, err // the state must be copied
	}
	found, err := s.readHead(headKey, &h)
	if err != nil || !found {
		return false, err
	}
	applied, leases, err := mvcc.Peek(machineStorage{s.disk, s.shard, s.gen})
	return leases || applied < h.Last, err
}

func (s *storage) encodeHead(h *raftlog.Head) disk.Write {
	b := []byte{headFormat, s.gen}
	for _, n := range headFields(h) {
		b = binary.BigEndian.AppendUint64(b, *n)
	}
	return disk.Write{Key: []byte(headKey), Value: b}
}

// stateWrite converts a change of the state machine to a write in generation gen.
func stateWrite(gen byte, c mvcc.Change) disk.Write {
	key := make([]byte, 0, 2+len(c.Key))
	return disk.Write{Key: append(append(append(key, stateKey...), gen), c.Key...), Value: c.Value}
}

// sizeOf estimates the bytes that the disk counts for a write. The disk stores keys as hex digits.
func sizeOf(w disk.Write) int { return 2*len(w.Key) + len(w.Value) + 96 }

// write stores writes atomically, and returns when they are on disk. If they exceed one batch, it first records them as a redo
// log, which load replays after a crash.
func (s *storage) write(ctx context.Context, writes []disk.Write) error {
	if s.disk.Fits(writes) {
		return s.put(ctx, writes)
	}
	if err := s.writeDown(ctx, writes); err != nil {
		return err
	}
	return s.redo(ctx)
}

// writeDown stores the redo log of a large write in parts, and then a commit mark. After a crash the write is discarded if the
// mark is missing, and replayed if it is there.
func (s *storage) writeDown(ctx context.Context, writes []disk.Write) error {
	number := uint32(0)
	err := inBatches(writes, func(part []disk.Write) error {
		var b []byte
		for _, w := range part {
			b = binary.AppendUvarint(b, uint64(len(w.Key)))
			b = append(b, w.Key...)
			if w.Value == nil {
				b = append(b, 0)
				continue
			}
			b = binary.AppendUvarint(b, uint64(len(w.Value))+1)
			b = append(b, w.Value...)
		}
		number++
		return s.put(ctx, []disk.Write{{Key: binary.BigEndian.AppendUint32([]byte(partKey), number), Value: b}})
	})
	if err != nil {
		return err
	}
	return s.put(ctx, []disk.Write{{Key: []byte(intentKey), Value: binary.BigEndian.AppendUint32(nil, number)}})
}

// maxWrites bounds the writes in one batch. The disk's own limit is slightly higher.
const maxWrites = 4000

// inBatches calls do with the writes, as many at a time as a batch takes.
func inBatches(writes []disk.Write, do func([]disk.Write) error) error {
	for len(writes) > 0 {
		n, size := 0, 0
		for n < len(writes) && n < maxWrites && (n == 0 || size+sizeOf(writes[n]) <= maxBatch) {
			size += sizeOf(writes[n])
			n++
		}
		if err := do(writes[:n]); err != nil {
			return err
		}
		writes = writes[n:]
	}
	return nil
}

// redo replays a committed redo log, and then deletes the mark and the parts. It is idempotent, so it can restart after a
// crash.
func (s *storage) redo(ctx context.Context) error {
	b, found, err := s.disk.Value(s.shard, []byte(intentKey))
	if err != nil {
		return err
	}
	if found && len(b) == 4 {
		for i := uint32(1); i <= binary.BigEndian.Uint32(b); i++ {
			part, found, err := s.disk.Value(s.shard, binary.BigEndian.AppendUint32([]byte(partKey), i))
			if err == nil && !found {
				err = disk.ErrCorrupt
			}
			if err != nil {
				return fmt.Errorf("read part %d of a large change of shard %d: %w", i, s.shard, err)
			}
			writes, err := parsePart(part)
			if err == nil {
				err = inBatches(writes, func(w []disk.Write) error { return s.put(ctx, w) })
			}
			if err != nil {
				return err
			}
		}
		if err := s.put(ctx, []disk.Write{{Key: []byte(intentKey)}}); err != nil {
			return err
		}
	}
	return s.drop(ctx, []byte(partKey)) // also the parts of an uncommitted redo log
}

func parsePart(b []byte) (writes []disk.Write, err error) {
	bytes := func(less uint64) []byte {
		n, k := binary.Uvarint(b)
		if k <= 0 || n < less || n-less > uint64(len(b)-k) {
			err = fmt.Errorf("part of a large change: %w", disk.ErrCorrupt)
			return nil
		}
		v := b[k:][: n-less : n-less]
		b = b[k+len(v):]
		return v
	}
	for len(b) > 0 && err == nil {
		w := disk.Write{Key: bytes(0)}
		if len(b) > 0 && b[0] == 0 {
			b = b[1:]
		} else {
			w.Value = bytes(1)
		}
		writes = append(writes, w)
	}
	return writes, err
}

// put writes one batch, even if the disk is nearly full. Committed entries must be stored, and admit refuses proposals earlier.
func (s *storage) put(ctx context.Context, writes []disk.Write) error {
	t, err := s.queue(ctx, new(disk.Sequence), writes)
	if err == nil {
		_, err = t.Wait(ctx)
	}
	return err
}

// queue queues one batch. It waits while the disk's queue is full, since a log that misses a write would have to reopen.
func (s *storage) queue(ctx context.Context, seq *disk.Sequence, writes []disk.Write) (disk.Ticket, error) {
	for {
		t, err := s.disk.QueueNext(seq, s.shard, writes)
		if !errors.Is(err, disk.ErrBusy) || !mesh.Sleep(ctx, queuePause) {
			return t, err
		}
	}
}

// drop deletes all values whose keys begin with a prefix, damaged ones too, and ends the doubts about them.
func (s *storage) drop(ctx context.Context, prefix []byte) error {
	if len(prefix) == 0 {
		s.runs = nil
	}
	doubts := s.doubts()
	for {
		var writes []disk.Write
		size := 0
		err := s.disk.WalkKeys(s.shard, prefix, nil, func(key []byte) bool {
			w := disk.Write{Key: slices.Clone(key)}
			writes = append(writes, w)
			size += sizeOf(w)
			return len(writes) < 2000 && size < maxBatch/2
		})
		if err != nil {
			return err
		}
		if len(writes) == 0 {
			return s.trust(ctx, doubts, keysWith(string(prefix)))
		}
		if err := s.put(ctx, writes); err != nil {
			return err
		}
	}
}

// dropState deletes a generation of the state, its header first. So a generation with a header is complete, see salvageHead.
func (s *storage) dropState(ctx context.Context, gen byte) error {
	if err := s.drop(ctx, []byte(statePrefix(gen)+mvcc.HeaderKey)); err != nil {
		return err
	}
	return s.drop(ctx, []byte(statePrefix(gen)))
}

// putState stores a whole generation of the state, its header last.
func (s *storage) putState(ctx context.Context, gen byte, writes []disk.Write) error {
	writes, header := cutHeader(gen, writes)
	return inBatches(append(writes, header...), func(w []disk.Write) error { return s.put(ctx, w) })
}

// cutHeader takes the write of a generation's header out of a list, if it is there.
func cutHeader(gen byte, writes []disk.Write) (others, header []disk.Write) {
	key := statePrefix(gen) + mvcc.HeaderKey
	if i := slices.IndexFunc(writes, func(w disk.Write) bool { return string(w.Key) == key }); i >= 0 {
		header = []disk.Write{writes[i]}
		writes = slices.Delete(writes, i, i+1)
	}
	return writes, header
}

// dropOthers deletes the generations of the state that are not in use, and ends the doubts about them.
func (s *storage) dropOthers(ctx context.Context) error {
	doubts := s.doubts()
	err := s.eachGeneration(func(gen byte) error {
		if gen == s.gen {
			return nil
		}
		return s.dropState(ctx, gen)
	})
	if err != nil {
		return err
	}
	return s.trust(ctx, doubts, mvcc.Holes{keysWith(stateKey)}.Without(keysWith(statePrefix(s.gen)))...)
}

// eachGeneration calls fn for the generations of the state that have keys.
func (s *storage) eachGeneration(fn func(gen byte) error) error {
	for from := []byte(stateKey); ; {
		var gen []byte
		err := s.disk.WalkKeys(s.shard, []byte(stateKey), from, func(key []byte) bool {
			gen = []byte{key[0], key[1]}
			return false
		})
		if err != nil || gen == nil {
			return err
		}
		if err := fn(gen[1]); err != nil || gen[1] == 255 {
			return err
		}
		from = []byte{gen[0], gen[1] + 1}
	}
}

// machineStorage is the state machine's view of one generation. It implements mvcc.Storage.
type machineStorage struct {
	disk  *disk.Store
	shard store.ShardID
	gen   byte
}

// Get implements mvcc.Storage.
func (s machineStorage) Get(key []byte) ([]byte, bool, error) {
	return s.disk.Value(s.shard, s.key(key))
}

// Walk implements mvcc.Storage.
func (s machineStorage) Walk(prefix, from []byte, fn func(key, value []byte) bool) error {
	if from != nil {
		from = s.key(from)
	}
	return s.disk.WalkValues(s.shard, s.key(prefix), from, func(key, value []byte) bool { return fn(key[2:], value) })
}

func (s machineStorage) key(key []byte) []byte {
	b := make([]byte, 0, 64)
	return append(append(append(b, stateKey...), s.gen), key...)
}

package ordered

import (
	"cmp"
	"context"
	"encoding/binary"
	"slices"

	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
	"github.com/chorus-net/chorus/store/raftlog"
)

// Entries that are saved together lie in one value, a run, since the disk has about as much work with a run as with one entry.
// Each run takes the slot after that of the run before it.
//
//	one entry   index and term, 8 bytes each; its data
//	several     the first index with runMark, and the term of all; for each entry its length as a varint, and its data
//
// When a new leader replaces entries, the end of an old run may stay on disk. So a run counts only up to where the next one
// begins, and the write of a run deletes all that begin at its first entry or later.
const (
	runMark = 1 << 63
	runHead = 16
	// maxRun and maxRunBytes bound a run of several entries, and so what one damaged value costs. The disk takes a single value
	// of more than 32 KiB for the entry of a lone caller, and writes it twice to save a sync.
	maxRun      = 256
	maxRunBytes = 31 << 10
	// longValue is from how many bytes on the disk keeps a value in a file of large values. Such a run is deleted when it leaves
	// the log. Shorter ones stay until newer ones take their slots.
	longValue = 1 << 10
)

// pieceBytes is the most bytes of an entry that lie under one key. Each piece begins with the entry's index and term. A full piece
// is followed by another, which may be empty.
const pieceBytes = maxBatch

// run describes a run on disk.
type run struct {
	first, last uint64 // indexes of the entries that count
	slot        uint16
	pieces      uint8    // how many keys it has
	deletes     bool     // it must not stay when it leaves the log: it is long, or has entries that were replaced
	offsets     []uint32 // of the data of its entries, if it has several and some are long
}

// pieceKey returns the key of a piece of the run in a slot.
func pieceKey(slot uint16, piece int) []byte {
	key := binary.BigEndian.AppendUint16([]byte(entryKey), slot)
	if piece > 0 {
		key = append(key, byte(piece))
	}
	return key
}

// appendDeletes appends the writes that delete a run.
func (r *run) appendDeletes(writes []disk.Write) []disk.Write {
	for piece := range int(r.pieces) {
		writes = append(writes, disk.Write{Key: pieceKey(r.slot, piece)})
	}
	return writes
}

// endBefore takes the entries from an index on out of a run.
func (r *run) endBefore(index uint64) {
	if r.last >= index {
		r.last, r.deletes = index-1, true
	}
}

// appendEntries appends the writes by which entries replace those of the same and higher indexes. storage.write makes them atomic.
// If they fail, the log must be loaded again.
func (s *storage) appendEntries(writes []disk.Write, list []raftlog.Entry) []disk.Write {
	if len(list) == 0 {
		return writes
	}
	for n := len(s.runs); n > 0 && s.runs[n-1].first >= list[0].Index; n-- {
		writes, s.runs = s.runs[n-1].appendDeletes(writes), s.runs[:n-1]
	}
	slot := uint16(list[0].Index % slots)
	if n := len(s.runs); n > 0 {
		s.runs[n-1].endBefore(list[0].Index)
		slot = (s.runs[n-1].slot + 1) % slots
	}
	limit := maxRunBytes
	if len(list) > 1 && s.disk.Room().Disk == 0 {
		limit = longValue - 8 // a disk that is nearly full refuses long values first
	}
	for ; len(list) > 0; slot = (slot + 1) % slots {
		n := runLength(list, limit)
		r := run{first: list[0].Index, last: list[n-1].Index, slot: slot, pieces: 1}
		before := len(writes)
		if n == 1 {
			writes = appendPieces(writes, slot, list[0])
		} else {
			writes = append(writes, disk.Write{Key: pieceKey(slot, 0), Value: encodeRun(list[:n], &r)})
		}
		r.pieces, r.deletes = uint8(len(writes)-before), len(writes[before].Value) >= longValue-4 // the disk adds a checksum
		if len(s.runs) == slots {
			s.runs = s.runs[1:] // it is overwritten, and after a crash the log would count as damaged
		}
		s.runs, list = append(s.runs, r), list[n:]
	}
	return writes
}

// runLength returns how many of some entries make the next run, which has at most limit bytes unless it has one entry.
func runLength(list []raftlog.Entry, limit int) (n int) {
	size := runHead
	for ; n < min(len(list), maxRun) && list[n].Term == list[0].Term; n++ {
		if size += len(list[n].Data) + 3; size > limit {
			break
		}
	}
	return max(n, 1)
}

// appendCut appends the writes that free the space of the entries up to an index.
func (s *storage) appendCut(writes []disk.Write, upTo uint64) []disk.Write {
	n := 0
	for ; n < len(s.runs) && s.runs[n].last <= upTo; n++ {
		if s.runs[n].deletes {
			writes = s.runs[n].appendDeletes(writes)
		}
	}
	s.runs = slices.Delete(s.runs, 0, n)
	return writes
}

// appendClear appends the writes that delete all entries of the log.
func (s *storage) appendClear(writes []disk.Write) []disk.Write {
	for i := range s.runs {
		writes = s.runs[i].appendDeletes(writes)
	}
	s.runs, s.places = nil, nil
	return writes
}

// appendPieces appends the writes of a run of one entry.
func appendPieces(writes []disk.Write, slot uint16, e raftlog.Entry) []disk.Write {
	for piece := range len(e.Data)/pieceBytes + 1 {
		data := e.Data[piece*pieceBytes : min((piece+1)*pieceBytes, len(e.Data))]
		b := binary.BigEndian.AppendUint64(make([]byte, 0, runHead+len(data)), e.Index)
		b = binary.BigEndian.AppendUint64(b, e.Term)
		writes = append(writes, disk.Write{Key: pieceKey(slot, piece), Value: append(b, data...)})
	}
	return writes
}

// encodeRun returns a run of several entries, and sets r.offsets.
func encodeRun(list []raftlog.Entry, r *run) []byte {
	size := runHead
	for _, e := range list {
		if size += len(e.Data) + 3; len(e.Data) >= longValue && r.offsets == nil {
			r.offsets = make([]uint32, len(list))
		}
	}
	b := binary.BigEndian.AppendUint64(make([]byte, 0, size), list[0].Index|runMark)
	b = binary.BigEndian.AppendUint64(b, list[0].Term)
	for i, e := range list {
		if b = binary.AppendUvarint(b, uint64(len(e.Data))); r.offsets != nil {
			r.offsets[i] = uint32(len(b))
		}
		b = append(b, e.Data...)
	}
	return b
}

// decodeRun returns the entries of a run, or of a piece. Their data alias b. It returns none if b is malformed.
func decodeRun(b []byte) (list []raftlog.Entry) {
	if len(b) < runHead {
		return nil
	}
	index, term, rest := binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:]), b[runHead:]
	if index&runMark == 0 {
		return []raftlog.Entry{{Index: index, Term: term, Data: rest}}
	}
	for index &^= runMark; len(rest) > 0; index++ {
		n, k := binary.Uvarint(rest)
		if k <= 0 || n > uint64(len(rest)-k) {
			return nil
		}
		list, rest = append(list, raftlog.Entry{Index: index, Term: term, Data: rest[k:][:n:n]}), rest[k+int(n):]
	}
	return list
}

// readRun is a run with the entries that it has on disk.
type readRun struct {
	run
	entries []raftlog.Entry
}

// lacksPiece reports whether the last piece that was read is a full one.
func (r *readRun) lacksPiece() bool { return len(r.entries[0].Data) == int(r.pieces)*pieceBytes }

// runReader collects the runs that reach beyond the start of a log.
type runReader struct {
	start uint64
	runs  []readRun
	stale []disk.Write // deletes of long values that are no part of the log, since no later run need overwrite them
}

// add takes the next value of a walk.
func (rr *runReader) add(key, value []byte) {
	list, first := decodeRun(slices.Clone(value)), len(key) == len(entryKey)+2
	var open *readRun // the run that may get further pieces
	if n := len(rr.runs); n > 0 && rr.runs[n-1].lacksPiece() {
		open = &rr.runs[n-1]
	}
	switch {
	case len(list) == 0:
	case first && list[len(list)-1].Index > rr.start:
		slot := binary.BigEndian.Uint16(key[len(entryKey):])
		r := run{first: list[0].Index, last: list[len(list)-1].Index, slot: slot, pieces: 1, deletes: len(value) >= longValue-4}
		rr.runs = append(rr.runs, readRun{r, list})
	case open != nil && slices.Equal(key, pieceKey(open.slot, int(open.pieces))) &&
		list[0].Index == open.first && list[0].Term == open.entries[0].Term:
		open.entries[0].Data = append(open.entries[0].Data, list[0].Data...)
		open.pieces++
	case !first || len(value) >= longValue:
		rr.stale = append(rr.stale, disk.Write{Key: slices.Clone(key)})
	}
}

// sorted returns the runs in order. Each ends where the next one begins.
func (rr *runReader) sorted() []readRun {
	slices.SortFunc(rr.runs, func(a, b readRun) int { return cmp.Compare(a.first, b.first) })
	for i := 1; i < len(rr.runs); i++ {
		rr.runs[i-1].endBefore(rr.runs[i].first)
	}
	return rr.runs
}

// entriesOf returns the entries that a head names, without those that lack a piece.
func entriesOf(runs []readRun, h *raftlog.Head) (entries []raftlog.Entry) {
	for _, r := range runs {
		for _, e := range r.entries {
			if e.Index > h.StartIndex && e.Index <= min(r.last, h.Last) && !r.lacksPiece() {
				entries = append(entries, e)
			}
		}
	}
	return entries
}

// readEntries returns the entries that a head names, in order, and sets s.runs. It deletes stale long values.
func (s *storage) readEntries(ctx context.Context, h *raftlog.Head) (entries []raftlog.Entry, err error) {
	reader := runReader{start: h.StartIndex}
	err = s.disk.WalkValues(s.shard, []byte(entryKey), nil, func(key, value []byte) bool { reader.add(key, value); return true })
	runs := reader.sorted()
	for _, r := range runs {
		s.runs = append(s.runs, r.run) // also those beyond h.Last, which the next entries delete
	}
	if err == nil && len(reader.stale) > 0 && s.disk.TakesBatches() {
		err = inBatches(reader.stale, func(w []disk.Write) error { return s.put(ctx, w) })
	}
	return entriesOf(runs, h), err
}

// SavedLog reads a shard's log from the disk of a stopped peer. The last entries may be uncommitted. Tests outside this package
// compare it with what clients have seen.
func SavedLog(ctx context.Context, d *disk.Store, id store.ShardID) (raftlog.Saved, error) {
	s := storage{disk: d, shard: id}
	return s.load(ctx)
}

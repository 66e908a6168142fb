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

// pieceBytes is the most bytes of an entry that lie under one key. Each piece begins with the entry's index and term. A full piece
// is followed by another, which may be empty. The entries of earlier releases are shorter, and so have one piece. A release that
// knows no pieces finds too many entries, and takes its log for damaged.
const pieceBytes = maxBatch

func piecesOf(e raftlog.Entry) int { return len(e.Data)/pieceBytes + 1 }

// pieceKey returns the key of a piece of the entry with an index.
func pieceKey(index uint64, piece int) []byte {
	key := binary.BigEndian.AppendUint16([]byte(entryKey), uint16(index%slots))
	if piece > 0 {
		key = append(key, byte(piece))
	}
	return key
}

// appendEntry appends the writes that store an entry. storage.write makes several of them atomic.
func appendEntry(writes []disk.Write, e raftlog.Entry) []disk.Write {
	for piece := range piecesOf(e) {
		data := e.Data[piece*pieceBytes : min((piece+1)*pieceBytes, len(e.Data))]
		b := binary.BigEndian.AppendUint64(make([]byte, 0, 16+len(data)), e.Index)
		b = binary.BigEndian.AppendUint64(b, e.Term)
		writes = append(writes, disk.Write{Key: pieceKey(e.Index, piece), Value: append(b, data...)})
	}
	return writes
}

func decodeEntry(b []byte) raftlog.Entry {
	if len(b) < 16 {
		return raftlog.Entry{}
	}
	return raftlog.Entry{Index: binary.BigEndian.Uint64(b), Term: binary.BigEndian.Uint64(b[8:]), Data: b[16:]}
}

// readEntries returns the entries that a head names, in order, without those that lack a piece. It deletes the further pieces of
// entries that are gone, since no later entry need overwrite them.
func (s *storage) readEntries(ctx context.Context, h *raftlog.Head) (entries []raftlog.Entry, err error) {
	var open raftlog.Entry // the entry whose pieces are being read
	var next []byte        // the key of its next piece; nil: there is no such entry
	var stale []disk.Write
	err = s.disk.WalkValues(s.shard, []byte(entryKey), nil, func(key, value []byte) bool {
		e := decodeEntry(value)
		switch first := len(key) == len(entryKey)+2; {
		case first && e.Index > h.StartIndex && e.Index <= h.Last:
			open = raftlog.Entry{Index: e.Index, Term: e.Term, Data: slices.Clone(e.Data)}
		case first:
			return true
		case slices.Equal(key, next) && e.Index == open.Index && e.Term == open.Term:
			open.Data = append(open.Data, e.Data...)
		default:
			stale = append(stale, disk.Write{Key: slices.Clone(key)})
			return true
		}
		if next = nil; len(e.Data) == pieceBytes {
			next = pieceKey(open.Index, len(open.Data)/pieceBytes)
		} else {
			entries = append(entries, open)
		}
		return true
	})
	slices.SortFunc(entries, func(a, b raftlog.Entry) int { return cmp.Compare(a.Index, b.Index) })
	if err == nil && len(stale) > 0 && s.disk.TakesBatches() {
		err = inBatches(stale, func(w []disk.Write) error { return s.put(ctx, w) })
	}
	return entries, err
}

// SavedLog reads a shard's log from the disk of a stopped peer. The last entries may be uncommitted. Tests outside this package
// compare it with what clients have seen.
func SavedLog(ctx context.Context, d *disk.Store, id store.ShardID) (raftlog.Saved, error) {
	s := storage{disk: d, shard: id}
	return s.load(ctx)
}

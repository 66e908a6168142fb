package ordered

import (
	"bytes"
	"encoding/hex"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/chorus-net/chorus/store/disk"
	"github.com/chorus-net/chorus/store/raftlog"
)

// Entries that exceed a batch are read whole, also after a crash in their write. One that lacks a piece is not read at all, and the
// pieces of one that was replaced go.
func TestEntriesInPieces(t *testing.T) {
	s, ctx := newStorage(t), t.Context()
	head := raftlog.Head{Term: 2, Last: 3}
	var want []raftlog.Entry
	writes := []disk.Write{s.encodeHead(&head)}
	for i, size := range []int{pieceBytes - 1, pieceBytes, 2*pieceBytes + 2} {
		want = append(want, raftlog.Entry{Index: uint64(i + 1), Term: 1, Data: bytes.Repeat([]byte("abcdefg"), size/7+1)[:size]})
		writes = s.appendEntries(writes, want[i:])
	}
	last := writes[len(writes)-1]
	if got := hex.EncodeToString(last.Key) + " " + hex.EncodeToString(last.Value); got != "6c000302 000000000000000300000000000000016566" {
		t.Errorf("the last piece is stored as %s", got)
	}
	loads := func(what string, pieces int) {
		t.Helper()
		got, err := s.load(ctx)
		if err != nil || !slices.EqualFunc(got.Entries, want, isSameEntry) || isWhole(got) != (len(want) == 3) {
			t.Fatalf("%s: %d entries, error %v", what, len(got.Entries), err)
		}
		if err := s.disk.WalkKeys(s.shard, []byte(entryKey), nil, func([]byte) bool { pieces--; return true }); err != nil || pieces != 0 {
			t.Errorf("%s: %d pieces too many, error %v", what, -pieces, err)
		}
	}
	if err := s.writeDown(ctx, writes); err != nil {
		t.Fatal(err)
	}
	loads("after a crash", 6)

	want[2] = raftlog.Entry{Index: 3, Term: 2, Data: []byte("of another leader")}
	if err := s.write(ctx, s.appendEntries(nil, want[2:])); err != nil {
		t.Fatal(err)
	}
	loads("with a replaced entry", 4)

	if err := s.write(ctx, []disk.Write{{Key: pieceKey(2, 1)}}); err != nil {
		t.Fatal(err)
	}
	want = slices.Delete(want, 1, 2)
	loads("without a piece", 3)
}

// A log that began in format 1 is read as it was written, however entries are replaced, cut and dropped, also by lower terms. Long
// runs that have left it take no space.
func TestRuns(t *testing.T) {
	for seed := range uint64(4) {
		r, s := rand.New(rand.NewPCG(seed, 0)), newStorage(t)
		want := raftlog.Saved{Head: raftlog.Head{StartIndex: slots - 30, Last: slots - 10}}
		h := &want.Head
		entry := func(index, term uint64) raftlog.Entry {
			return raftlog.Entry{Index: index, Term: term, Data: bytes.Repeat([]byte{byte(r.Uint32())}, r.IntN(60))}
		}
		writes := []disk.Write{s.encodeHead(h)}
		writes[0].Value[0] = 1
		for i := h.StartIndex - 9; i < h.Last+9; i++ {
			e := entry(i, 1)
			if writes = appendPieces(writes, uint16(i%slots), e); i > h.StartIndex && i <= h.Last {
				want.Entries = append(want.Entries, e)
			}
		}
		for step := range 400 {
			if err := s.write(t.Context(), writes); err != nil {
				t.Fatal(err)
			}
			again := &storage{disk: s.disk, shard: s.shard}
			got, err := again.load(t.Context())
			if err != nil || got.Head != *h || !slices.EqualFunc(got.Entries, want.Entries, isSameEntry) {
				t.Fatalf("seed %d, step %d: %+v with %d entries, %v; want %+v", seed, step, got.Head, len(got.Entries), err, h)
			}
			if step == 0 || r.IntN(8) == 0 {
				s = again
			}
			switch n := r.IntN(20); {
			case n == 0: // a snapshot, which may end before the log does
				h.StartIndex += r.Uint64N(h.Last - h.StartIndex + 50)
				h.Last, want.Entries, writes = h.StartIndex, nil, s.appendClear(nil)
			case n < 6:
				cut := r.IntN(len(want.Entries) + 1)
				h.StartIndex, want.Entries = h.StartIndex+uint64(cut), want.Entries[cut:]
				writes = s.appendCut(nil, h.StartIndex)
			default:
				keep, term := len(want.Entries), 1+r.Uint64N(5)
				if n < 11 {
					keep -= r.IntN(min(keep, 100) + 1)
				}
				want.Entries = want.Entries[:keep]
				for range 1 + r.IntN([]int{2, 30, 400}[r.IntN(3)]) {
					term += r.Uint64N(200) / 199
					want.Entries = append(want.Entries, entry(h.StartIndex+1+uint64(len(want.Entries)), term))
				}
				h.Last, writes = h.StartIndex+uint64(len(want.Entries)), s.appendEntries(nil, want.Entries[keep:])
			}
			writes = append(writes, s.encodeHead(h))
		}
		if err := s.write(t.Context(), s.appendCut(writes, h.Last)); err != nil {
			t.Fatal(err)
		}
		err := s.disk.WalkValues(s.shard, []byte(entryKey), nil, func(key, value []byte) bool {
			if len(value) >= longValue {
				t.Errorf("seed %d: %d bytes are left in slot %x", seed, len(value), key)
			}
			return true
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

// A disk that is nearly full takes only short values, and so runs stay short there.
func TestRunsOnFullDisk(t *testing.T) {
	memory := disk.NewMemoryDisk()
	d, err := disk.Open(t.Context(), "", disk.Options{Engine: disk.Memory, Memory: memory, Shards: 4})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	s := storage{disk: d}
	entries := make([]raftlog.Entry, 100)
	for i := range entries {
		entries[i] = raftlog.Entry{Index: uint64(i + 1), Term: 1, Data: make([]byte, 100)}
	}
	if writes := s.appendEntries(nil, entries); len(writes) != 1 {
		t.Errorf("%d writes while there is room", len(writes))
	}
	memory.SetFree(40 << 20)
	for _, w := range s.appendEntries(nil, entries) {
		if len(w.Value)+4 >= longValue {
			t.Fatalf("a run of %d bytes", len(w.Value))
		}
	}
}

func isSameEntry(a, b raftlog.Entry) bool {
	return a.Index == b.Index && a.Term == b.Term && bytes.Equal(a.Data, b.Data)
}

func FuzzDecodeRun(f *testing.F) {
	f.Add(encodeRun([]raftlog.Entry{{Index: 1, Term: 2, Data: []byte("x")}, {Index: 2, Term: 2}}, &run{}))
	f.Fuzz(func(t *testing.T, b []byte) {
		if list := decodeRun(b); len(list) > 1 && !slices.EqualFunc(decodeRun(encodeRun(list, &run{})), list, isSameEntry) {
			t.Errorf("%x is read as %v", b, list)
		}
	})
}

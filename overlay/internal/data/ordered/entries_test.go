package ordered

import (
	"bytes"
	"encoding/hex"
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
		writes = appendEntry(writes, want[i])
	}
	last := writes[len(writes)-1]
	if got := hex.EncodeToString(last.Key) + " " + hex.EncodeToString(last.Value); got != "6c000302 000000000000000300000000000000016566" {
		t.Errorf("the last piece is stored as %s", got)
	}
	loads := func(what string, pieces int) {
		t.Helper()
		got, err := s.load(ctx)
		same := func(a, b raftlog.Entry) bool {
			return a.Index == b.Index && a.Term == b.Term && bytes.Equal(a.Data, b.Data)
		}
		if err != nil || !slices.EqualFunc(got.Entries, want, same) || isWhole(got) != (len(want) == 3) {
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
	if err := s.write(ctx, appendEntry(nil, want[2])); err != nil {
		t.Fatal(err)
	}
	loads("with a replaced entry", 4)

	if err := s.write(ctx, []disk.Write{{Key: pieceKey(2, 1)}}); err != nil {
		t.Fatal(err)
	}
	want = slices.Delete(want, 1, 2)
	loads("without a piece", 3)
}

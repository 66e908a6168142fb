package ordered

import (
	"bytes"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/store/disk"
	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/raftlog"
)

// The files of large values have each long value once, whether its entry lies alone, in a run or in pieces. The state keeps
// them when the log is cut.
func TestValuesAreWrittenOnce(t *testing.T) {
	ctx, dir := t.Context(), t.TempDir()
	d, err := disk.Open(ctx, dir, disk.Options{Shards: 4, NoSync: true})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		_ = d.Close()
		<-d.Gone()
	}()
	s := &storage{disk: d, shard: 1}
	m, err := mvcc.Open(machineStorage{d, s.shard, 0})
	if err != nil {
		t.Fatal(err)
	}
	m.Lean()
	random := rand.NewChaCha8([32]byte{})
	var entries []raftlog.Entry
	var values [][]byte
	for i, sizes := range [][]int{{2000}, {}, {5000, 3000}, {40_000}, {2000}, {700_000, 400_000, 2000}} {
		txn := &mvcc.Txn{}
		for _, size := range sizes {
			value := make([]byte, size)
			_, _ = random.Read(value)
			txn.Then = append(txn.Then, mvcc.Op{Put: &mvcc.Put{Key: []byte{1 + byte(len(values))}, Value: value}})
			values = append(values, value)
		}
		c := mvcc.Command{Namespace: "bank", Txn: txn, Large: i == 5}
		entries = append(entries, raftlog.Entry{Index: uint64(i + 1), Term: 1, Data: c.AppendTo(make([]byte, 8))})
	}
	if err := s.write(ctx, s.appendEntries(nil, entries)); err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		r, err := m.Apply(e.Index, e.Term, e.Data[8:])
		if err != nil || r.Err != nil {
			t.Fatal(err, r.Err)
		}
		s.noteValues(e, r.Events)
	}
	if err := s.write(ctx, s.appendCut(s.appendState(nil, m.Unsaved().Changes), m.Applied())); err != nil {
		t.Fatal(err)
	}
	var files []byte
	err = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(path, ".seg") {
			var b []byte
			b, err = os.ReadFile(path)
			files = append(files, b...)
		} else if strings.HasSuffix(path, "badger4") {
			return fs.SkipDir // files come and go there
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	if m, err = mvcc.Open(machineStorage{d, s.shard, 0}); err != nil {
		t.Fatal(err)
	}
	for i, value := range values {
		if n := bytes.Count(files, value[:100]); n != 1 && len(value) != 400_000 { // that one begins in one piece and ends in the next
			t.Errorf("value %d is written %d times", i, n)
		}
		if r, err := m.Range("bank", mvcc.Range{Key: []byte{1 + byte(i)}}); err != nil || len(r.KVs) != 1 || !bytes.Equal(r.KVs[0].Value, value) {
			t.Errorf("value %d is not read: %v", i, err)
		}
	}
}

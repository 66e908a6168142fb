package mvcc

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func (b *bench) importStep(r Restore) Result {
	b.Helper()
	r.Stage = 7
	res := b.do(Command{Large: true, Restore: &r})
	if res.Err != nil {
		b.Fatal(res.Err)
	}
	return res
}

func (b *bench) collectAll() {
	for more := true; more; {
		more, _ = b.m.Collect(100)
	}
}

// Imported keys have their numbers, the history is whole from the last revision on, and compaction frees all of it later.
func TestImport(t *testing.T) {
	for _, saves := range []bool{false, true} {
		b := newBench(t)
		b.blocks = blockBytes // the stage must do without them
		b.open()
		step := func(r Restore) Result {
			res := b.importStep(r)
			if saves {
				b.collectAll()
				b.save()
				b.open()
			}
			return res
		}
		long := []byte(strings.Repeat("long", inlineValue))
		step(Restore{Step: RestoreBegin, Revision: 50})
		step(Restore{Step: RestoreImport, Leases: []Lease{{ID: 9, TTL: 30}, {ID: 10, TTL: 5}}})
		var deletions []RestoredKey // so many that scans take the keys between them from memory
		var wantEvents []Event
		for i := range 40 {
			key := fmt.Appendf(nil, "b%d", i)
			deletions = append(deletions, RestoredKey{Key: key, Mod: 50, Sub: uint32(i)})
			wantEvents = append(wantEvents, Event{Deleted: true, KV: KV{Key: key, Mod: 50}})
		}
		step(Restore{Step: RestoreImport, Keys: deletions})
		step(Restore{Step: RestoreImport, Keys: []RestoredKey{
			{Key: []byte("c"), Value: []byte("3"), Create: 50, Mod: 50, Sub: 40, Version: 1},
			{Key: []byte("a"), Value: long, Create: 4, Mod: 20, Version: 8},
			{Key: []byte("long gone"), Mod: 21},
		}})
		step(Restore{Step: RestoreImport, Keys: []RestoredKey{{Key: []byte("b"), Value: long[1:], Create: 20, Mod: 20, Sub: 1, Version: 1, Lease: Lease{ID: 9}}}})
		b.m.Leases(func(_ string, l Lease) bool {
			if l.Granted != 0 {
				t.Errorf("the time of %+v has begun", l)
			}
			return true
		})
		if got := b.get(everything); got.Count != 0 || got.Revision != 1 {
			t.Fatalf("before the import is published: %+v", got)
		}
		res := step(Restore{Step: RestorePublishImport, Revision: 1})
		if l, err := b.m.Lease("ns", 10); !res.Succeeded || res.Revision != 50 || err != nil || l.Granted != res.Index {
			t.Fatalf("%+v, with the lease %+v, %v", res, l, err)
		}
		want := RangeResult{Count: 3, Revision: 50, KVs: []KV{
			{Key: []byte("a"), Value: long, Create: 4, Mod: 20, Version: 8},
			{Key: []byte("b"), Value: long[1:], Create: 20, Mod: 20, Version: 1, Lease: 9},
			{Key: []byte("c"), Value: []byte("3"), Create: 50, Mod: 50, Version: 1},
		}}
		if diff := cmp.Diff(want, b.get(everything)); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
		if s, _ := b.m.Status("ns"); s.Keys != 3 || s.Bytes != int64(3+2*len(long)) || s.Compacted != 50 {
			t.Errorf("%+v", s)
		}
		events, _, err := b.m.History("ns", 50, 100)
		if diff := cmp.Diff(append(wantEvents, Event{KV: want.KVs[2]}), events); err != nil || diff != "" {
			t.Errorf("the last revision: %v (-want +got):\n%s", err, diff)
		}

		b.txn(put("a", "new"), put("b1", "again"))
		b.do(Command{Revoke: 9})
		past := everything
		past.Revision, want.Revision = 50, 52
		if diff := cmp.Diff(want, b.get(past)); diff != "" {
			t.Errorf("at the imported revision (-want +got):\n%s", diff)
		}
		b.txn(Op{Delete: &Delete{Key: everything.Key, End: everything.End}})
		b.do(Command{Compact: b.txn(put("last", "")).Revision})
		b.collectAll()
		b.save()
		for kind, want := range map[byte]int{atCurrent: 1, atEvent: 1, atValue: 0, atLeased: 0} {
			left := 0
			if err := b.disk.Walk([]byte{kind}, []byte{kind}, func(_, _ []byte) bool { left++; return true }); err != nil || left != want {
				t.Errorf("%d records of kind %c are left, want %d: %v", left, kind, want, err)
			}
		}
	}
}

// A namespace never has a revision twice, and its watches do not go on without the imported keys.
func TestImportIntoUsedNamespace(t *testing.T) {
	for imported, want := range map[int64]int64{2: 5, 4: 5, 5: 5, 100: 100} {
		b := newBench(t)
		b.txn(put("k", "v"))
		used := b.txn(Op{Delete: &Delete{Key: []byte("k")}}).Revision
		b.importStep(Restore{Step: RestoreBegin, Revision: imported})
		b.importStep(Restore{Step: RestoreImport, Keys: []RestoredKey{{Key: []byte("k"), Create: 2, Mod: 2, Version: 1}}})
		if b.importStep(Restore{Step: RestorePublishImport, Revision: used - 1}).Succeeded {
			t.Error("a namespace that has changed was replaced")
		}
		if res := b.importStep(Restore{Step: RestorePublishImport, Revision: used}); !res.Succeeded || res.Revision != want {
			t.Errorf("revision %d: %+v, want %d", imported, res, want)
		}
		if _, _, err := b.m.History("ns", used+1, 10); !errors.Is(err, ErrCompacted) {
			t.Errorf("revision %d: a watch goes on: %v", imported, err)
		}
	}
}

func TestImportRefuses(t *testing.T) {
	b := newBench(t)
	b.importStep(Restore{Step: RestoreBegin, Revision: 10})
	b.importStep(Restore{Step: RestoreImport, Keys: []RestoredKey{{Key: []byte("a"), Create: 2, Mod: 2, Version: 1}}})
	for _, c := range []struct {
		key  RestoredKey
		want error
	}{
		{RestoredKey{Key: []byte("a"), Create: 3, Mod: 3, Version: 1}, ErrDuplicateKey},
		{RestoredKey{Key: []byte("b"), Create: 2, Mod: 2, Version: 1}, ErrDuplicateKey},
		{RestoredKey{Key: []byte("b"), Create: 2, Mod: 11, Version: 1}, ErrFutureRevision},
		{RestoredKey{Key: []byte("b"), Create: 4, Mod: 3, Version: 1}, ErrBadCommand},
		{RestoredKey{Key: []byte("b"), Mod: 10, Value: []byte("deleted")}, ErrBadCommand},
		{RestoredKey{Create: 3, Mod: 3, Version: 1}, ErrEmptyKey},
		{RestoredKey{Key: []byte("b"), Create: 3, Mod: 3, Version: 1, Lease: Lease{ID: 1}}, ErrLeaseNotFound},
	} {
		fine := RestoredKey{Key: []byte("fine"), Create: 5, Mod: 5, Version: 1}
		if res := b.do(Command{Large: true, Restore: &Restore{Step: RestoreImport, Stage: 7, Keys: []RestoredKey{fine, c.key}}}); !errors.Is(res.Err, c.want) {
			t.Errorf("%+v: %v, want %v", c.key, res.Err, c.want)
		}
	}
	b.importStep(Restore{Step: RestorePublishImport, Revision: 1})
	if got := b.get(everything); got.Count != 1 || len(got.KVs) != 1 {
		t.Errorf("%+v", got)
	}
}

// Releases that know only the other steps of a restore must stop at those of an import.
func TestImportHasItsOwnFormat(t *testing.T) {
	for want, r := range map[string]Restore{
		"\x03\x0c\x02ns\x05\x03\x00\x00\x01\x01k\x01v\x04\x06\x08\x0a\x02": {Step: RestoreImport, Keys: []RestoredKey{
			{Key: []byte("k"), Value: []byte("v"), Create: 2, Version: 3, Lease: Lease{ID: 4}, Mod: 5, Sub: 1},
		}},
		"\x03\x0c\x02ns\x05\x03\x00\x01\x08\x0a\x00": {Step: RestoreImport, Leases: []Lease{{ID: 4, TTL: 5}}},
		"\x03\x0c\x02ns\x06\x03\x02\x00\x00":         {Step: RestorePublishImport, Revision: 1},
	} {
		r.Stage = 3
		c := Command{Large: true, Namespace: "ns", Restore: &r}
		entry := c.AppendTo(nil)
		if string(entry) != want {
			t.Errorf("%q, want %q", entry, want)
		}
		if got, err := DecodeCommand(entry); err != nil || !cmp.Equal(c, got) {
			t.Errorf("%+v, %v", got, err)
		}
		if err := checkFormat(entry, restoreFormat); !errors.Is(err, ErrNewer) {
			t.Errorf("an older release: %v", err)
		}
	}
	for _, entry := range []string{"\x02\x0a\x02ns\x06\x03\x02\x00", "\x01\x0c\x02ns\x06\x03\x02\x00\x00"} {
		if _, err := DecodeCommand([]byte(entry)); !errors.Is(err, ErrBadCommand) {
			t.Errorf("%q, which older releases take for malformed: %v", entry, err)
		}
	}
}

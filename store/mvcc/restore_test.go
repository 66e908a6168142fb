package mvcc

import (
	"errors"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func (b *bench) restore(r Restore) Result {
	b.Helper()
	return b.do(Command{Restore: &r})
}

var everything = Range{Key: []byte{0}, End: []byte{0}}

// Keys of a stage are hidden until it is published. Then all are there, with their counts and leases, also after a restart.
func TestRestoreByStage(t *testing.T) {
	for _, saves := range []bool{false, true} {
		b := newBench(t)
		step := func(r Restore) Result {
			r.Stage = 7
			res := b.restore(r)
			if res.Err != nil {
				t.Fatal(res.Err)
			}
			if saves {
				b.save()
			}
			return res
		}
		b.txn(put("left", "over"))
		b.do(Command{Grant: &Lease{ID: 5, TTL: 60}})
		seen := step(Restore{Step: RestoreBegin, Revision: 1000}).Revision
		step(Restore{Step: RestoreKeys, Keys: []RestoredKey{
			{Key: []byte("a"), Value: []byte("1"), Create: 90, Version: 8},
			{Key: []byte("b"), Value: []byte("2"), Create: 40, Version: 1, Lease: Lease{ID: 9, TTL: 30}},
		}})
		if got := b.get(everything); len(got.KVs) != 1 || got.Revision != seen {
			t.Fatalf("before the stage is published: %+v", got)
		}
		if step(Restore{Step: RestorePublish, Revision: seen - 1}).Succeeded {
			t.Fatal("a namespace that has changed was replaced")
		}
		if !step(Restore{Step: RestorePublish, Revision: seen}).Succeeded {
			t.Fatal("the stage was not published")
		}
		if _, _, err := b.m.History("ns", seen+1, 10); !errors.Is(err, ErrCompacted) {
			t.Errorf("a watch goes on without the new keys: %v", err)
		}
		for more := true; more; {
			more, _ = b.m.Collect(100)
		}
		b.save()
		b.open()
		want := RangeResult{Count: 2, Revision: 1002, KVs: []KV{
			{Key: []byte("a"), Value: []byte("1"), Create: 90, Mod: 1001, Version: 8},
			{Key: []byte("b"), Value: []byte("2"), Create: 40, Mod: 1001, Version: 1, Lease: 9},
		}}
		if diff := cmp.Diff(want, b.get(everything)); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
		if diff := cmp.Diff([]string{"ns"}, b.m.Namespaces()); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
		for _, id := range []int64{5, 9} {
			if res := b.do(Command{Revoke: id}); res.Err != nil {
				t.Errorf("lease %d: %v", id, res.Err)
			}
		}
		if got := b.get(everything); got.Count != 1 {
			t.Errorf("after the end of the lease: %+v", got)
		}
	}
}

// A second restore drops the stage of the first one, which then can neither add keys nor publish.
func TestRestoreReplacesStage(t *testing.T) {
	b := newBench(t)
	b.restore(Restore{Step: RestoreBegin, Stage: 1})
	b.restore(Restore{Step: RestoreBegin, Stage: 2})
	for _, step := range []RestoreStep{RestoreKeys, RestorePublish} {
		if res := b.restore(Restore{Step: step, Stage: 1, Revision: 1}); !errors.Is(res.Err, ErrKeyNotFound) {
			t.Errorf("step %d: %+v", step, res)
		}
	}
	b.restore(Restore{Step: RestoreAbandon, Stage: 2})
	if names := b.m.Namespaces(); len(names) > 0 {
		t.Errorf("%q are left", names)
	}
}

// Without a stage, missing keys are added, and ranges count them right at each revision.
func TestRestoreMissingKeys(t *testing.T) {
	b := newBench(t)
	before := b.txn(put("newer", "2"), put("same", "1")).Revision
	b.do(Command{Guard: &Guard{Prefix: []byte("vault/"), Lock: []byte("lock")}})
	var keys []RestoredKey
	for _, key := range []string{"missing", "newer", "same", "vault/gold"} {
		keys = append(keys, RestoredKey{Key: []byte(key), Value: []byte("1"), Create: 1, Version: 5})
	}
	res := b.restore(Restore{Step: RestoreKeys, Keys: keys})
	if restored, kept, guarded := res.Restored(); restored != 2 || kept != 1 || guarded != 1 || len(res.Events) != 1 {
		t.Errorf("%d restored, %d kept, %d guarded: %+v", restored, kept, guarded, res)
	}
	if got := b.get(everything); got.Count != 3 || got.KVs[0].Version != 5 || got.KVs[0].Create != 1 {
		t.Errorf("%+v", got)
	}
	past := everything
	past.Revision, past.CountOnly = before, true
	if got := b.get(past); got.Count != 2 {
		t.Errorf("%d keys before the restore", got.Count)
	}
}

// Older releases read format 1 alone. They must refuse a restore, and read all other commands.
func TestRestoreHasItsOwnFormat(t *testing.T) {
	c := Command{Namespace: "ns", Restore: &Restore{Step: RestoreKeys, Stage: 3, Keys: []RestoredKey{
		{Key: []byte("k"), Value: []byte("v"), Create: 2, Version: 3, Lease: Lease{ID: 4, TTL: 5}},
	}}}
	entry := c.AppendTo(nil)
	if want := "\x02\x0a\x02ns\x02\x03\x00\x01\x01k\x01v\x04\x06\x08\x0a"; string(entry) != want {
		t.Errorf("%q, want %q", entry, want)
	}
	if got, err := DecodeCommand(entry); err != nil || !cmp.Equal(c, got) {
		t.Errorf("%+v, %v", got, err)
	}
	if err := checkFormat(entry, firstFormat); !errors.Is(err, ErrNewer) {
		t.Errorf("an older release: %v", err)
	}
	entry[0] = firstFormat
	if _, err := DecodeCommand(entry); !errors.Is(err, ErrBadCommand) {
		t.Errorf("in format 1, which older releases take for malformed: %v", err)
	}
}

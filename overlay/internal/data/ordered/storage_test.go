package ordered

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/store/disk"
	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/raftlog"
)

func newStorage(t *testing.T) *storage {
	t.Helper()
	d, err := disk.Open(t.Context(), "", disk.Options{Engine: disk.Memory, Shards: 4, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = d.Close() })
	return &storage{disk: d, shard: 1}
}

// Logs that were stored have to be read for ever.
func TestGolden(t *testing.T) {
	s := newStorage(t)
	s.gen = 3
	run := []raftlog.Entry{{Index: slots + 6, Term: 2, Data: []byte("y")}, {Index: slots + 7, Term: 2}}
	w := s.encodeHead(&raftlog.Head{Term: 1, Vote: 2, Commit: 3, StartIndex: 4, StartTerm: 5, Last: 6, Forces: 7})
	for _, tt := range []struct {
		name       string
		w          disk.Write
		key, value string
	}{
		{"head", w, "68", "0203" + "0000000000000001" + "0000000000000002" + "0000000000000003" + "0000000000000004" + "0000000000000005" + "0000000000000006" + "0000000000000007"},
		{"entry", s.appendEntries(nil, []raftlog.Entry{{Index: slots + 5, Term: 2, Data: []byte("x")}})[0], "6c0005", "0000000000004005" + "0000000000000002" + "78"},
		{"run", s.appendEntries(nil, run)[0], "6c0006", "8000000000004006" + "0000000000000002" + "0179" + "00"},
		{"state", stateWrite(3, mvcc.Change{Key: []byte("k"), Value: []byte("v")}), "73036b", "76"},
	} {
		if key, value := hex.EncodeToString(tt.w.Key), hex.EncodeToString(tt.w.Value); key != tt.key || value != tt.value {
			t.Errorf("%s is %s: %s, want %s: %s", tt.name, key, value, tt.key, tt.value)
		}
	}
}

func TestLoad(t *testing.T) {
	s := newStorage(t)
	s.gen = 2
	want := raftlog.Saved{Head: raftlog.Head{Term: 4, Vote: 1, Commit: slots + 1, StartIndex: slots - 2, StartTerm: 3, Last: slots + 2}}
	writes := []disk.Write{s.encodeHead(&want.Head)}
	for i := want.Head.StartIndex - 3; i <= want.Head.Last+1; i++ { // some before the start, and one that no longer counts
		e := raftlog.Entry{Index: i, Term: 4, Data: fmt.Append(nil, i)}
		writes = s.appendEntries(writes, []raftlog.Entry{e})
		if i > want.Head.StartIndex && i <= want.Head.Last {
			want.Entries = append(want.Entries, e)
		}
	}
	if err := s.write(t.Context(), writes); err != nil {
		t.Fatal(err)
	}
	again := storage{disk: s.disk, shard: 1}
	got, err := again.load(t.Context())
	if diff := cmp.Diff(want, got); err != nil || diff != "" || again.gen != 2 {
		t.Errorf("generation %d, %v (-want +got):\n%s", again.gen, err, diff)
	}
	if err := s.write(t.Context(), []disk.Write{{Key: []byte(headKey), Value: []byte{headFormat + 1}}}); err != nil {
		t.Fatal(err)
	}
	if _, err := again.load(t.Context()); err == nil {
		t.Error("read a head of another format")
	}
}

// A large change that has lost a part counts as damage, so that the replica is filled again from the others.
func TestLargeChangeLacksPart(t *testing.T) {
	s := newStorage(t)
	if err := s.put(t.Context(), []disk.Write{{Key: []byte(intentKey), Value: []byte{0, 0, 0, 1}}}); err != nil {
		t.Fatal(err)
	}
	if _, err := s.load(t.Context()); !isDamage(err) {
		t.Errorf("the error is %v", err)
	}
}

// A change that one batch does not take is carried out whole, also after a crash between its parts.
func TestLargeChange(t *testing.T) {
	s := newStorage(t)
	var writes []disk.Write
	for i := range byte(9) {
		writes = append(writes, disk.Write{Key: []byte{'s', 0, i}, Value: bytes.Repeat([]byte{i}, maxBatch)})
	}
	writes = append(writes, disk.Write{Key: []byte{'s', 0, 0}}, disk.Write{Key: []byte{'s', 0, 'e'}, Value: []byte{}})
	if s.disk.Fits(writes) {
		t.Fatal("one batch takes all")
	}
	if err := s.writeDown(t.Context(), writes); err != nil {
		t.Fatal(err)
	}
	again := storage{disk: s.disk, shard: 1}
	if _, err := again.load(t.Context()); err != nil {
		t.Fatal(err)
	}
	got := map[string]int{}
	if err := s.disk.WalkValues(1, nil, nil, func(key, value []byte) bool {
		got[string(key)] = len(value)
		return true
	}); err != nil {
		t.Fatal(err)
	}
	want := map[string]int{"s\x00e": 0}
	for i := range byte(8) {
		want[string([]byte{'s', 0, i + 1})] = maxBatch
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// A log waits while the disk's queue is full. It could not go on without its writes.
func TestBusyDisk(t *testing.T) { bubble.Run(t, testBusyDisk) }

func testBusyDisk(t *testing.T) {
	s := newStorage(t)
	resume, err := s.disk.Stall() // a disk that works may empty the queue as fast as it is filled
	if err != nil {
		t.Fatal(err)
	}
	defer resume()
	w := []disk.Write{{Key: []byte("k"), Value: make([]byte, maxBatch)}}
	for {
		if _, err := s.disk.QueueBatch(2, w, true); errors.Is(err, disk.ErrBusy) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
	}
	time.AfterFunc(10*queuePause, resume)
	if err := s.put(t.Context(), w); err != nil {
		t.Fatal(err)
	}
}

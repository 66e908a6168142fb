package disk

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// recoverHome returns a store's folder as it is when a commit is in the journal and its large value, k/a at clock
// 2, is written and not synced; and as it is when the commit was answered. Clock 1 of all was answered before.
func recoverHome(t *testing.T) (home *home, before, after string) {
	if !journaled {
		t.Skip("there is no journal")
	}
	h := valueLogHome(t, Badger4)
	h.o.Segment = 0
	before, after = t.TempDir(), t.TempDir()
	second := false
	h.o.step = func(step string) error {
		if second && step == "flush" {
			second = false
			copyFolder(t, h.dir, before)
		}
		return nil
	}
	s := h.open()
	h.putLarge(s, "k/a", 1)
	h.putLarge(s, "k/c", 1)
	shard, small := record("k/b", 1, "1")
	h.apply(s, shard, small)
	second = true
	puts := make([]Put, 2)
	puts[0].Shard, puts[0].Record = record("k/a", 2, largeValue("k/a", 2))
	puts[1].Shard, puts[1].Record = record("k/b", 2, "2")
	s.QueueMany(puts)
	for i := range puts {
		if _, err := puts[i].Ticket.Wait(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	copyFolder(t, h.dir, after)
	s.Crash()
	<-s.Gone()
	h.o.step = nil
	return h, before, after
}

// lastEntry returns the segment of a folder, and where the entry of its last value begins and ends.
func lastEntry(t *testing.T, dir string) (path string, head, end int64) {
	t.Helper()
	path = segmentPath(filepath.Join(dir, valueLogDir), 1)
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	shard, b := record("k/a", 2, largeValue("k/a", 2))
	return path, info.Size() - int64(len(appendEntry(b, recordKey(shard, "k", "a"), len(b)))), info.Size()
}

// unwritten has a part of a file be as if it had not reached the disk.
func unwritten(t *testing.T, path string, from, n int64) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err == nil {
		_, err = f.WriteAt(make([]byte, n), from)
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
}

// Whatever of a large value is on disk when the power goes, and its commit in the journal: the commit is there as a
// whole, or nothing of it is.
func TestLostAbreast(t *testing.T) {
	t.Parallel()
	h, before, _ := recoverHome(t)
	for name, c := range map[string]struct {
		lose func(path string, head, end int64)
		kept bool
	}{
		"nothing":   {func(string, int64, int64) {}, true},
		"beginning": {func(path string, head, _ int64) { unwritten(t, path, head, 100) }, false},
		"mark":      {func(path string, head, _ int64) { unwritten(t, path, head, 8) }, false},
		"middle":    {func(path string, head, end int64) { unwritten(t, path, (head+end)/2, 1) }, false},
		"end": {func(path string, _, end int64) {
			if err := os.Truncate(path, end-1); err != nil {
				t.Fatal(err)
			}
		}, false},
		"all": {func(path string, head, _ int64) {
			if err := os.Truncate(path, head); err != nil {
				t.Fatal(err)
			}
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			h := &home{t: t, dir: t.TempDir(), o: h.o}
			copyFolder(t, before, h.dir)
			path, head, end := lastEntry(t, h.dir)
			c.lose(path, head, end)
			clock := 1
			if c.kept {
				clock = 2
			}
			for range 2 { // it does not come back
				s := h.open()
				h.want(s, "k/a", largeValue("k/a", clock))
				h.want(s, "k/b", string('0'+rune(clock)))
				h.want(s, "k/c", largeValue("k/c", 1))
				checkTotals(t, s)
				a := s.engine.(*splitEngine).valueLog
				if key, _, ok := a.entry(a.segments[1], head); c.kept && (!ok || key != recordKey(shardFor("k/a"), "k", "a")) {
					t.Errorf("the entry is that of %q", key)
				}
				s.Crash()
				<-s.Gone()
			}
			s := h.open()
			for _, full := range []string{"k/a", "k/d"} {
				h.putLarge(s, full, 3)
			}
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
			s = h.open()
			for _, full := range []string{"k/a", "k/d"} {
				h.want(s, full, largeValue(full, 3))
			}
			checkTotals(t, s)
		})
	}
}

// A commit that is known to have been answered is not taken back when a value of it is damaged: that is reported.
func TestAnsweredAbreast(t *testing.T) {
	h, _, after := recoverHome(t)
	h.dir = after
	path, head, end := lastEntry(t, h.dir)
	unwritten(t, path, (head+end)/2, 1)
	s := h.open()
	h.want(s, "k/b", "2")
	if _, _, err := s.Get(shardFor("k/a"), "k", "a"); !errors.Is(err, ErrCorrupt) {
		t.Errorf("get: %v", err)
	}
}

// Where the value log cannot be synced the write has failed, though it is in the journal, and nothing comes after it there
// before that was looked at.
func TestFailedAbreast(t *testing.T) {
	h := valueLogHome(t, Badger4)
	fail := false
	h.o.step = func(step string) error {
		if fail && step == "flush" {
			return syscall.EIO
		}
		return nil
	}
	s := h.open()
	h.putLarge(s, "k/a", 1)
	fail = true
	shard, b := record("k/a", 2, largeValue("k/a", 2))
	if _, err := s.Apply(t.Context(), shard, b); !errors.Is(err, syscall.EIO) {
		t.Fatalf("put: %v", err)
	}
	if journaled {
		j := badger4Of(s.committer.engine).applier.journal
		frame := newFrame(nil)
		if err := j.append(frame, 0, 0, nil); !errors.Is(err, errJournal) {
			t.Errorf("the journal goes on: %v", err)
		}
	}
	h.want(s, "k/a", largeValue("k/a", 1))
	fail = false
	if _, err := s.Apply(t.Context(), shard, b); err != nil {
		t.Fatal(err)
	}
	h.want(s, "k/a", largeValue("k/a", 2))
}

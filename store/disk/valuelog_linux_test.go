package disk

import (
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
)

// Room is set aside for the segment that is written, and given back when it is full or closed.
func TestValueLogGivesBack(t *testing.T) {
	diskEngines(t, func(t *testing.T, h *home) {
		h.o.Segment = 1 << 20
		s := h.open()
		beyond := func() (n int64) { // bytes that files take beyond their length, but for what a block is rounded up by
			for _, path := range h.segments() {
				info, err := os.Stat(path)
				if err != nil {
					t.Fatal(err)
				}
				if sys, ok := info.Sys().(*syscall.Stat_t); ok {
					n += max(0, sys.Blocks*512-info.Size()-4<<10)
				}
			}
			return n
		}
		h.putLarge(s, "k/0", 1)
		set := beyond()
		if set == 0 {
			t.Skip("the file system sets no room aside")
		}
		for i := range 60 {
			h.putLarge(s, fmt.Sprint("k/", i), 2)
		}
		if n := beyond(); n > set {
			t.Errorf("%d bytes are set aside for %d segments, %d for the first", n, len(h.segments()), set)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		if n := beyond(); n > 0 {
			t.Errorf("%d bytes are set aside for a store that is closed", n)
		}
		s = h.open()
		for i := range 60 {
			h.want(s, fmt.Sprint("k/", i), largeValue(fmt.Sprint("k/", i), 2))
		}
	})
}

// A value log that closes late, when another one has the folder already, cuts nothing off.
func TestValueLogClosesLate(t *testing.T) {
	dir, o := t.TempDir(), Options{}.withDefaults()
	appended := func(a *valueLog, key string) pointer {
		value := make([]byte, minLargeRecord)
		p, err := a.append(0, key, value, crc32.Checksum(value, castagnoli))
		if err == nil {
			err = errors.Join(a.writeOut(), a.flush())
		}
		if err != nil {
			t.Fatal(err)
		}
		a.addLive(p, len(key))
		return p
	}
	old, err := openValueLog(dir, o)
	if err != nil {
		t.Fatal(err)
	}
	first := appended(old, "/r/a")
	next, err := openValueLog(dir, o)
	if err != nil {
		t.Fatal(err)
	}
	defer next.close()
	next.countPointer(first, len("/r/a"))
	next.endCount(0)
	second := appended(next, "/r/b")
	old.close()
	if second.segment != first.segment {
		t.Fatal("they write different segments")
	}
	if _, err := next.read(second, nil); err != nil {
		t.Error(err)
	}
}

// noFiles has this process open no more files, until the function that it returns is called.
func noFiles(t *testing.T) (again func()) {
	t.Helper()
	var was syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &was); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: 0, Max: was.Max}); err != nil {
		t.Fatal(err)
	}
	again = sync.OnceFunc(func() {
		if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &was); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(again)
	return again
}

// A large record whose file does not open, as the process has too many, is not taken for damaged: an older one does not
// take its place, and it is not left out where records are counted.
func TestValueLogTooManyFiles(t *testing.T) {
	diskEngines(t, func(t *testing.T, h *home) {
		s := h.open()
		const full = "k/0"
		h.putLarge(s, full, 2)
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		s = h.open() // no segment is open yet
		again := noFiles(t)
		shard, old := record(full, 1, "old")
		o, err := s.Apply(t.Context(), shard, old)
		if o.Stored || !errors.Is(err, syscall.EMFILE) {
			t.Errorf("an older record: %+v, %v", o, err)
		}
		if p, err := s.Scan(shard, Query{}); len(p.Corrupt) > 0 || !errors.Is(err, syscall.EMFILE) {
			t.Errorf("scan: %+v, %v", p, err)
		}
		again()
		h.want(s, full, largeValue(full, 2))
	})
}

// Totals that could not be counted anew are not kept when the store closes.
func TestTotalsInDoubt(t *testing.T) {
	diskEngines(t, func(t *testing.T, h *home) {
		h.o.Shards, h.o.Segment = 1, minLargeRecord // a segment for each
		s := h.open()
		put := func(full string, clock int, value string) {
			t.Helper()
			_, b := record(full, clock, value)
			h.apply(s, 0, b)
		}
		put("k/0", 1, largeValue("k/0", 1))
		put("k/1", 1, largeValue("k/1", 1))
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		if err := os.Truncate(h.segments()[0], 1000); err != nil {
			t.Fatal(err)
		}
		s = h.open()
		if _, _, err := s.Get(0, "k", "0"); !errors.Is(err, ErrCorrupt) { // opens the file
			t.Fatal(err)
		}
		again := noFiles(t)
		put("k/0", 2, "healed")
		again()
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		checkTotals(t, h.open())
	})
}

// A process with too many files open does not find its store damaged: all of it would be set aside.
func TestVerifyTooManyFiles(t *testing.T) {
	again := noFiles(t)
	err := verifyTables(t.TempDir(), []uint64{1}, nil)
	if again(); !errors.Is(err, syscall.EMFILE) || errors.Is(err, ErrCorrupt) {
		t.Errorf("verify tables: %v", err)
	}
	// So Badger 4 puts it.
	err = errors.New("Error while opening key registry. err: open badger4/KEYREGISTRY: too many open files")
	if err := classify(err, ""); errors.Is(err, ErrCorrupt) {
		t.Error(err)
	}
}

// A folder that cannot be listed is not an empty one.
func TestTooManyFilesToList(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "00000001.seg"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	again := noFiles(t)
	names, err := filesIn(dir, ".seg")
	again()
	if !errors.Is(err, syscall.EMFILE) {
		t.Errorf("%q, %v", names, err)
	}
}

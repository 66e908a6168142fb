package disk

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/chorus-net/chorus/internal/dev/tier"
)

func TestReadOnly(t *testing.T) {
	if os.Getuid() == 0 {
		dir := t.TempDir()
		if err := unix.Mount("none", dir, "tmpfs", 0, "size=1m"); err != nil {
			t.Skip("cannot mount a file system here: ", err)
		}
		t.Cleanup(func() { unix.Unmount(dir, unix.MNT_DETACH) })
		if err := unix.Mount("none", dir, "tmpfs", unix.MS_REMOUNT|unix.MS_RDONLY, ""); err != nil {
			t.Fatal(err)
		}
		_, err := Open(t.Context(), dir, Options{})
		if !errors.Is(err, ErrReadOnly) {
			t.Fatalf("open on a read-only file system: %v", err)
		}
		return
	}
	dir := t.TempDir()
	if err := os.Chmod(dir, 0o500); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(t.Context(), dir, Options{}); !errors.Is(err, ErrReadOnly) {
		t.Fatalf("open in a folder without permission: %v", err)
	}
}

// A file system that its own records fill up: writes are refused, reads and
// states of shards go on, and when there is space writes do again.
func TestFullDisk(t *testing.T) {
	for _, engine := range []Engine{Badger4, Badger} {
		t.Run(string(engine), func(t *testing.T) {
			dir := smallDisk(t)
			h := &home{t: t, dir: filepath.Join(dir, "store"), o: Options{Engine: engine, Shards: testShards}}
			s := h.open()
			shard, b := record("first", 1, "value")
			h.apply(s, shard, b)

			acknowledged, refused := 0, error(nil)
			for ; refused == nil; acknowledged++ {
				shard, b := record(fmt.Sprint("fill/", acknowledged), 1, strings.Repeat("x", 200<<10))
				_, refused = s.Apply(t.Context(), shard, b)
			}
			acknowledged--
			if !errors.Is(refused, ErrFull) || acknowledged < 50 {
				t.Fatalf("after %d records: %v", acknowledged, refused)
			}
			h.want(s, "first", "value")
			if err := s.SaveState(t.Context(), 1, []byte("state")); err != nil {
				t.Fatalf("save state on a nearly full disk: %v", err)
			}

			enlarge(t, dir)
			_, b = record("first", 2, "again")
			h.apply(s, shard, b)
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
			s = h.open()
			h.want(s, "first", "again")
			if n := s.Totals().Live; n != int64(acknowledged+1) {
				t.Fatalf("%d records, want %d", n, acknowledged+1)
			}
		})
	}
}

// A file system that others fill to the brim: records are refused, reads go on, and
// when there is space writes do again. Badger 4 takes small changes until its log is full.
func TestDiskThatOthersFill(t *testing.T) {
	for _, engine := range []Engine{Badger4, Badger} {
		t.Run(string(engine), func(t *testing.T) {
			dir := smallDisk(t)
			h := &home{t: t, dir: filepath.Join(dir, "store"), o: Options{Engine: engine, Shards: testShards}}
			s := h.open()
			shard, b := record("first", 1, "value")
			h.apply(s, shard, b)
			if err := s.SaveState(t.Context(), 1, []byte("state")); err != nil {
				t.Fatal(err)
			}

			ballast := filepath.Join(dir, "ballast")
			fill(t, ballast)
			if _, err := s.Apply(t.Context(), shard, b); !errors.Is(err, ErrFull) {
				t.Fatalf("apply on a full disk: %v", err)
			}
			last := useUpHeadroom(t, s)
			if took := last > 0; took != (engine == Badger4) {
				t.Fatalf("%d values were taken on a full disk", last)
			}
			h.want(s, "first", "value")

			if err := os.Remove(ballast); err != nil {
				t.Fatal(err)
			}
			enlarge(t, dir)
			_, b = record("first", 2, "again")
			h.apply(s, shard, b)
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
			s = h.open()
			h.want(s, "first", "again")
			if names, err := s.ListMeta(""); err != nil || len(names) != last {
				t.Errorf("%d values of %d are there: %v", len(names), last, err)
			}
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// useUpHeadroom saves named values on a full disk until they are refused, and returns how many were taken. The engine gets all
// of them before it returns.
func useUpHeadroom(t *testing.T, s *Store) (taken int) {
	t.Helper()
	for ; ; taken++ {
		if err := s.PutMeta(t.Context(), fmt.Sprint(taken), make([]byte, 16<<10)); errors.Is(err, ErrFull) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Flush(t.Context()); err != nil {
		t.Fatal(err)
	}
	if s.TakesBatches() {
		t.Error("it takes batches when it takes no named values")
	}
	return taken
}

// Each log of a memtable has its blocks before it is written to, also those that Badger begins later.
func TestLogsHaveBlocks(t *testing.T) {
	dir := t.TempDir()
	if !writesInPlace(dir) {
		t.Skip("this file system is not known to write in place")
	}
	h := &home{t: t, dir: dir, o: Options{Engine: Badger4, Shards: testShards, NoSync: true}}
	s := h.open()
	defer end(s)
	seen := make(map[string]bool)
	for i := 0; len(seen) < 3; i++ {
		if err := errors.Join(s.PutMeta(t.Context(), fmt.Sprint(i), make([]byte, 256<<10)), s.Flush(t.Context())); err != nil {
			t.Fatal(err)
		}
		log, err := newest(filepath.Join(dir, string(Badger4)), ".mem")
		if err != nil {
			t.Fatal(err)
		}
		seen[log] = true
		if has, err := allocated(log); err != nil || has < logBytes {
			t.Fatalf("%s has %d bytes of blocks: %v", log, has, err)
		}
	}
}

// A file of the engine that may not be opened is no damage.
func TestFileNotReadable(t *testing.T) {
	for _, engine := range []Engine{Badger4, Badger} {
		h := &home{t: t, dir: t.TempDir(), o: Options{Engine: engine, Shards: testShards}}
		s := h.open()
		shard, b := record("first", 1, "value")
		h.apply(s, shard, b)
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		files, err := filesIn(filepath.Join(h.dir, string(engine)), "")
		if err != nil || len(files) == 0 {
			t.Fatal(files, err)
		}
		for _, path := range files {
			if err := os.Chmod(path, 0); err != nil {
				t.Fatal(err)
			}
			if err := openWithoutPrivileges(t.Context(), h); !errors.Is(err, ErrReadOnly) || errors.Is(err, ErrCorrupt) {
				t.Errorf("%s: %v", path, err)
			}
			if err := os.Chmod(path, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		s = h.open()
		h.want(s, "first", "value")
		end(s)
	}
}

// openWithoutPrivileges opens and closes a store on a thread that has to obey the permissions of files, even as root.
func openWithoutPrivileges(ctx context.Context, h *home) error {
	result := make(chan error)
	go func() {
		runtime.LockOSThread() // the thread ends with the goroutine
		var none [2]unix.CapUserData
		if err := unix.Capset(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &none[0]); err != nil {
			result <- err
			return
		}
		s, err := Open(ctx, h.dir, h.o)
		if err == nil {
			err = s.Close()
		}
		result <- err
	}()
	return <-result
}

// Writes are refused when less is free than a compaction may take, however small the reserve.
func TestRoomToCompact(t *testing.T) {
	dir := smallDisk(t)
	h := &home{t: t, dir: filepath.Join(dir, "store"), o: Options{Engine: Badger4, Shards: testShards, Reserve: 1, NoSync: true}}
	s := h.open()
	for i := range 100 {
		shard, b := record(fmt.Sprint("fill/", i), 1, strings.Repeat("x", 20<<10))
		h.apply(s, shard, b)
	}
	if err := s.Close(); err != nil { // which makes a table of them
		t.Fatal(err)
	}
	s = h.open()
	needs, _ := s.engine.needs()
	if needs <= openReserve {
		t.Fatalf("the engine needs %d bytes, although it has a table", needs)
	}
	// leave has so many bytes more free than the engine needs, or less, and writes.
	leave := func(more int64) error {
		t.Helper()
		ballast := filepath.Join(dir, "ballast")
		free, _ := s.Free()
		if err := os.WriteFile(ballast, make([]byte, free-needs-more), 0o600); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * roomCheckInterval) // or it is not looked at again
		shard, b := record("last", 1, "value")
		_, err := s.Apply(t.Context(), shard, b)
		return errors.Join(err, os.Remove(ballast))
	}
	if err := leave(-1 << 20); !errors.Is(err, ErrFull) {
		t.Errorf("with less than a compaction takes: %v", err)
	}
	if err := leave(1 << 20); err != nil {
		t.Errorf("with more than a compaction takes: %v", err)
	}
}

// smallDisk mounts a small file system, until the test has ended.
func smallDisk(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	if err := unix.Mount("none", dir, "tmpfs", 0, "size=220m"); err != nil {
		t.Skip("cannot mount a file system here: ", err)
	}
	t.Cleanup(func() { unix.Unmount(dir, unix.MNT_DETACH) })
	return dir
}

// enlarge gives the file system of smallDisk room to spare.
func enlarge(t *testing.T, dir string) {
	t.Helper()
	if err := unix.Mount("none", dir, "tmpfs", unix.MS_REMOUNT, "size=600m"); err != nil {
		t.Fatal(err)
	}
}

// On a full disk a store does not open, and one that is open closes as a crash
// would close it, since there is no room to tidy up. Nothing is lost.
func TestCloseOnFullDisk(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	for _, engine := range []Engine{Badger4, Badger} {
		t.Run(string(engine), func(t *testing.T) {
			dir := smallDisk(t)
			h := &home{t: t, dir: filepath.Join(dir, "store"), o: Options{Engine: engine, Shards: testShards}}
			_, lines, tell := startChild(t, engine, h.dir, "closes")
			if !lines.Scan() || lines.Text() != "put <nil>" {
				t.Fatalf("child said %q", lines.Text())
			}
			ballast := filepath.Join(dir, "ballast")
			fill(t, ballast)
			fmt.Fprintln(tell)
			if !lines.Scan() || !strings.HasPrefix(lines.Text(), "closed true ") {
				t.Fatalf("child said %q", lines.Text())
			}
			for lines.Scan() { // until it has ended
			}
			if _, err := Open(t.Context(), h.dir, h.o); !errors.Is(err, ErrFull) {
				t.Fatalf("open on a full disk: %v", err)
			}
			if err := os.Remove(ballast); err != nil {
				t.Fatal(err)
			}
			s := h.open()
			h.want(s, "child", "value")
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// fill writes to path until the file system takes no more.
func fill(t *testing.T, path string) {
	t.Helper()
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for b := make([]byte, 1<<20); ; {
		if _, err := f.Write(b); errors.Is(err, syscall.ENOSPC) {
			return
		} else if err != nil {
			t.Fatal(err)
		}
	}
}

// The short journal of an earlier release stays short while the disk is nearly full, and grows when there is room.
func TestJournalGrowsWithRoom(t *testing.T) {
	dir := smallDisk(t)
	h := &home{t: t, dir: filepath.Join(dir, "store"), o: Options{Engine: Badger4, Shards: testShards}}
	s := h.open()
	shard, b := record("first", 1, "value")
	h.apply(s, shard, b)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	files, err := filesIn(filepath.Join(h.dir, journalDir), "")
	if err != nil || len(files) != 2 {
		t.Fatal(files, err)
	}
	if err := errors.Join(os.Truncate(files[0], shortJournal), os.Truncate(files[1], shortJournal)); err != nil {
		t.Fatal(err)
	}
	opensWith := func(size int64) {
		t.Helper()
		s := h.open()
		h.want(s, "first", "value")
		if info, err := os.Stat(files[0]); err != nil || info.Size() != size {
			t.Errorf("journal: %+v, %v; want %d bytes", info, err, size)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
	free, _ := freeBytes(dir)
	if err := os.WriteFile(filepath.Join(dir, "ballast"), make([]byte, free-openReserve-1<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	opensWith(shortJournal)
	enlarge(t, dir)
	opensWith(journalSize)
}

package disk

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// A log that ends in the middle of a write that was not acknowledged opens; one whose end
// is gone, or that is damaged before later writes, does not pretend that it ended there.
func TestDamagedLog(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("takes ten seconds or more under the race detector")
	}
	for _, engine := range []Engine{Badger4, Badger} {
		t.Run(string(engine), func(t *testing.T) {
			// A log as a killed process leaves it: copied while the store is open.
			live := &home{t: t, dir: t.TempDir(), o: Options{Engine: engine, Shards: testShards}}
			s := live.open()
			const records = 20
			for i := range records {
				shard, b := record(fmt.Sprint("k/", i), 1, strings.Repeat(fmt.Sprint(i), 50))
				live.apply(s, shard, b)
			}
			copyTo := func(damage func(log []byte) []byte) *home {
				h := &home{t: t, dir: t.TempDir(), o: live.o}
				copyFolder(t, live.dir, h.dir)
				for _, log := range [][2]string{{journalDir, "-0"}, {string(Badger), ".vlog"}} {
					path, err := newest(filepath.Join(h.dir, log[0]), log[1])
					if errors.Is(err, fs.ErrNotExist) {
						continue
					} else if err != nil {
						t.Fatal(err)
					}
					log, err := os.ReadFile(path)
					if err != nil || !bytes.Contains(log, []byte("/r/")) {
						continue // not where this engine logs
					}
					if err := os.WriteFile(path, damage(log), 0o600); err != nil {
						t.Fatal(err)
					}
					return h
				}
				t.Fatal("no log")
				return nil
			}

			s = copyTo(func(log []byte) []byte { return log }).open()
			if n := s.Totals().Live; n != records {
				t.Fatalf("undamaged: %d records, want %d", n, records)
			}
			// Badger 1.6 does not open. Badger 4 has the records from its own log, or doubts about all.
			noticed := func(h *home, what string) {
				s, err := Open(t.Context(), h.dir, h.o)
				if err == nil {
					defer end(s)
				}
				if engine == Badger && !errors.Is(err, ErrCorrupt) || engine == Badger4 && (err != nil || s.Totals().Live != records && len(s.Doubts()) != 3*testShards) {
					t.Fatalf("%s: %v", what, err)
				}
			}
			for _, cut := range []int{1, 30, 100, 200} {
				short := func(log []byte) []byte { return log[:len(bytes.TrimRight(log, "\x00"))-cut] }
				noticed(copyTo(short), fmt.Sprintf("cut by %d, of what is known to have been synced", cut))
				h := copyTo(short)
				if err := os.Remove(filepath.Join(h.dir, committedFile)); err != nil { // as if it had not been
					t.Fatal(err)
				}
				s = h.open()
				if n := s.Totals().Live; n < records-1 { // the engine may have the last one from before
					t.Fatalf("cut by %d: %d records, want all but the last of %d", cut, n, records)
				}
			}
			for _, at := range []int{30, 300, 2000} {
				noticed(copyTo(func(log []byte) []byte { log[at] ^= 0x10; return log }), fmt.Sprintf("byte %d flipped", at))
			}
		})
	}
}

// What Badger 4 has in its own logs is in the journal, too, until they are synced.
func TestHarmedLogIsMadeGood(t *testing.T) {
	live := &home{t: t, dir: t.TempDir(), o: Options{Engine: Badger4, Shards: testShards}}
	s := live.open()
	const records = 20
	for i := range records {
		shard, b := record(fmt.Sprint("k/", i), 1, strings.Repeat(fmt.Sprint(i), 50))
		live.apply(s, shard, b)
	}
	if err := badger4Of(s.engine).applier.drain(); err != nil { // Badger has them
		t.Fatal(err)
	}
	for _, at := range []int{30, 300, 2000} {
		h := &home{t: t, dir: t.TempDir(), o: live.o}
		copyFolder(t, live.dir, h.dir)
		path, err := newest(filepath.Join(h.dir, string(Badger4)), ".mem")
		if err != nil {
			t.Fatal(err)
		}
		log, err := os.ReadFile(path)
		if err != nil || !bytes.Contains(log, []byte("/r/")) {
			t.Fatalf("no records in %s: %v", path, err)
		}
		clear(log[at : at+64])
		if err := os.WriteFile(path, log, 0o600); err != nil {
			t.Fatal(err)
		}
		if n := h.open().Totals().Live; n != records {
			t.Errorf("harmed at byte %d: %d records, want %d", at, n, records)
		}
	}
}

// What is left of a log whose records are in a table harms nobody.
func TestPiecesOfALog(t *testing.T) {
	h := &home{t: t, dir: t.TempDir(), o: Options{Engine: Badger4, Shards: testShards}}
	s := h.open()
	const records = 20
	for i := range records {
		shard, b := record(fmt.Sprint("k/", i), 1, strings.Repeat(fmt.Sprint(i), 1000))
		h.apply(s, shard, b)
	}
	path, err := newest(filepath.Join(h.dir, string(Badger4)), ".mem")
	if err != nil {
		t.Fatal(err)
	}
	log, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil { // which makes a table of it
		t.Fatal(err)
	}
	if tables, err := filepath.Glob(filepath.Join(h.dir, string(Badger4), "*.sst")); len(tables) == 0 {
		t.Fatalf("no table: %v", err)
	}
	clear(log[badger4LogHead : 4<<10])
	if err := os.WriteFile(path, log, 0o600); err != nil {
		t.Fatal(err)
	}
	if n := h.open().Totals().Live; n != records {
		t.Errorf("%d records, want %d", n, records)
	}
}

// copyFolder copies a folder as a killed process would leave it. An engine may be
// at work there: a copy during which files came, went or changed is made again.
func copyFolder(t *testing.T, from, to string) {
	t.Helper()
	for range 100 {
		before := files(t, from)
		err := os.CopyFS(to, os.DirFS(from))
		if maps.Equal(before, files(t, from)) {
			if err != nil {
				t.Fatal(err)
			}
			return
		}
		if err := errors.Join(os.RemoveAll(to), os.Mkdir(to, 0o700)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Millisecond)
	}
	t.Fatalf("%s never stands still", from)
}

// files returns the sizes and times of all files below a folder.
func files(t *testing.T, dir string) map[string]string {
	t.Helper()
	found := make(map[string]string)
	err := filepath.WalkDir(dir, func(path string, entry os.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := entry.Info()
		if errors.Is(err, os.ErrNotExist) {
			return nil // removed meanwhile
		}
		if err != nil {
			return err
		}
		found[path] = fmt.Sprint(info.Size(), info.ModTime())
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

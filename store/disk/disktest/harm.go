package disktest

import (
	"bytes"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
)

// Kind is a way in which a disk harms a file.
type Kind string

// These are the kinds of harm.
const (
	Flip   Kind = "flip"   // one bit
	Smear  Kind = "smear"  // three bytes in a row change
	Zero   Kind = "zero"   // a sector of 512 bytes
	Cut    Kind = "cut"    // the end is gone
	Delete Kind = "delete" // the file is gone
)

// Kinds has all kinds of harm.
var Kinds = []Kind{Flip, Smear, Zero, Cut, Delete}

// Harm flips a bit of a file below dir, or cuts its end off, and returns what it did. The
// file, the place and which of both it is are drawn from rng.
func Harm(t testing.TB, rng *rand.Rand, dir string) string {
	t.Helper()
	files := Files(t, dir)
	return HarmFile(t, rng, files[rng.IntN(len(files))], []Kind{Cut, Flip}[rng.IntN(2)])
}

// Files returns the paths of the files below dir that are not empty.
func Files(t testing.TB, dir string) (files []string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return err
		}
		if info, err := e.Info(); err == nil && info.Size() > 0 {
			files = append(files, path)
		}
		return nil
	})
	if err != nil || len(files) == 0 {
		t.Fatalf("files of %s: %d, %v", dir, len(files), err)
	}
	return files
}

// HarmFile harms a file in place, and returns what it did. The place is drawn from rng. A log counts up to its last byte that is not
// zero, as engines make it longer ahead of time.
func HarmFile(t testing.TB, rng *rand.Rand, path string, kind Kind) string {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	used := max(len(bytes.TrimRight(b, "\x00")), 1)
	at := rng.IntN(used)
	switch kind {
	case Flip:
		_, err = f.WriteAt([]byte{b[at] ^ 1<<rng.IntN(8)}, int64(at))
	case Smear:
		part := b[at:min(at+3, len(b))]
		for i := range part {
			part[i] ^= byte(1 + rng.IntN(255))
		}
		_, err = f.WriteAt(part, int64(at))
	case Zero:
		at &^= 511
		_, err = f.WriteAt(make([]byte, min(512, len(b)-at)), int64(at))
	case Cut:
		err = f.Truncate(int64(at))
	case Delete:
		err = os.Remove(path)
	}
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("%s at %d of %d in %s", kind, at, used, filepath.Base(path))
}

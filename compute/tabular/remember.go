package tabular

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// maxKept is how many bytes the folder of remembered files may have. Those that were used last stay.
const maxKept = 20 << 30

// recall returns the scan of a file: from the cache if the same content was scanned with the same options before.
func recall(ctx context.Context, path, format string, o Options, cache string) (*scan, error) {
	if cache == "" || o.Bad != nil {
		return scanFile(ctx, path, format, o)
	}
	hash, err := hashFile(ctx, path, o)
	if err != nil {
		return nil, err
	}
	name := filepath.Join(cache, keyOf(hash, o.fingerprint(format))+".scan")
	if b, err := os.ReadFile(name); err == nil {
		var s scan
		if json.Unmarshal(b, &s) == nil && s.Hash == hash && len(s.Columns) == len(s.Names) {
			s.foreign = s.Encoding != "UTF-8"
			touch(name)
			return &s, nil
		}
	}
	s, err := scanFile(ctx, path, format, o)
	if err != nil {
		return nil, err
	}
	b, err := json.Marshal(s)
	if err != nil {
		return nil, err
	}
	return s, writeWhole(name, func(w io.Writer) error {
		_, err := w.Write(b)
		return err
	})
}

// fingerprint returns the options that decide what a scan finds, as a text.
func (o Options) fingerprint(format string) string {
	const version = 10 // of what a scan holds, and of the rules by which it is made
	return fmt.Sprintf("%d %q %q %q", version, []string{format, o.Encoding, o.Separator, o.Quote, o.Header, o.Totals}, o.Null, o.textColumns())
}

// keyOf returns a name for what was made of a content in one way.
func keyOf(hash [32]byte, way string) string {
	key := sha256.Sum256(append(hash[:], way...))
	return hexOf(key[:16])
}

// Hash returns a name for the content of a file.
func Hash(ctx context.Context, path string) (string, error) {
	sum, err := hashFile(ctx, path, Options{})
	return hexOf(sum[:]), err
}

// hashFile returns the SHA-256 of a file, as far as the options have it read.
func hashFile(ctx context.Context, path string, o Options) (sum [32]byte, err error) {
	f, err := os.Open(path)
	if err != nil {
		return sum, err
	}
	defer f.Close()
	h, r := sha256.New(), io.TeeReader(upTo(f, o.size), &meter{tell: o.tell, path: path})
	for err == nil && ctx.Err() == nil {
		_, err = io.CopyN(h, r, 64<<20)
	}
	if err != nil && !errors.Is(err, io.EOF) {
		return sum, err
	}
	return [32]byte(h.Sum(nil)), ctx.Err()
}

// writeWhole makes a file that other processes see whole or not at all.
func writeWhole(name string, write func(io.Writer) error) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		return err
	}
	f, err := os.CreateTemp(filepath.Dir(name), ".new-*")
	if err != nil {
		return err
	}
	err = errors.Join(write(f), f.Close())
	if err == nil {
		err = os.Rename(f.Name(), name)
	}
	if err != nil {
		_ = os.Remove(f.Name())
	}
	return err
}

// touch marks a file as used now.
func touch(name string) {
	now := time.Now()
	_ = os.Chtimes(name, now, now)
}

// prune removes the files that were used longest ago, until what is left has at most so many bytes. It leaves files
// alone that were used in the last hour, as another process may be about to open them.
func prune(folder string, most int64) {
	entries, err := os.ReadDir(folder)
	if err != nil {
		return
	}
	var files []fs.FileInfo
	total := int64(0)
	for _, e := range entries {
		if info, err := e.Info(); err == nil && info.Mode().IsRegular() {
			files = append(files, info)
			total += info.Size()
		}
	}
	slices.SortFunc(files, func(a, b fs.FileInfo) int { return a.ModTime().Compare(b.ModTime()) })
	for _, info := range files {
		if total <= most || time.Since(info.ModTime()) < time.Hour {
			return
		}
		if os.Remove(filepath.Join(folder, info.Name())) == nil {
			total -= info.Size()
		}
	}
}

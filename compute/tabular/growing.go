package tabular

import (
	"bytes"
	"context"
	"io"
	"os"
	"time"
)

const (
	// quietTime is how long a file must not have grown until a last line without a line end counts as whole.
	quietTime = 100 * time.Millisecond
	// leastBuffer is how many bytes a program writes at a time if it does not write whole lines. Nobody waits for a smaller file.
	leastBuffer = 4096
)

// remembered returns the scan of the bytes that a file has now. A program may go on appending to the file: what it adds
// does not count, and neither does a last line that it has not finished yet.
func remembered(ctx context.Context, path, format string, o Options, cache string) (*scan, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	size := info.Size()
	s, err := recall(ctx, path, format, o.upTo(size), cache)
	if whole := finishedLines(path, info); whole < size && ctx.Err() == nil {
		size = whole
		s, err = recall(ctx, path, format, o.upTo(size), cache)
	}
	if err != nil {
		return nil, err
	}
	s.size = size
	return s, nil
}

// finishedLines returns how many of the bytes that a file had are whole lines, if the file has grown since. Otherwise it returns
// the number of all these bytes, as it does for a file whose bytes do not show its lines.
func finishedLines(path string, was os.FileInfo) int64 {
	size := was.Size()
	if !was.Mode().IsRegular() || size < 2 {
		return size
	}
	f, err := os.Open(path)
	if err != nil {
		return size
	}
	defer f.Close()
	var head [2]byte
	var last [1]byte
	if _, err := f.ReadAt(head[:], 0); err != nil {
		return size
	}
	switch string(head[:]) {
	case "\x1f\x8b", "\x28\xb5", "\xff\xfe", "\xfe\xff": // gzip, zstd and UTF-16
		return size
	}
	if _, err := f.ReadAt(last[:], size-1); err != nil || isLineEnd(last[0]) {
		return size
	}
	if age := time.Since(was.ModTime()); size >= leastBuffer && age.Abs() < quietTime {
		time.Sleep(quietTime - age)
	}
	if now, err := f.Stat(); err != nil || now.Size() <= size {
		return size
	}
	tail := make([]byte, 64<<10)
	for end := size; end > 0; end -= int64(len(tail)) {
		tail = tail[:min(end, int64(len(tail)))]
		if _, err := f.ReadAt(tail, end-int64(len(tail))); err != nil {
			break
		}
		if at := bytes.LastIndexAny(tail, "\r\n"); at >= 0 {
			return end - int64(len(tail)-at-1)
		}
	}
	return size
}

// upTo returns the options for reading so many bytes of a file, or all if size is 0.
func (o Options) upTo(size int64) Options {
	o.size = size
	return o
}

// upTo returns a reader that ends after so many bytes, unless size is 0.
func upTo(r io.Reader, size int64) io.Reader {
	if size == 0 {
		return r
	}
	return io.LimitReader(r, size)
}

package chunk

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"
)

// Cut reads a value from r and splits it into chunks. It calls put for each chunk, on goroutines of its
// own: up to most at a time, and fewer if they are slow. The bytes that put gets are valid until it returns. Cut returns when all
// calls have ended, with the list of the chunks, or the first error.
func Cut(ctx context.Context, r io.Reader, most int, put func(context.Context, Hash, []byte) error) (Manifest, error) {
	return cut(ctx, r, &window{most: most}, MaxChunks, put)
}

// cut is Cut with another limit for the number of chunks.
func cut(ctx context.Context, r io.Reader, w *window, most int, put func(context.Context, Hash, []byte) error) (Manifest, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var wg sync.WaitGroup
	defer wg.Wait()
	free := make(chan []byte, w.most)
	m := Manifest{Chunk: Size}
	for buffers := 0; ; {
		// Each chunk under way has a buffer. One that the window has no room for is dropped.
		var buf []byte
		for buf == nil && ctx.Err() == nil {
			if len(free) == 0 && buffers < w.size() {
				buf, buffers = make([]byte, Size), buffers+1
				break
			}
			select {
			case buf = <-free:
				if buffers > w.size() {
					buf, buffers = nil, buffers-1
				}
			case <-ctx.Done():
			}
		}
		if err := context.Cause(ctx); err != nil {
			return Manifest{}, err
		}
		n, err := fill(r, buf)
		switch {
		case err != nil && !errors.Is(err, io.EOF):
			cancel(err)
			return Manifest{}, fmt.Errorf("read value: %w", err)
		case n > 0 && len(m.Hashes) == most:
			cancel(ErrTooLarge)
			return Manifest{}, ErrTooLarge
		}
		if n > 0 {
			h := Hash(sha256.Sum256(buf[:n]))
			m.Hashes = append(m.Hashes, h)
			m.Size += int64(n)
			wg.Go(func() {
				began := time.Now()
				if err := put(ctx, h, buf[:n]); err != nil {
					cancel(err)
				}
				w.done(began)
				free <- buf
			})
		}
		if err != nil { // the value has ended
			break
		}
	}
	wg.Wait()
	if err := context.Cause(ctx); err != nil {
		return Manifest{}, err
	}
	return m, nil
}

// fill reads until buf is full or r ends. Unlike io.ReadFull it returns io.EOF at the end also if it has
// read a part. io.ErrUnexpectedEOF then means that the source of r broke off, as the body of an HTTP
// response may.
func fill(r io.Reader, buf []byte) (n int, err error) {
	for n < len(buf) && err == nil {
		var more int
		more, err = r.Read(buf[n:])
		n += more
	}
	return n, err
}

// Exactly returns a reader of r that fails if r does not have exactly size bytes: with io.ErrUnexpectedEOF
// if it ends before, and with ErrLonger if there are more.
func Exactly(r io.Reader, size int64) io.Reader { return &exactly{r: r, size: size} }

// ErrLonger means that a value is longer than its announced size.
var ErrLonger = errors.New("there is more")

// exactly is the reader that Exactly returns.
type exactly struct {
	r         io.Reader
	size, got int64
}

// Read implements io.Reader.
func (e *exactly) Read(p []byte) (int, error) {
	n, err := e.r.Read(p)
	e.got += int64(n)
	switch {
	case e.got > e.size:
		return n, fmt.Errorf("%w than the %d bytes that were told", ErrLonger, e.size)
	case errors.Is(err, io.EOF) && e.got < e.size:
		return n, fmt.Errorf("%d of %d bytes came: %w", e.got, e.size, io.ErrUnexpectedEOF)
	}
	return n, err
}

// Head reads up to limit bytes of r, and reports whether that is everything. If not, head has one byte
// more.
func Head(r io.Reader, limit int) (head []byte, whole bool, err error) {
	head, err = io.ReadAll(io.LimitReader(r, int64(limit)+1))
	return head, len(head) <= limit, err
}

package chunk

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"
)

// Fetch returns chunk i of a value, after comparing it with its hash.
type Fetch func(ctx context.Context, i int) ([]byte, error)

// Reader reads a large value. While it is read in order, it fetches chunks ahead of the caller. The number
// of these doubles with each chunk, up to a window.
type Reader struct {
	m      Manifest
	fetch  Fetch
	window window
	ctx    context.Context //nolint:containedctx // the reader's life: io.Reader takes none
	cancel context.CancelFunc
	wg     sync.WaitGroup

	at    int64    // offset of the next Read
	first int      // the number of the chunk ahead[0]
	ahead []*piece // the chunks that were fetched, or are being fetched
	depth int      // how many chunks to fetch ahead

	mu   sync.Mutex // guards the fields below, which have the last chunk of ReadAt
	last []byte
	of   int // the number of that chunk
}

var (
	_ io.ReadSeekCloser = (*Reader)(nil)
	_ io.ReaderAt       = (*Reader)(nil)
)

// piece is a chunk that is being fetched. data or err is set when done is closed.
type piece struct {
	done   chan struct{}
	cancel context.CancelFunc
	data   []byte
	err    error
}

// NewReader returns a reader of the value with the manifest m. It fetches up to most chunks at a time, and fewer if they are slow,
// until ctx ends or the reader is closed.
func NewReader(ctx context.Context, m Manifest, most int, fetch Fetch) *Reader {
	r := &Reader{m: m, fetch: fetch, window: window{most: max(most, 1)}, depth: 1}
	r.ctx, r.cancel = context.WithCancel(ctx)
	return r
}

// NewBytesReader returns a reader of a value that is in memory.
func NewBytesReader(ctx context.Context, value []byte) *Reader {
	return NewReader(ctx, Manifest{Size: int64(len(value)), Chunk: max(len(value), 1), Hashes: make([]Hash, min(len(value), 1))}, 1,
		func(context.Context, int) ([]byte, error) { return value, nil })
}

// Size returns the length of the value in bytes.
func (r *Reader) Size() int64 { return r.m.Size }

// Manifest returns the list of the value's chunks.
func (r *Reader) Manifest() Manifest { return r.m }

// Read implements io.Reader.
func (r *Reader) Read(p []byte) (int, error) {
	if r.at >= r.m.Size {
		return 0, io.EOF
	}
	if len(p) == 0 {
		return 0, nil
	}
	i := int(r.at / int64(r.m.Chunk))
	r.move(i)
	x := r.ahead[0]
	select {
	case <-x.done:
	case <-r.ctx.Done():
		return 0, r.ctx.Err()
	}
	if x.err != nil {
		r.drop() // the next Read tries again
		return 0, x.err
	}
	from, _ := r.m.Span(i)
	n := copy(p, x.data[r.at-from:])
	r.at += int64(n)
	return n, nil
}

// move makes chunk i the first of those ahead, and fetches as many as depth says. If i follows the chunk
// before, the depth doubles. After a jump it is 1 again.
func (r *Reader) move(i int) {
	switch {
	case len(r.ahead) > 0 && i == r.first:
		return
	case len(r.ahead) > 0 && i == r.first+1:
		r.ahead = r.ahead[1:]
		r.depth = min(2*r.depth, r.window.size())
	default:
		r.drop()
	}
	r.first = i
	for next := i + len(r.ahead); len(r.ahead) < r.depth && next < len(r.m.Hashes); next++ {
		ctx, cancel := context.WithCancel(r.ctx)
		x := &piece{done: make(chan struct{}), cancel: cancel}
		r.ahead = append(r.ahead, x)
		r.wg.Go(func() {
			defer close(x.done)
			defer cancel()
			defer r.window.done(time.Now())
			x.data, x.err = r.fetch(ctx, next)
		})
	}
}

// drop stops all fetches.
func (r *Reader) drop() {
	for _, x := range r.ahead {
		x.cancel()
	}
	r.ahead, r.depth = nil, 1
}

// errSeek is the error of a negative offset.
var errSeek = errors.New("seek before the start of the value")

// Seek implements io.Seeker.
func (r *Reader) Seek(offset int64, whence int) (int64, error) {
	switch whence {
	case io.SeekStart:
	case io.SeekCurrent:
		offset += r.at
	case io.SeekEnd:
		offset += r.m.Size
	default:
		return r.at, fmt.Errorf("seek: whence %d", whence)
	}
	if offset < 0 {
		return r.at, errSeek
	}
	r.at = offset
	return offset, nil
}

// ReadAt implements io.ReaderAt. It fetches the chunks one after the other, and keeps the last one for the
// next call.
func (r *Reader) ReadAt(p []byte, off int64) (int, error) {
	if off < 0 {
		return 0, errSeek
	}
	n := 0
	for n < len(p) && off < r.m.Size {
		i := int(off / int64(r.m.Chunk))
		data, err := r.chunk(i)
		if err != nil {
			return n, err
		}
		from, _ := r.m.Span(i)
		k := copy(p[n:], data[off-from:])
		n, off = n+k, off+int64(k)
	}
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

// chunk returns a chunk for ReadAt.
func (r *Reader) chunk(i int) ([]byte, error) {
	r.mu.Lock()
	data := r.last
	if r.of != i {
		data = nil
	}
	r.mu.Unlock()
	if data != nil {
		return data, nil
	}
	data, err := r.fetch(r.ctx, i)
	if err != nil {
		return nil, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.last, r.of = data, i
	return data, nil
}

// Close stops all fetches. It may be called again.
func (r *Reader) Close() error {
	r.cancel()
	r.wg.Wait()
	r.drop()
	return nil
}

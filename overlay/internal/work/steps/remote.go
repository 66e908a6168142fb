package steps

import (
	"context"
	"io"

	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/overlay/internal/work/blocks"
	"github.com/chorus-net/chorus/overlay/internal/work/durable"
)

// windowBytes is how much of an input or a block is read at once: as much as one answer has. A reader has two windows in memory.
const windowBytes = blocks.ReplyBytes

// remote reads an input or a block of another peer in windows. While one is read in order, the next is fetched. It is
// used by one goroutine.
type remote struct {
	ctx    context.Context //nolint:containedctx // the reader's life: io.ReaderAt takes none
	cancel context.CancelFunc
	mesh   *mesh.Peer
	size   int64
	window int64
	end    int64 // nothing is fetched ahead from here on, since the reader's piece ends
	fetch  func(ctx context.Context, p []byte, at int64) error

	now, next *window
}

// window is a part that is being read, or was. err is set when done is closed.
type window struct {
	at   int64
	data []byte
	done chan struct{}
	err  error
}

// openFile returns a reader of a file that a durable job has in the ring.
func (s *Steps) openFile(ctx context.Context, id compute.ID, name string, size int64) *remote {
	r := newRemote(ctx, s.mesh, size, func(ctx context.Context, p []byte, at int64) error {
		return s.durable.ReadFile(ctx, id, name, p, at)
	})
	r.window = 4 * durable.PieceBytes
	return r
}

func newRemote(ctx context.Context, m *mesh.Peer, size int64, fetch func(ctx context.Context, p []byte, at int64) error) *remote {
	r := &remote{mesh: m, size: size, end: size, window: windowBytes, fetch: fetch}
	r.ctx, r.cancel = context.WithCancel(ctx)
	return r
}

// begin fetches the window that begins at an offset, in the background.
func (r *remote) begin(at int64) *window {
	if at >= r.size {
		return nil
	}
	w := &window{at: at, data: make([]byte, min(r.window, r.size-at)), done: make(chan struct{})}
	started := r.mesh.Group.Start(func() {
		w.err = r.fetch(r.ctx, w.data, at)
		close(w.done)
	})
	if !started {
		w.err = context.Canceled
		close(w.done)
	}
	return w
}

// readAhead begins to fetch what comes first if a piece is read that begins at an offset. Its reader looks at the byte before it.
func (r *remote) readAhead(at int64) { r.next = r.begin(max(at-1, 0)) }

// ReadAt implements io.ReaderAt.
func (r *remote) ReadAt(p []byte, at int64) (int, error) {
	n := 0
	for n < len(p) {
		if at >= r.size {
			return n, io.EOF
		}
		w, err := r.find(at)
		if err != nil {
			return n, err
		}
		part := copy(p[n:], w.data[at-w.at:])
		n, at = n+part, at+int64(part)
	}
	return n, nil
}

// find returns the window that has the byte at an offset.
func (r *remote) find(at int64) (*window, error) {
	has := func(w *window) bool { return w != nil && at >= w.at && at < w.at+int64(len(w.data)) }
	if !has(r.now) {
		if r.now = r.next; !has(r.now) {
			r.now = r.begin(at)
		}
		r.next = nil
		if next := r.now.at + int64(len(r.now.data)); next < r.end {
			r.next = r.begin(next)
		}
	}
	select {
	case <-r.now.done:
		return r.now, r.now.err
	case <-r.ctx.Done():
		return nil, context.Cause(r.ctx)
	}
}

// Close stops what is fetched.
func (r *remote) Close() error {
	r.cancel()
	return nil
}

package program

import (
	"errors"
	"io"
	"os"
	"sync"
	"syscall"
)

// tap copies what a program prints from a pipe to a writer. It never waits for the end of the pipe: a warm worker keeps it open.
type tap struct {
	theirs *os.File // the end for the program
	ours   *os.File
	conn   syscall.RawConn

	mu      sync.Mutex // held while bytes are copied, so that they stay in order
	to      io.Writer
	limit   int64
	written int64
	abort   func(error) // called if the limit is exceeded, or the writer fails
	stopped bool
}

var buffers = sync.Pool{New: func() any { return new([64 << 10]byte) }}

// newTap returns a tap that copies up to limit bytes. The caller must close it.
func newTap(to io.Writer, limit int64, abort func(error)) (t *tap, err error) {
	t = &tap{to: orDiscard(to), limit: limit, abort: abort}
	if t.ours, t.theirs, err = os.Pipe(); err != nil {
		return nil, err
	}
	t.conn, _ = t.ours.SyscallConn() // it fails only for a nil file
	go func() { _ = t.conn.Read(t.drain) }()
	return t, nil
}

// drain copies what the pipe holds. It reports whether no more is to be copied.
func (t *tap) drain(fd uintptr) bool {
	buffer := buffers.Get().(*[64 << 10]byte)
	defer buffers.Put(buffer)
	t.mu.Lock()
	defer t.mu.Unlock()
	for !t.stopped {
		n, err := syscall.Read(int(fd), buffer[:])
		switch {
		case errors.Is(err, syscall.EINTR):
			continue
		case errors.Is(err, syscall.EAGAIN):
			return false
		case n <= 0:
			return true
		}
		_, err = t.to.Write(buffer[:min(int64(n), t.limit-t.written)])
		if t.written += int64(n); err == nil && t.written > t.limit {
			err = tooMuchOutput(t.limit)
		}
		if t.stopped = err != nil; t.stopped {
			t.abort(err)
		}
	}
	return true
}

func tooMuchOutput(limit int64) error {
	return fail(Output, "the program printed more than this peer's limit of %s", size(limit))
}

// flush returns when all that the program has printed so far is copied.
func (t *tap) flush() { _ = t.conn.Control(func(fd uintptr) { t.drain(fd) }) }

// turn sends further bytes to another writer, and counts them anew. It reports whether the tap still copies.
func (t *tap) turn(to io.Writer, abort func(error)) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.to, t.abort, t.written = orDiscard(to), abort, 0
	return !t.stopped
}

// close ends the copying. Nothing is written afterwards.
func (t *tap) close() {
	t.ours.Close() // it waits for drain
	t.theirs.Close()
}

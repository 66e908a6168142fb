package memnet

import (
	"bytes"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"
)

// window is how many bytes a connection takes that nobody has read, as much as a socket's buffers.
const window = 1 << 20

// conn is one end of a connection between two hosts.
type conn struct {
	network  *Network
	from, to netip.AddrPort
	in, out  *pipe
}

var _ net.Conn = (*conn)(nil)

func (c *conn) Read(p []byte) (int, error) { return c.in.read(p) }

func (c *conn) Write(p []byte) (int, error) { return c.out.write(p) }

// Close ends both directions. The other end still reads what is on its way, as with TCP.
func (c *conn) Close() error {
	c.in.close(&c.in.readerGone)
	c.out.close(&c.out.writerGone)
	c.network.forget(c)
	return nil
}

func (c *conn) LocalAddr() net.Addr  { return net.TCPAddrFromAddrPort(c.from) }
func (c *conn) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.to) }

func (c *conn) SetDeadline(t time.Time) error {
	c.in.readBy.set(t)
	c.out.writeBy.set(t)
	return nil
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.in.readBy.set(t)
	return nil
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	c.out.writeBy.set(t)
	return nil
}

// pipe carries bytes one way. Whoever waits does so on a channel, since a mutex would keep the time of
// testing/synctest from going on.
type pipe struct {
	readBy, writeBy deadline

	mu         sync.Mutex
	buf        bytes.Buffer // has arrived
	transit                 // is on its way
	cut        bool         // nothing arrives, neither bytes nor the word that an end is closed
	readerGone bool
	writerGone bool
	changed    chan struct{} // closed with the next change of these; nil while nobody waits
}

func newPipe(by path) *pipe {
	return &pipe{readBy: newDeadline(), writeBy: newDeadline(), transit: transit{path: by}}
}

func (p *pipe) read(b []byte) (int, error) {
	return p.wait(&p.readBy, func() (int, bool, error) {
		switch {
		case p.readerGone:
			return 0, true, net.ErrClosed
		case p.cut:
			return 0, false, nil
		case p.buf.Len() > 0:
			n, err := p.buf.Read(b)
			p.send()
			return n, true, err
		case p.writerGone && p.underWay() == 0:
			return 0, true, io.EOF
		}
		return 0, len(b) == 0, nil
	})
}

func (p *pipe) write(b []byte) (int, error) {
	sent := 0
	_, err := p.wait(&p.writeBy, func() (int, bool, error) {
		switch {
		case p.writerGone:
			return 0, true, net.ErrClosed
		case p.readerGone && !p.cut:
			return 0, true, syscall.ECONNRESET
		}
		room := p.take(b[sent:])
		sent += room
		return room, sent == len(b), nil
	})
	return sent, err
}

// wait calls try, under the lock, after each change until it is done or the deadline has passed. Try returns how many
// bytes it moved.
func (p *pipe) wait(by *deadline, try func() (n int, done bool, err error)) (int, error) {
	for {
		expired := by.passed()
		select {
		case <-expired:
			return 0, os.ErrDeadlineExceeded
		default:
		}
		p.mu.Lock()
		n, done, err := try()
		if n > 0 {
			p.change()
		}
		if done {
			p.mu.Unlock()
			return n, err
		}
		if p.changed == nil {
			p.changed = make(chan struct{})
		}
		changed := p.changed
		p.mu.Unlock()
		select {
		case <-changed:
		case <-expired:
		}
	}
}

// change wakes all that wait, under the lock.
func (p *pipe) change() {
	if p.changed != nil {
		close(p.changed)
		p.changed = nil
	}
}

// close sets one of the fields that say who is gone.
func (p *pipe) close(gone *bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	*gone = true
	p.change()
}

func (p *pipe) reroute(by path, cut bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.path, p.cut = by, cut
	p.send()
	p.change()
}

// deadline is one that may be moved while somebody waits for it.
type deadline struct {
	mu    sync.Mutex
	timer *time.Timer
	done  chan struct{} // closed when it has passed
}

func newDeadline() deadline { return deadline{done: make(chan struct{})} }

func (d *deadline) passed() <-chan struct{} {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.done
}

func (d *deadline) set(t time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.timer != nil && !d.timer.Stop() {
		<-d.done // it is about to close
	}
	d.timer = nil
	select {
	case <-d.done:
		d.done = make(chan struct{})
	default:
	}
	if t.IsZero() {
		return
	}
	done := d.done
	if left := time.Until(t); left > 0 {
		d.timer = time.AfterFunc(left, func() { close(done) })
		return
	}
	close(done)
}

package zookeeper

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"testing"
	"time"
)

// raw is a client that says what it is told to.
type raw struct {
	t        *testing.T
	net      net.Conn
	in       *bufio.Reader
	id       int64
	password []byte
	timeout  int32 // of the session, in milliseconds
	xid      int32
	events   []notice
	told     int64 // the zxid of the last event
}

func dial(t *testing.T, addr string) *raw {
	t.Helper()
	n, err := net.Dial("tcp", addr)
	check(t, err)
	t.Cleanup(func() { _ = n.Close() })
	check(t, n.SetDeadline(time.Now().Add(bound)))
	return &raw{t: t, net: n, in: bufio.NewReader(n)}
}

func (r *raw) send(b []byte) {
	r.t.Helper()
	_, err := r.net.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(b))), b...))
	check(r.t, err)
}

// receive returns the next message, which may be longer than a request.
func (r *raw) receive() []byte {
	r.t.Helper()
	var size uint32
	check(r.t, binary.Read(r.in, binary.BigEndian, &size))
	b := make([]byte, size)
	_, err := io.ReadFull(r.in, b)
	check(r.t, err)
	return b
}

// hello begins or resumes a session, and reports whether there is one.
func (r *raw) hello(seen, id int64, password []byte) bool {
	r.t.Helper()
	var e encoder
	e.int(0)
	e.long(seen)
	e.int(cmp.Or(r.timeout, int32(maxTimeout.Milliseconds()))) // it sends no pings, and the machine may be busy
	e.long(id)
	e.buffer(password)
	e.bool(false)
	r.send(e.b)
	frame, err := readFrame(r.in)
	check(r.t, err)
	d := decoder{b: frame}
	d.int()
	r.timeout, r.id, r.password = d.int(), d.long(), d.buffer()
	d.bool()
	if d.err != nil || len(d.b) != 0 {
		r.t.Fatalf("answer %x", frame)
	}
	return r.id != 0
}

// call sends a request, and returns the answer to it. Events that come first are kept.
func (r *raw) call(op opcode, body func(e *encoder)) (*decoder, error) {
	r.t.Helper()
	r.xid++
	e := encoder{}
	e.int(r.xid)
	e.int(int32(op))
	if body != nil {
		body(&e)
	}
	r.send(e.b)
	for {
		d := &decoder{b: r.receive()}
		xid, zxid, result := d.int(), d.long(), code(d.int())
		if xid == xidNotification {
			typ := eventType(d.int())
			d.int()
			r.events = append(r.events, notice{typ: typ, path: d.string()})
			r.told = zxid
			continue
		}
		if xid != r.xid {
			r.t.Fatalf("answer to %d after request %d", xid, r.xid)
		}
		if result != codeOK {
			return d, result
		}
		return d, nil
	}
}

func (r *raw) read(op opcode, path string, watch bool) error {
	r.t.Helper()
	_, err := r.call(op, func(e *encoder) {
		e.string(path)
		e.bool(watch)
	})
	return err
}

func (r *raw) create(path string) {
	r.t.Helper()
	_, err := r.call(opCreate, createBody(path, 0))
	check(r.t, err)
}

func createBody(path string, flags int32) func(e *encoder) {
	return func(e *encoder) {
		e.string(path)
		e.buffer(nil)
		e.accessList()
		e.int(flags)
	}
}

func (r *raw) wantEvents(want ...notice) {
	r.t.Helper()
	for i, n := range want {
		if i >= len(r.events) || r.events[i].typ != n.typ || r.events[i].path != n.path {
			r.t.Fatalf("events %+v, want %+v", r.events, want)
		}
	}
	if len(r.events) != len(want) {
		r.t.Fatalf("events %+v, want %+v", r.events, want)
	}
	r.events = nil
}

// ended waits until the server has closed the connection.
func (r *raw) ended() {
	r.t.Helper()
	if _, err := io.Copy(io.Discard, r.in); err != nil && errors.Is(err, net.ErrClosed) {
		r.t.Fatal(err)
	}
}

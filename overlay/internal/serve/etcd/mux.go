package etcd

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/chorus-net/chorus/internal/port"
	"github.com/chorus-net/chorus/store/mvcc/service"
)

// listenerMux divides the connections of one listener between the gRPC server and the HTTP server. A gRPC client begins with
// the HTTP/2 preface, or offers only HTTP/2 in the TLS handshake.
type listenerMux struct {
	net.Listener
	tls        *tls.Config
	grpc, http *subListener
	strangers  service.Strangers
	guard      *port.Guard
	ctx        context.Context // of the handshakes
	stop       context.CancelFunc
	deciding   sync.WaitGroup
}

// patience is how long a client may take to show which protocol it speaks.
const patience = 10 * time.Second

// newListenerMux wraps a listener. If the guard has TLS, clients must use it.
func newListenerMux(l net.Listener, guard *port.Guard) *listenerMux {
	m := &listenerMux{Listener: l, grpc: newSubListener(l.Addr()), http: newSubListener(l.Addr()), guard: guard}
	m.ctx, m.stop = context.WithCancel(context.Background())
	if config := guard.TLS(); config != nil {
		m.tls = config.Clone()
		m.tls.NextProtos = []string{"h2", "http/1.1"}
		next := config.GetConfigForClient
		// Only here are the offered protocols visible. Later there is only the chosen one.
		m.tls.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			hello.Conn.(*clientConn).http = slices.Contains(hello.SupportedProtos, "http/1.1")
			if next == nil {
				return nil, nil
			}
			return next(hello)
		}
	}
	return m
}

// serve accepts connections until Close, and returns when all of them are routed.
func (m *listenerMux) serve() error {
	defer m.deciding.Wait()
	pause := 5 * time.Millisecond
	for {
		conn, err := m.Accept()
		if temporary, ok := err.(interface{ Temporary() bool }); ok && temporary.Temporary() {
			select { // too many open files: some will be closed
			case <-time.After(pause):
				pause = min(2*pause, time.Second)
				continue
			case <-m.ctx.Done():
			}
		}
		if err != nil {
			return err
		}
		pause = 5 * time.Millisecond
		c := &clientConn{Conn: conn, known: m.strangers.Add(conn)}
		c.open, c.closed = context.WithCancel(context.Background())
		m.deciding.Go(func() { m.admit(c) })
	}
}

// admit finds out which protocol a client speaks, and closes a connection that does not show it in time.
func (m *listenerMux) admit(c *clientConn) {
	ctx, cancel := context.WithTimeout(m.ctx, patience)
	defer cancel()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	var conn net.Conn = c
	if m.tls != nil {
		conn = tls.Server(c, m.tls)
	}
	var err error
	if c.caller, err = m.guard.Admit(ctx, conn); err != nil {
		c.Close()
		return
	}
	to := m.http
	if secure, ok := conn.(*tls.Conn); ok {
		if secure.ConnectionState().NegotiatedProtocol == "h2" && !c.http {
			to = m.grpc
		}
	} else {
		c.first = make([]byte, 3)
		if _, err := io.ReadFull(c.Conn, c.first); err != nil {
			c.Close()
			return
		}
		if string(c.first) == "PRI" {
			to = m.grpc
		}
	}
	if c.caller.Trusted {
		c.known()
	}
	to.enter(ctx, conn)
}

// Close closes the listener, and the connections that are not routed yet.
func (m *listenerMux) Close() error {
	m.stop()
	err := m.Listener.Close()
	m.grpc.Close()
	m.http.Close()
	return err
}

// clientConn is a connection whose first bytes the mux has read.
type clientConn struct {
	net.Conn
	caller port.Caller // set before a server gets the connection
	first  []byte
	http   bool   // the client also offers HTTP/1.1 in the TLS handshake
	known  func() // removes the connection from listenerMux.strangers

	open   context.Context // ends with Close
	closed context.CancelFunc
}

// Close implements net.Conn.
func (c *clientConn) Close() error {
	c.known()
	c.closed()
	return c.Conn.Close()
}

// RemoteAddr implements net.Conn. The servers hand the address on to each call, which finds its connection by it.
func (c *clientConn) RemoteAddr() net.Addr { return clientAddr{c.Conn.RemoteAddr(), c} }

type clientAddr struct {
	net.Addr
	conn *clientConn
}

// Unwrap returns the address as the listener gave it.
func (a clientAddr) Unwrap() net.Addr { return a.Addr }

func (c *clientConn) Read(b []byte) (int, error) {
	if len(c.first) > 0 {
		n := copy(b, c.first)
		c.first = c.first[n:]
		return n, nil
	}
	return c.Conn.Read(b)
}

// subListener is the net.Listener of one server. Its Accept returns the connections that the mux has routed to it.
type subListener struct {
	addr   net.Addr
	conns  chan net.Conn
	closed chan struct{}
	close  func()
}

func newSubListener(addr net.Addr) *subListener {
	closed := make(chan struct{})
	return &subListener{addr: addr, conns: make(chan net.Conn), closed: closed, close: sync.OnceFunc(func() { close(closed) })}
}

// enter hands a connection to the server. It closes the connection if ctx ends first.
func (l *subListener) enter(ctx context.Context, conn net.Conn) {
	select {
	case l.conns <- conn:
	case <-l.closed:
		conn.Close()
	case <-ctx.Done():
		conn.Close()
	}
}

func (l *subListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *subListener) Addr() net.Addr { return l.addr }

func (l *subListener) Close() error {
	l.close()
	return nil
}

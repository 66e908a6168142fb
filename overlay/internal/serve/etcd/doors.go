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

// doors divides the connections of a listener between the gRPC server and the HTTP server, for each of which it has a door. A
// gRPC client begins with the preface of HTTP/2, or offers nothing but HTTP/2 in the TLS handshake.
type doors struct {
	net.Listener
	tls        *tls.Config
	grpc, http *door
	strangers  service.Strangers
	guard      *port.Guard
	ctx        context.Context // of the handshakes
	stop       context.CancelFunc
	deciding   sync.WaitGroup
}

// patience is how long a client may take until it is known which protocol it speaks.
const patience = 10 * time.Second

// newDoors returns the doors of a listener. If the guard has TLS, clients have to speak it.
func newDoors(l net.Listener, guard *port.Guard) *doors {
	d := &doors{Listener: l, grpc: newDoor(l.Addr()), http: newDoor(l.Addr()), guard: guard}
	d.ctx, d.stop = context.WithCancel(context.Background())
	if config := guard.TLS(); config != nil {
		d.tls = config.Clone()
		d.tls.NextProtos = []string{"h2", "http/1.1"}
		next := config.GetConfigForClient
		// Only here it is known which protocols a client offers. Later there is but the one that was chosen.
		d.tls.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			hello.Conn.(*guest).http = slices.Contains(hello.SupportedProtos, "http/1.1")
			if next == nil {
				return nil, nil
			}
			return next(hello)
		}
	}
	return d
}

// serve accepts connections until Close, and returns when all of them are decided.
func (d *doors) serve() error {
	defer d.deciding.Wait()
	pause := 5 * time.Millisecond
	for {
		conn, err := d.Accept()
		if temporary, ok := err.(interface{ Temporary() bool }); ok && temporary.Temporary() {
			select { // too many open files: some will be closed
			case <-time.After(pause):
				pause = min(2*pause, time.Second)
				continue
			case <-d.ctx.Done():
			}
		}
		if err != nil {
			return err
		}
		pause = 5 * time.Millisecond
		g := &guest{Conn: conn, known: d.strangers.Add(conn)}
		d.deciding.Go(func() { d.admit(g) })
	}
}

// admit finds out which protocol a client speaks, and closes a connection that does not show it in time.
func (d *doors) admit(g *guest) {
	ctx, cancel := context.WithTimeout(d.ctx, patience)
	defer cancel()
	defer context.AfterFunc(ctx, func() { g.Close() })()
	var conn net.Conn = g
	if d.tls != nil {
		conn = tls.Server(g, d.tls)
	}
	var err error
	if g.caller, err = d.guard.Admit(ctx, conn); err != nil {
		g.Close()
		return
	}
	to := d.http
	if secure, ok := conn.(*tls.Conn); ok {
		if secure.ConnectionState().NegotiatedProtocol == "h2" && !g.http {
			to = d.grpc
		}
	} else {
		g.first = make([]byte, 3)
		if _, err := io.ReadFull(g.Conn, g.first); err != nil {
			g.Close()
			return
		}
		if string(g.first) == "PRI" {
			to = d.grpc
		}
	}
	if g.caller.Trusted {
		g.known()
	}
	to.enter(ctx, conn)
}

// Close closes the listener, and the connections that are not decided.
func (d *doors) Close() error {
	d.stop()
	err := d.Listener.Close()
	d.grpc.Close()
	d.http.Close()
	return err
}

// guest is a connection whose first bytes have been looked at.
type guest struct {
	net.Conn
	caller port.Caller // set before a server gets the connection
	first  []byte
	http   bool   // the client also offers HTTP/1.1 in the TLS handshake
	known  func() // tells doors.strangers that the client is none, or has gone
}

// Close implements net.Conn.
func (g *guest) Close() error {
	g.known()
	return g.Conn.Close()
}

// RemoteAddr implements net.Conn. The servers hand the address on to each call, which finds its connection by it.
func (g *guest) RemoteAddr() net.Addr { return guestAddr{g.Conn.RemoteAddr(), g} }

type guestAddr struct {
	net.Addr
	guest *guest
}

// Unwrap returns the address as the listener gave it.
func (a guestAddr) Unwrap() net.Addr { return a.Addr }

func (g *guest) Read(b []byte) (int, error) {
	if len(g.first) > 0 {
		n := copy(b, g.first)
		g.first = g.first[n:]
		return n, nil
	}
	return g.Conn.Read(b)
}

// door is a net.Listener whose connections doors has accepted. A server that serves it gets them from Accept.
type door struct {
	addr   net.Addr
	conns  chan net.Conn
	closed chan struct{}
	close  func()
}

func newDoor(addr net.Addr) *door {
	closed := make(chan struct{})
	return &door{addr: addr, conns: make(chan net.Conn), closed: closed, close: sync.OnceFunc(func() { close(closed) })}
}

// enter hands a connection to the server behind the door, or closes it if the server does not take it while ctx goes on.
func (d *door) enter(ctx context.Context, conn net.Conn) {
	select {
	case d.conns <- conn:
	case <-d.closed:
		conn.Close()
	case <-ctx.Done():
		conn.Close()
	}
}

func (d *door) Accept() (net.Conn, error) {
	select {
	case conn := <-d.conns:
		return conn, nil
	case <-d.closed:
		return nil, net.ErrClosed
	}
}

func (d *door) Addr() net.Addr { return d.addr }

func (d *door) Close() error {
	d.close()
	return nil
}

package main

import (
	"context"
	"net"
	"time"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/memnet"
)

// loopback is 127.0.0.1 for the peers of a test in a bubble. So they share their ports, and see each other, as processes of one
// machine do. Connections go from one host in memory to another, because only the way between two hosts can take time.
type loopback struct{ dialer, listener *memnet.Host }

// newLoopback returns the loopback of one more peer.
func newLoopback(network *bubble.Network) loopback {
	network.Link(0, 0, memnet.Line{Delay: 100 * time.Microsecond})
	return loopback{network.NewHost(), network.Loopback()}
}

// Listen implements overlay.Network.
func (l loopback) Listen(network, address string) (net.Listener, error) {
	listener, err := l.listener.Listen(network, address)
	if err != nil {
		return nil, err
	}
	return loopbackListener{listener}, nil
}

// Dial implements overlay.Network.
func (l loopback) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return asLoopback(l.dialer.Dial(ctx, network, address))
}

type loopbackListener struct{ net.Listener }

func (l loopbackListener) Accept() (net.Conn, error) { return asLoopback(l.Listener.Accept()) }

type loopbackConn struct{ net.Conn }

func (c loopbackConn) LocalAddr() net.Addr  { return loopbackAddr(c.Conn.LocalAddr()) }
func (c loopbackConn) RemoteAddr() net.Addr { return loopbackAddr(c.Conn.RemoteAddr()) }

func asLoopback(conn net.Conn, err error) (net.Conn, error) {
	if err != nil {
		return nil, err
	}
	return loopbackConn{conn}, nil
}

func loopbackAddr(addr net.Addr) net.Addr {
	return &net.TCPAddr{IP: net.IP{127, 0, 0, 1}, Port: addr.(*net.TCPAddr).Port}
}

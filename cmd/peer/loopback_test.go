package main

import (
	"context"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/memnet"
)

// loopback is 127.0.0.1 for the peers of a test in a bubble. So they share their ports, and see each other, as processes of one
// machine do. Connections go from one host in memory to another, because only the way between two hosts can take time.
type loopback struct{ dialer, listener *memnet.Host }

// loopbacks holds the loopback of each running test, by its *testing.T.
var loopbacks sync.Map

func loopbackOf(t *testing.T) loopback {
	network := bubble.NetworkOf(t)
	l, known := loopbacks.LoadOrStore(t, loopback{network.NewHost(), network.NewHost()})
	if !known {
		network.Link(0, 0, memnet.Line{Delay: 100 * time.Microsecond})
		context.AfterFunc(t.Context(), func() { loopbacks.Delete(t) })
	}
	return l.(loopback)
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
	return asLoopback(l.dialer.Dial(ctx, network, strings.Replace(address, "127.0.0.1", l.listener.IP().String(), 1)))
}

type loopbackListener struct{ net.Listener }

func (l loopbackListener) Accept() (net.Conn, error) { return asLoopback(l.Listener.Accept()) }
func (l loopbackListener) Addr() net.Addr            { return loopbackAddr(l.Listener.Addr()) }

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

package porttest

import (
	"net"
	"testing"
)

// narrowBuffer is the size of a narrow connection's buffers, in bytes.
const narrowBuffer = 64 << 10

// ListenNarrow listens on loopback. Its connections have small send buffers, so a server soon waits for a client that does not read.
func ListenNarrow(t testing.TB) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return narrow{l}
}

type narrow struct{ net.Listener }

func (l narrow) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err == nil {
		_ = conn.(*net.TCPConn).SetWriteBuffer(narrowBuffer) // fails only if the client has gone
	}
	return conn, err
}

// Narrow gives a client's connection a small receive buffer.
func Narrow(t testing.TB, conn net.Conn) {
	t.Helper()
	if err := conn.(*net.TCPConn).SetReadBuffer(narrowBuffer); err != nil {
		t.Fatal(err)
	}
}

package memnet

import (
	"net"
	"testing"

	"golang.org/x/net/nettest"
)

// Connections within the process behave as those of package net do.
func TestConn(t *testing.T) {
	nettest.TestConn(t, func() (c1, c2 net.Conn, stop func(), err error) {
		n := New()
		a, b := n.Host(0), n.Host(1)
		l, err := a.Listen("tcp", a.ip.String()+":4747")
		if err != nil {
			return nil, nil, nil, err
		}
		if c1, err = b.Dial(t.Context(), "tcp", l.Addr().String()); err != nil {
			return nil, nil, nil, err
		}
		c2, err = l.Accept()
		return c1, c2, func() { c1.Close(); c2.Close(); l.Close() }, err
	})
}

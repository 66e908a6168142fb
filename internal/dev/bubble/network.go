package bubble

import (
	"context"
	"net"
	"sync"
	"syscall"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/bubble/networks"
	"github.com/chorus-net/chorus/internal/memnet"
)

// Network is the network in memory of one test.
type Network = networks.Network

// NetworkOf returns the network of a test that [Run] runs, and nil for any other test.
func NetworkOf(t testing.TB) *Network { return networks.Of(t) }

// unixSockets gives each path a port of one host.
type unixSockets struct {
	host  *memnet.Host
	addrs sync.Map // by path
}

func newUnixSockets() *unixSockets { return &unixSockets{host: memnet.New().Host(0)} }

// Listen implements sockets.Network.
func (s *unixSockets) Listen(path string) (net.Listener, error) {
	l, err := s.host.Listen("tcp", ":0")
	if err == nil {
		s.addrs.Store(path, l.Addr().String())
	}
	return l, err
}

// Dial implements sockets.Network.
func (s *unixSockets) Dial(ctx context.Context, path string) (net.Conn, error) {
	addr, ok := s.addrs.Load(path)
	if !ok {
		return nil, &net.OpError{Op: "dial", Net: "unix", Err: syscall.ENOENT}
	}
	return s.host.Dial(ctx, "tcp", addr.(string))
}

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

// machine is the host on which the homes of a test lie. It gives each Unix socket a port.
type machine struct {
	host  *memnet.Host
	addrs sync.Map // by path
}

// Listen implements sockets.Network.
func (m *machine) Listen(network, address string) (net.Listener, error) {
	if network != "unix" {
		return m.host.Listen(network, address)
	}
	l, err := m.host.Listen("tcp", ":0")
	if err == nil {
		m.addrs.Store(address, l.Addr().String())
	}
	return l, err
}

// Dial implements sockets.Network.
func (m *machine) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	if network == "unix" {
		addr, ok := m.addrs.Load(address)
		if !ok {
			return nil, &net.OpError{Op: "dial", Net: network, Err: syscall.ENOENT}
		}
		address = addr.(string)
	}
	return m.host.Dial(ctx, "tcp", address)
}

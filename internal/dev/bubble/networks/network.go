package networks

import (
	"sync"
	"sync/atomic"
	"testing"

	"github.com/chorus-net/chorus/internal/memnet"
)

// Network is a network in memory that numbers its hosts by itself.
type Network struct {
	*memnet.Network
	hosts atomic.Int32
}

// New returns a network without hosts.
func New() *Network { return &Network{Network: memnet.New()} }

// NewHost returns a host with a new address.
func (n *Network) NewHost() *memnet.Host { return n.Host(int(n.hosts.Add(1)) - 1) }

// byTest holds the *Network of each running test that has one.
var byTest sync.Map

// Attach gives a test a new network until it ends.
func Attach(t *testing.T) {
	byTest.Store(t, New())
	t.Cleanup(func() { byTest.Delete(t) })
}

// Of returns the network that is attached to a test, or nil.
func Of(t testing.TB) *Network {
	test, _ := t.(*testing.T) // a type that wraps a test need not be fit for the key of a map
	v, _ := byTest.Load(test)
	n, _ := v.(*Network)
	return n
}

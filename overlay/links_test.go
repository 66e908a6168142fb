package overlay_test

import (
	"context"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/overlaytest"
)

// links makes single directions between the hosts of an overlaytest.Ring slow, or cuts them.
type links struct {
	rates sync.Map // by [2]string{from, to}: bytes a second as an int, 0 if nothing arrives
}

// set gives the direction from one node to another a rate in bytes a second. 0 cuts it.
func (l *links) set(from, to *overlay.Node, rate int) {
	ip := func(n *overlay.Node) string { return strings.Split(n.Addrs()[0], "/")[2] }
	l.rates.Store([2]string{ip(from), ip(to)}, rate)
}

// configure has a node use the links. The ring replaces nobody, so that a node which lags stays a replica.
func (l *links) configure(_ int, c *overlay.Config) {
	c.Network, c.ReplaceAfter = linkedHost{c.Network, l}, time.Hour
}

type linkedHost struct {
	overlay.Network
	links *links
}

func (h linkedHost) Listen(network, address string) (net.Listener, error) {
	l, err := h.Network.Listen(network, address)
	return linkedListener{l, h.links}, err
}

func (h linkedHost) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	c, err := h.Network.Dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return &linkedConn{Conn: c, links: h.links, closed: make(chan struct{})}, nil
}

type linkedListener struct {
	net.Listener
	links *links
}

func (l linkedListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &linkedConn{Conn: c, links: l.links, closed: make(chan struct{})}, nil
}

// linkedConn delays what it has read.
type linkedConn struct {
	net.Conn
	links  *links
	closed chan struct{}
	once   sync.Once
}

func (c *linkedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	from, _, _ := strings.Cut(c.RemoteAddr().String(), ":")
	to, _, _ := strings.Cut(c.LocalAddr().String(), ":")
	for {
		rate, ok := c.links.rates.Load([2]string{from, to})
		if !ok {
			return n, err
		}
		cut, pause := rate == 0, 100*time.Millisecond
		if !cut {
			pause = time.Duration(n) * time.Second / time.Duration(rate.(int))
		}
		select {
		case <-c.closed:
			return 0, net.ErrClosed
		case <-time.After(pause):
		}
		if !cut {
			return n, err
		}
	}
}

func (c *linkedConn) Close() error {
	c.once.Do(func() { close(c.closed) })
	return c.Conn.Close()
}

// bankRing starts nodes with the ordered namespace "bank" of so many replicas.
func bankRing(t *testing.T, nodes, replicas int) (*overlaytest.Ring, *links) {
	t.Helper()
	l := new(links)
	ring := overlaytest.Start(t, nodes, l.configure)
	t.Cleanup(l.rates.Clear)
	bank := overlay.Namespace{Name: "bank", Class: client.ClassOrdered, Replicas: replicas}
	if _, err := ring.Nodes()[0].ChangeNamespace(t.Context(), bank, "class", "n"); err != nil {
		t.Fatal(err)
	}
	ring.Settle()
	return ring, l
}

// bankLeader returns the node that leads the namespace "bank", and the other nodes.
func bankLeader(t *testing.T, ring *overlaytest.Ring) (leader *overlay.Node, others []*overlay.Node) {
	t.Helper()
	var r client.Receipt
	wait.Until(t, "the namespace has a leader", func() (err error) {
		r, err = ring.Nodes()[0].Put(t.Context(), "bank/probe", nil)
		return err
	})
	for _, n := range ring.Nodes() {
		if n.ID() == r.Acks[0].Peer {
			leader = n
		} else {
			others = append(others, n)
		}
	}
	return leader, others
}

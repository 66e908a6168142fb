package memnet

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strconv"
	"sync"
	"syscall"
	"time"
)

// Network connects hosts within the process. Each has an address of its own.
type Network struct {
	loopback *Host

	mu        sync.Mutex
	listeners map[netip.AddrPort]*listener
	conns     map[*conn]struct{} // both ends of each
	groups    map[netip.Addr]int // who reaches whom; absent: 0
	rewired   chan struct{}      // closed and replaced when groups change
	sites     map[netip.Addr]int // absent: 0
	between   map[[2]int]*line   // from one site to another; absent: no delay and no bound
	uplinks   map[netip.Addr]*line
}

// New returns a network without hosts.
func New() *Network {
	n := &Network{
		listeners: make(map[netip.AddrPort]*listener), conns: make(map[*conn]struct{}), groups: make(map[netip.Addr]int), rewired: make(chan struct{}),
		sites: make(map[netip.Addr]int), between: make(map[[2]int]*line), uplinks: make(map[netip.Addr]*line),
	}
	n.loopback = &Host{network: n, ip: netip.AddrFrom4([4]byte{127, 0, 0, 1})}
	return n
}

// backlog is how many connections wait to be accepted.
const backlog = 128

// Host is the network as one host has it.
type Host struct {
	network *Network
	ip      netip.Addr

	mu   sync.Mutex
	port uint16 // of the last connection that went out
}

// Host returns the host of number i, from 0. Call it once for each number.
func (n *Network) Host(i int) *Host {
	return &Host{network: n, ip: netip.AddrFrom4([4]byte{10, byte(i >> 14), byte(i >> 7 & 127), byte(i&127 + 1)}), port: 1 << 15}
}

// Loopback returns the one host that has the address 127.0.0.1. Servers that trust only their own machine let its clients in.
func (n *Network) Loopback() *Host { return n.loopback }

// IP returns the address of the host.
func (h *Host) IP() netip.Addr { return h.ip }

// Listen implements overlay.Network.
func (h *Host) Listen(_, address string) (net.Listener, error) {
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	number, err := strconv.ParseUint(port, 10, 16)
	if err != nil {
		return nil, fmt.Errorf("listen at %s: %w", address, err)
	}
	n := h.network
	n.mu.Lock()
	defer n.mu.Unlock()
	if number == 0 {
		number = uint64(h.nextPort())
	}
	at := netip.AddrPortFrom(h.ip, uint16(number))
	if n.listeners[at] != nil {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Addr: net.TCPAddrFromAddrPort(at), Err: os.NewSyscallError("bind", syscall.EADDRINUSE)}
	}
	l := &listener{network: n, at: at, arrived: make(chan *conn, backlog), closed: make(chan struct{})}
	n.listeners[at] = l
	return l, nil
}

// nextPort returns one that nobody was given for long.
func (h *Host) nextPort() uint16 {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.port = max(h.port+1, 1<<15)
	return h.port
}

// Dial implements overlay.Network. Beyond a cut it waits, as for a host that does not answer.
func (h *Host) Dial(ctx context.Context, _, address string) (net.Conn, error) {
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	from := netip.AddrPortFrom(h.ip, h.nextPort())
	if trip := h.network.roundTrip(h.ip, to.Addr()); trip > 0 { // the handshake
		select {
		case <-time.After(trip):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	for {
		c, healed, err := h.network.connect(from, to)
		if healed == nil {
			return c, err
		}
		select {
		case <-healed:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// connect connects two hosts, or returns what is closed when the cut between them may have ended.
func (n *Network) connect(from, to netip.AddrPort) (net.Conn, <-chan struct{}, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.groups[from.Addr()] != n.groups[to.Addr()] {
		return nil, n.rewired, nil
	}
	refused := &net.OpError{Op: "dial", Net: "tcp", Addr: net.TCPAddrFromAddrPort(to), Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
	l := n.listeners[to]
	if l == nil {
		return nil, nil, refused
	}
	there, back := newPipe(n.path(from.Addr(), to.Addr())), newPipe(n.path(to.Addr(), from.Addr()))
	near := &conn{network: n, from: from, to: to, in: back, out: there}
	far := &conn{network: n, from: to, to: from, in: there, out: back}
	select {
	case l.arrived <- far:
	default:
		return nil, nil, refused
	}
	n.conns[near], n.conns[far] = struct{}{}, struct{}{}
	return near, nil, nil
}

func (n *Network) forget(c *conn) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.conns, c)
}

// Cut puts hosts into a group, whose members reach only each other. All hosts begin in group 0.
func (n *Network) Cut(group int, hosts ...*Host) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, h := range hosts {
		n.groups[h.ip] = group
	}
	n.rewire()
}

// Heal ends all cuts.
func (n *Network) Heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.groups)
	n.rewire()
}

// rewire has connections and dials follow the groups and the lines, under the lock.
func (n *Network) rewire() {
	for c := range n.conns {
		apart := n.groups[c.from.Addr()] != n.groups[c.to.Addr()]
		c.in.reroute(n.path(c.to.Addr(), c.from.Addr()), apart)
		c.out.reroute(n.path(c.from.Addr(), c.to.Addr()), apart)
	}
	close(n.rewired)
	n.rewired = make(chan struct{})
}

// Group returns the group that a host is in.
func (n *Network) Group(h *Host) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.groups[h.ip]
}

// listener is where a host is reached.
type listener struct {
	network *Network
	at      netip.AddrPort
	arrived chan *conn
	closed  chan struct{}
	once    sync.Once
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.arrived:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (l *listener) Close() error {
	l.once.Do(func() {
		l.network.mu.Lock()
		delete(l.network.listeners, l.at)
		close(l.closed)
		l.network.mu.Unlock()
		for {
			select {
			case c := <-l.arrived:
				_ = c.Close() // nobody accepts it any more
			default:
				return
			}
		}
	})
	return nil
}

// Addr implements net.Listener.
func (l *listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.at) }

package p2p

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/chorus-net/chorus/chord"
)

// Knocked is what the machine of a silent peer tells about it.
type Knocked int

// The results of Knock.
const (
	KnockedUnknown Knocked = iota // the peer has no TCP port that tells
	KnockedSilent                 // the machine does not answer: it is down, or the network between is cut
	KnockedRefused                // the machine answers, and no process listens at the peer's port
	KnockedOpen                   // the machine accepts connections for the peer: its process exists, and does not run
)

// Knock finds out why a peer does not answer. It opens plain TCP connections to the addresses of the peer, and closes them.
// The system accepts connections for a process that is halted, and refuses them for one that has ended.
func (h *Host) Knock(ctx context.Context, id chord.PeerID, addrs []string) Knocked {
	if h.simulated() {
		return KnockedUnknown // its addresses are not those of the system
	}
	all := h.dialable(peer.ID(id))
	for _, s := range addrs {
		if a, err := ma.NewMultiaddr(s); err == nil && (h.ranges == nil || h.ranges.mayDial(a)) {
			all = append(all, a)
		}
	}
	return knock(ctx, slices.DeleteFunc(elsewhere(tcpEnds(all)), h.portOfAnother(peer.ID(id))))
}

// portOfAnother returns a function that reports whether this peer, or a connected one other than id, listens at a port. Peers on
// one machine may share a port, or take over that of a dead one. Such a port accepts connections whatever has become of id.
func (h *Host) portOfAnother(id peer.ID) func(netip.AddrPort) bool {
	addrs, _ := h.host.Network().InterfaceListenAddresses() // without them only this peer's own ports are missed
	for _, other := range h.host.Network().Peers() {
		if other != id {
			addrs = append(addrs, h.host.Peerstore().Addrs(other)...)
		}
	}
	taken := tcpEnds(addrs)
	return func(p netip.AddrPort) bool { return slices.Contains(taken, p) }
}

// simulated reports whether the addresses of peers are not those of the system, and so must not be dialled through it.
func (h *Host) simulated() bool { return h.cfg.Network != nil || h.cfg.ListenUDP != nil }

// roundTrips is how often Distance measures. The shortest time counts.
const roundTrips = 3

// Distance returns how long a packet takes to a peer's machine and back, by the handshakes of some TCP connections. The systems of
// both machines carry these out, so neither process delays them. It returns 0 if the peer has no TCP port, or does not answer.
func (h *Host) Distance(ctx context.Context, id chord.PeerID) (best time.Duration) {
	if h.simulated() {
		return 0
	}
	ctx, cancel := context.WithTimeout(ctx, farPatience)
	defer cancel()
	h.mu.RLock()
	l := h.links[peer.ID(id)]
	var ends []ma.Multiaddr
	if l != nil && l.stream != nil {
		ends = []ma.Multiaddr{l.stream.remote}
	}
	h.mu.RUnlock()
	// The port of a connection that the peer has opened takes no others.
	at := slices.DeleteFunc(tcpEnds(h.dialable(peer.ID(id))), func(p netip.AddrPort) bool {
		return !slices.ContainsFunc(ends, func(a ma.Multiaddr) bool { return sameMachine(a, p) })
	})
	for i := 0; i < roundTrips && len(at) > 0; i++ {
		var d net.Dialer
		began := time.Now()
		c, err := d.DialContext(ctx, "tcp", at[0].String())
		if err != nil {
			return best
		}
		took := time.Since(began)
		if exact := handshakeTime(c); exact > 0 {
			took = exact
		}
		_ = c.Close()
		if best == 0 || took < best {
			best = took
		}
	}
	return best
}

// sameMachine reports whether an address has the IP address of a port.
func sameMachine(a ma.Multiaddr, p netip.AddrPort) bool {
	ip, err := manet.ToIP(a)
	return err == nil && ip.Equal(p.Addr().AsSlice())
}

// tcpEnds returns the TCP ports among some addresses, without those behind relays.
func tcpEnds(addrs []ma.Multiaddr) (ports []netip.AddrPort) {
	for _, a := range addrs {
		if at, err := manet.ToNetAddr(a); err == nil && !isRelayed(a) {
			if tcp, ok := at.(*net.TCPAddr); ok {
				p := tcp.AddrPort()
				ports = append(ports, netip.AddrPortFrom(p.Addr().Unmap(), p.Port()))
			}
		}
	}
	return ports
}

// elsewhere returns the ports that are not on this machine, or all if there are no others. Peers of several machines may announce
// the same private address, such as that of a network of containers, and behind it is this machine.
func elsewhere(ports []netip.AddrPort) []netip.AddrPort {
	slices.SortFunc(ports, netip.AddrPort.Compare)
	ports = slices.Compact(ports)
	own, _ := net.InterfaceAddrs() // without them only loopback is left out
	far := slices.DeleteFunc(slices.Clone(ports), func(p netip.AddrPort) bool {
		return p.Addr().IsLoopback() || slices.ContainsFunc(own, func(a net.Addr) bool {
			n, ok := a.(*net.IPNet)
			return ok && n.IP.Equal(p.Addr().AsSlice())
		})
	})
	if len(far) > 0 {
		return far
	}
	return ports
}

// knock tries all ports at the same time. The answer that tells most counts.
func knock(ctx context.Context, ports []netip.AddrPort) (best Knocked) {
	ctx, cancel := context.WithTimeout(ctx, farPatience)
	defer cancel()
	ports = ports[:min(len(ports), maxReasons)]
	results := make(chan Knocked, len(ports))
	for _, p := range ports {
		go func() { // it ends with the context, and the channel has room for its result
			var d net.Dialer
			c, err := d.DialContext(ctx, "tcp", p.String())
			switch {
			case err == nil:
				_ = c.Close()
				results <- KnockedOpen
			case errors.Is(err, syscall.ECONNREFUSED):
				results <- KnockedRefused
			default:
				results <- KnockedSilent
			}
		}()
	}
	for range ports {
		best = max(best, <-results)
	}
	return best
}

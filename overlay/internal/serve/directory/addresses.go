package directory

import (
	"crypto/x509"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/chorus-net/chorus/internal/port"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/serve/members"
)

// machine is what a peer knows of the machine that it runs on.
type machine struct {
	id       uint64 // equal for peers that share a loopback interface
	name     string
	ring     []netip.Addr   // at which other peers reach this one
	networks []netip.Prefix // its addresses beyond loopback, each with the length of its network
}

// look describes this machine. What the system does not tell is left out.
func (d *Directory) look() machine {
	var m machine
	m.name, _ = os.Hostname()
	boot, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	network, _ := os.Readlink("/proc/self/ns/net") // containers share the kernel, but not loopback
	m.id = members.ID(d.mesh.Ring.ID.String(), m.name, string(boot), network)
	for _, addr := range d.mesh.Host.Addrs() {
		if parts := strings.Split(addr, "/"); len(parts) > 2 && !slices.Contains(parts, "p2p-circuit") {
			if ip, err := netip.ParseAddr(parts[2]); err == nil {
				m.ring = append(m.ring, ip)
			}
		}
	}
	addrs, _ := net.InterfaceAddrs()
	for _, addr := range addrs {
		if p, err := netip.ParsePrefix(addr.String()); err == nil && p.Addr().IsGlobalUnicast() {
			m.networks = append(m.networks, p)
		}
	}
	return m
}

// has reports whether an address is one of the machine's.
func (m *machine) has(ip netip.Addr) bool {
	return slices.ContainsFunc(m.networks, func(p netip.Prefix) bool { return p.Addr() == ip })
}

// hosts returns the machine's addresses beyond loopback. Those that the ring uses come first. An address that only the ring
// knows is that of a NAT, which need not forward the port, so it is left out.
func (m *machine) hosts() (hosts []string) {
	all := slices.DeleteFunc(slices.Clone(m.ring), func(ip netip.Addr) bool { return !m.has(ip) })
	for _, p := range m.networks {
		all = append(all, p.Addr())
	}
	for _, ip := range all {
		if !slices.Contains(hosts, ip.String()) {
			hosts = append(hosts, ip.String())
		}
	}
	return hosts
}

// addrPort returns a TCP address, and the zero value for any other.
func addrPort(a net.Addr) netip.AddrPort {
	if a == nil {
		return netip.AddrPort{}
	}
	ap, _ := netip.ParseAddrPort(a.String())
	return netip.AddrPortFrom(ap.Addr().Unmap().WithZone(""), ap.Port())
}

// candidates returns the addresses at which clients may reach a listener, the best one first. cert is its certificate, or nil.
// verified is false if clients on other machines will refuse the certificate at these addresses.
func (m *machine) candidates(at netip.AddrPort, loopbackOnly bool, cert *x509.Certificate) (addrs []string, verified bool) {
	var remote, local []string
	switch ip := at.Addr(); {
	case !ip.IsValid():
		return nil, true
	case ip.IsUnspecified():
		remote, local = m.hosts(), []string{"127.0.0.1"}
	case ip.IsLoopback():
		local = []string{ip.String()}
	default:
		remote = []string{ip.String()}
	}
	if loopbackOnly {
		remote = nil
	}
	verified = true
	if cert != nil {
		if named := m.inCertificate(remote, cert); len(named) > 0 {
			remote = named
		} else {
			verified = len(remote) == 0
		}
		if len(local) > 0 && cert.VerifyHostname(local[0]) != nil {
			if cert.VerifyHostname("localhost") == nil {
				local[0] = "localhost"
			} else if len(remote) > 0 {
				local = nil
			}
		}
	}
	for _, host := range slices.Concat(remote[:min(len(remote), port.MaxAdvertised-1)], local) {
		if addr := net.JoinHostPort(host, strconv.Itoa(int(at.Port()))); wire.CheckHostPort(addr) == nil {
			addrs = append(addrs, addr)
		}
	}
	return addrs, verified
}

// inCertificate returns the hosts that a certificate names. If there are none, it returns the name that the certificate has for
// this machine. Several peers may share a certificate, so that is the one like the host name, or else the only one.
func (m *machine) inCertificate(hosts []string, cert *x509.Certificate) []string {
	named := slices.DeleteFunc(slices.Clone(hosts), func(host string) bool { return cert.VerifyHostname(host) != nil })
	if len(named) > 0 || len(hosts) == 0 {
		return named
	}
	for _, name := range cert.DNSNames {
		if m.name != "" && strings.HasPrefix(strings.ToLower(name)+".", strings.ToLower(m.name)+".") {
			return []string{name}
		}
		if name != "localhost" && !strings.Contains(name, "*") {
			named = append(named, name)
		}
	}
	if len(named) != 1 {
		return nil
	}
	return named
}

// choose returns the addresses of a port for a client that has reached this machine at local. here says that the port is on this
// machine too. Only a client that came over loopback gets a loopback address, and only for such a port.
func (m *machine) choose(p *wire.Port, here bool, local netip.Addr) []string {
	var chosen []string
	best := unreachable
	for _, addr := range p.Addrs {
		switch rank := m.rank(addr, here, local); {
		case rank == unreachable:
		case p.Given:
			chosen = append(chosen, addr)
		case rank < best:
			chosen, best = []string{addr}, rank
		}
	}
	return chosen
}

// How likely a client is to reach an address, the best first.
const (
	sameAddress   = iota // it has reached this machine there
	sameNetwork          // it has reached this machine in that network
	sharedNetwork        // this machine is in that network too
	otherNetwork
	ambiguous // two machines have that address, as the bridges of containers do
	unreachable
)

func (m *machine) rank(addr string, here bool, local netip.Addr) int {
	host, _, _ := net.SplitHostPort(addr)
	ip, _ := netip.ParseAddr(host)
	switch {
	case ip.IsLoopback() || host == "localhost":
		if here && (local.IsLoopback() || !local.IsValid()) { // a Unix socket has no address
			return sameAddress
		}
		return unreachable
	case !here && m.has(ip):
		return ambiguous
	case ip.IsValid() && ip == local:
		return sameAddress
	}
	rank := otherNetwork
	for _, p := range m.networks {
		if p.Contains(ip) && p.Contains(local) {
			return sameNetwork
		} else if p.Contains(ip) {
			rank = sharedNetwork
		}
	}
	return rank
}

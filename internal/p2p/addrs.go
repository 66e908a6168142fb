package p2p

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/libp2p/go-netroute"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

// The order of this host's addresses. Some places tell others only a few of them: tokens, the peer's
// record, reservations at relays. They all take the first ones of Addrs. So this order decides which
// addresses others learn.

// MaxAnnounce bounds Config.Announce, so that tokens and records keep room for the host's own addresses.
const MaxAnnounce = 4

// ParseAnnounce reads the addresses of Config.Announce. Each must name one host and one port, of TCP or QUIC.
func ParseAnnounce(addrs []string) ([]ma.Multiaddr, error) {
	if len(addrs) > MaxAnnounce {
		return nil, fmt.Errorf("%d addresses, at most %d", len(addrs), MaxAnnounce)
	}
	var list []ma.Multiaddr
	for _, s := range addrs {
		a, err := ma.NewMultiaddr(s)
		if err != nil || !canDial(a) {
			return nil, fmt.Errorf("others cannot dial %.300q: write /dns/NAME/tcp/4747, /ip4/192.0.2.7/tcp/4747 or /ip4/192.0.2.7/udp/4747/quic-v1", s)
		}
		if !slices.ContainsFunc(list, a.Equal) {
			list = append(list, a)
		}
	}
	return list, nil
}

// canDial reports whether an address has a host and a port, and fits into a token.
func canDial(a ma.Multiaddr) bool {
	hosts := []int{ma.P_IP4, ma.P_IP6, ma.P_DNS, ma.P_DNS4, ma.P_DNS6}
	if len(a) < 2 || len(a.Bytes()) > 255 || !slices.Contains(hosts, a[0].Code()) || manet.IsIPUnspecified(a) || a[1].Value() == "0" {
		return false
	}
	return len(a) == 2 && a[1].Code() == ma.P_TCP || len(a) == 3 && a[1].Code() == ma.P_UDP && a[2].Code() == ma.P_QUIC_V1
}

// place is the network to which an address belongs, as far as that says who can reach it. Smaller values
// are better.
type place int

const (
	placeRelay   place = iota // an address at a relay; the host has one only if others cannot reach it directly
	placeDefault              // the address from which the machine talks to the rest of the world
	placePublic               // any other public address
	placeOther                // in another network to which the machine belongs
	placeBridge               // of a bridge for containers and virtual machines; usually only this machine reaches it
	placeLink                 // link-local, valid on one link only
	placeLoop                 // loopback, valid on this machine only
)

// places holds the places of this machine's own addresses that cannot be told from their ranges.
type places map[netip.Addr]place

// of returns the place of an address.
func (p places) of(a ma.Multiaddr) place {
	if isRelayed(a) {
		return placeRelay
	}
	ip, err := manet.ToIP(a)
	at, ok := netip.AddrFromSlice(ip)
	if err != nil || !ok {
		return placePublic // it has a DNS name
	}
	at = at.Unmap()
	known, ok := p[at]
	switch {
	case at.IsLoopback():
		return placeLoop
	case at.IsLinkLocalUnicast():
		return placeLink
	case ok && (known == placeDefault || !manet.IsPublicAddr(a)):
		return known
	case manet.IsPublicAddr(a):
		return placePublic
	default:
		return placeOther
	}
}

// order returns the addresses with the best ones first. Within a place they are in the order of their
// bytes, so IPv4 comes before IPv6, and TCP before UDP.
func (p places) order(addrs []ma.Multiaddr) []ma.Multiaddr {
	out := slices.Clone(addrs)
	slices.SortFunc(out, func(a, b ma.Multiaddr) int { return cmp.Or(cmp.Compare(p.of(a), p.of(b)), a.Compare(b)) })
	return out
}

// ownPlaces finds the places of this machine's addresses. It remembers them for subnetsFor, since asking
// the system takes time.
type ownPlaces struct {
	mu    sync.Mutex
	known places
	at    time.Time
}

// get returns the places of this machine's addresses.
func (o *ownPlaces) get() places {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.known == nil || time.Since(o.at) > subnetsFor {
		o.known, o.at = machinePlaces(), time.Now()
	}
	return o.known
}

// farAway are addresses from the ranges for documentation (RFC 5737, RFC 3849). The default route leads to
// them, as to everything that is far away. They are only looked up in the routing table. Nothing is sent to
// them.
var farAway = []net.IP{net.ParseIP("198.51.100.1"), net.ParseIP("2001:db8::1")}

// machinePlaces asks the system which of its addresses belong to bridges, and which one the default route
// uses.
func machinePlaces() places {
	found := make(places)
	interfaces, err := net.Interfaces()
	if err != nil {
		return found
	}
	for _, i := range interfaces {
		addrs, err := i.Addrs()
		if err != nil || !isBridge(i.Name) {
			continue
		}
		for _, a := range addrs {
			if p, err := netip.ParsePrefix(a.String()); err == nil {
				found[p.Addr().Unmap()] = placeBridge
			}
		}
	}
	router, err := netroute.New()
	if err != nil {
		return found
	}
	for _, ip := range farAway {
		if _, _, from, err := router.Route(ip); err == nil {
			if at, ok := netip.AddrFromSlice(from); ok {
				found[at.Unmap()] = placeDefault // this counts even if the address belongs to a bridge
			}
		}
	}
	return found
}

// isBridge reports whether an interface is a bridge between virtual machines or containers, as Docker,
// Podman and libvirt make them.
func isBridge(name string) bool {
	if _, err := os.Stat(filepath.Join("/sys/class/net", name, "bridge")); err == nil {
		return true
	}
	return strings.HasPrefix(name, "bridge") || strings.HasPrefix(name, "vmnet") // of macOS
}

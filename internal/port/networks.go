package port

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
)

// Networks are ranges of IP addresses. An IPv4 address counts as such, also when it is mapped into IPv6.
type Networks []netip.Prefix

// ParseNetworks reads networks and single addresses with commas between them, such as "10.0.0.0/8, fd00::/8, 192.0.2.7".
// The empty text has none.
func ParseNetworks(text string) (Networks, error) {
	if text == "" {
		return nil, nil
	}
	var all Networks
	for one := range strings.SplitSeq(text, ",") {
		one = strings.TrimSpace(one)
		network, err := ParseNetwork(one)
		if err != nil {
			return nil, err
		}
		// 10.1.2.3/8 is how tools print the address of a host. Taking it for the network would trust more than was meant.
		if network != network.Masked() {
			return nil, fmt.Errorf("%q is an address inside a network: write %s for the network, or %s for that host", one, network.Masked(), network.Addr())
		}
		all = append(all, network)
	}
	return all, nil
}

// ParseNetwork reads ADDRESS/BITS, or an address alone. It keeps the bits of the address beyond the mask.
func ParseNetwork(text string) (netip.Prefix, error) {
	network, err := netip.ParsePrefix(text)
	if addr, bad := netip.ParseAddr(text); bad == nil && addr.Zone() == "" {
		network, err = netip.PrefixFrom(addr, addr.BitLen()), nil
	}
	if err != nil {
		return network, fmt.Errorf("%.100q is no network: write it like 10.0.0.0/8, fd00::/8 or 192.0.2.7, without host name, port or zone", text)
	}
	if addr := network.Addr(); addr.Is4In6() && network.Bits() >= 96 {
		network = netip.PrefixFrom(addr.Unmap(), network.Bits()-96)
	}
	return network, nil
}

// Contains reports whether an address is in one of the networks.
func (n Networks) Contains(addr netip.Addr) bool {
	return slices.ContainsFunc(n, func(network netip.Prefix) bool { return network.Contains(addr) })
}

// ipOf returns the IP address of a caller, unmapped and without zone. It is not valid for a Unix socket.
func ipOf(a net.Addr) netip.Addr {
	both, _ := netip.ParseAddrPort(a.String())
	return both.Addr().Unmap().WithZone("")
}

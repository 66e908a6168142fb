package p2p_test

import (
	"slices"
	"testing"

	ma "github.com/multiformats/go-multiaddr"

	"github.com/chorus-net/chorus/internal/p2p"
)

// The addresses at which others can reach a peer come first, since most of them are told only the first few.
func TestOrderOfAddresses(t *testing.T) {
	const relay = "/ip4/11.22.33.1/tcp/1/p2p/12D3KooWEZXjE41uU4EL2gpkAQeDXYok6wghN7wwNVPF5bwkaNfS/p2p-circuit"
	want := []string{
		relay,
		"/ip4/192.168.1.7/tcp/4747", "/ip4/192.168.1.7/udp/4747/quic-v1", // of the default route
		"/ip4/11.22.33.9/tcp/4747", // where a router leads on to the peer
		"/ip4/10.9.0.1/tcp/4747",   // of a VPN
		"/ip4/10.0.0.1/tcp/4747", "/ip4/172.17.0.1/tcp/4747",
		"/ip4/169.254.1.1/tcp/4747", "/ip6/fe80::1/tcp/4747",
		"/ip4/127.0.0.1/tcp/4747", "/ip6/::1/tcp/4747",
	}
	var addrs []ma.Multiaddr
	for _, s := range want {
		addrs = append(addrs, ma.StringCast(s))
	}
	slices.SortFunc(addrs, ma.Multiaddr.Compare) // as libp2p has them
	var got []string
	for _, a := range p2p.OrderAddrs(addrs, "192.168.1.7", "10.0.0.1", "172.17.0.1") {
		got = append(got, a.String())
	}
	if !slices.Equal(got, want) {
		t.Errorf("it is %q\nwant  %q", got, want)
	}
}

func TestParseAnnounce(t *testing.T) {
	for addr, good := range map[string]bool{
		"/dns/ada/tcp/4747": true, "/ip4/192.0.2.7/udp/4747/quic-v1": true, "/ip6/2001:db8::1/tcp/1": true,
		"ada:4747": false, "/dns/ada": false, "/dns/ada/udp/4747": false, "/ip4/0.0.0.0/tcp/4747": false, "/dns/ada/tcp/0": false, "/dns/ada/tcp/80/ws": false,
		"/dns/ada/tcp/4747/p2p/12D3KooWEZXjE41uU4EL2gpkAQeDXYok6wghN7wwNVPF5bwkaNfS": false,
	} {
		if _, err := p2p.ParseAnnounce([]string{addr}); good != (err == nil) {
			t.Errorf("%s: %v", addr, err)
		}
	}
}

package report

import (
	"slices"

	"github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// examineReach is checkReach for this peer. A ring of several peers that all listen on loopback was meant for one machine.
func (rp *Reporter) examineReach() client.Check {
	c := checkReach(rp.mesh.Host.Reach(), rp.mesh.Host.Addrs())
	if peers := rp.mesh.View().Peers(); c.State == client.CheckWarn && len(peers) > 1 && !slices.ContainsFunc(peers, beyondLoopback) {
		return Fine("reach", "loopback only, like all peers of this ring; a peer on another machine can join only after --listen is changed")
	}
	return c
}

// beyondLoopback reports whether a peer may have an address other than loopback. One behind a NAT may tell none.
func beyondLoopback(p chord.Peer) bool {
	return len(p.Addrs) == 0 || slices.ContainsFunc(p.Addrs, func(s string) bool {
		a, err := multiaddr.NewMultiaddr(s)
		return err != nil || !manet.IsIPLoopback(a) || mesh.IsRelayed(a)
	})
}

// checkReach says whether others can reach this peer. r is what others have found out. If nobody could
// tell, the addresses of this peer decide.
func checkReach(r p2p.Reach, addrs []string) client.Check {
	const forward = "forward port 4747 (UDP and TCP, or what --listen says) to this host; then calls need no relay"
	const listen = "peer run --listen /ip4/0.0.0.0/tcp/4747 --listen /ip4/0.0.0.0/udp/4747/quic-v1"
	direct, public := 0, 0
	for _, s := range addrs {
		a, err := multiaddr.NewMultiaddr(s)
		if err != nil || manet.IsIPLoopback(a) || mesh.IsRelayed(a) {
			continue
		}
		direct++
		if manet.IsPublicAddr(a) {
			public++
		}
	}
	switch {
	case r.State == p2p.ReachPrivate && len(r.Relays) == 0:
		return here(Broken("reach", forward+", or start a peer that the others can reach: it relays by itself",
			"behind a NAT or firewall (%d peers tried), and no peer of the ring serves as relay: others cannot open connections to this one", r.Asked), "")
	case r.State == p2p.ReachPrivate:
		return here(Odd("reach", forward, "behind a NAT or firewall (%d peers tried): reached by relay, through %d peers, and directly where hole punching works", r.Asked, len(r.Relays)), "")
	case r.State == p2p.ReachPublic:
		return Fine("reach", "public: %d peers beyond this network were asked and reached it; it relays for peers that are not reachable", r.Asked)
	case public > 0:
		return Fine("reach", "%d public addresses; no peer outside this network is connected, so a firewall cannot be ruled out", public)
	case direct > 0:
		return Fine("reach", "private: %d addresses in a local network, and all connected peers are in it", direct)
	default:
		return here(Odd("reach", listen, "loopback only: peers on other machines cannot reach this one"), listen)
	}
}

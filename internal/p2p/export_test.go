package p2p

import (
	"context"
	"crypto/x509"
	"crypto/x509/pkix"
	"io"
	"math/big"
	"net/netip"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
	ltls "github.com/libp2p/go-libp2p/p2p/security/tls"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/chorus-net/chorus/chord"
)

// FarFromAll makes a host treat all peers as if they were in other networks, even those on loopback. If walled is
// set, all peers that it asks say that they cannot connect to it.
func FarFromAll(c *Config, walled bool) {
	c.near, c.walled = func() []netip.Prefix { return nil }, walled
}

// Near makes a host ask nets for the networks to which this machine belongs.
func Near(c *Config, nets func() []netip.Prefix) { c.near = nets }

// Hasty makes a host close connections beyond MaxPeers as soon as nobody uses them.
func Hasty(c *Config) { c.fresh = time.Millisecond }

// NewRanges returns the rules of a profile. Its methods are those of ranges, for tests.
func NewRanges(p Profile, given ...string) *ranges { return newRanges(p, given) }

func (r *ranges) Announced(local []ma.Multiaddr) []ma.Multiaddr { return r.announced(local) }
func (r *ranges) SeenAt(a ma.Multiaddr)                         { r.seen = manet.IsPublicAddr(a) }
func (r *ranges) Found(hidden bool, open, relayed []ma.Multiaddr) bool {
	return r.found(hidden, r.seen, open, relayed)
}
func (r *ranges) MayDial(a ma.Multiaddr) bool { return r.mayDial(a) }

// Believe returns what a host takes for true in the answer to its question of how it is reached.
func Believe(from ma.Multiaddr, listens, answer []ma.Multiaddr) (seen ma.Multiaddr, open []ma.Multiaddr) {
	v := plausible(from, listens, answer)
	return v.seen, v.open
}

// SeenByMost reports whether a host takes its address for a public one, if peers see it at these addresses.
func SeenByMost(seen ...ma.Multiaddr) bool {
	r := reach{answers: make(map[peer.ID]dialBackResult)}
	for i, a := range seen {
		r.answers[peer.ID(rune('a'+i))] = dialBackResult{seen: a}
	}
	return r.isSeen()
}

// Gatekeeper is a gatekeeper without a host.
type Gatekeeper struct{ k *gatekeeper }

// NewGatekeeper returns a gatekeeper that takes no peer for connected.
func NewGatekeeper(g Gate) Gatekeeper {
	return Gatekeeper{newGatekeeper(g, func(peer.ID) bool { return false }, func(peer.ID) {})}
}

// Enter checks a peer at the end of its handshake. Recheck and Known are the methods of the gatekeeper.
func (g Gatekeeper) Enter(id chord.PeerID) error { return g.k.check(peer.ID(id), nil, false) }
func (g Gatekeeper) Recheck()                    { g.k.recheck() }
func (g Gatekeeper) Known(id chord.PeerID) bool  { _, ok := g.k.known(peer.ID(id)); return ok }

// At, ParseLines and AppendLines are at, parseLines and appendLines, for tests.
var (
	At          = at
	ParseLines  = parseLines
	AppendLines = appendLines
)

// RankDials lets tests look at the ranking.
var RankDials = rankDials

// PathOf is pathOf, for tests.
var PathOf = pathOf

// TCPPorts is tcpPorts, for tests.
var TCPPorts = tcpPorts

// ReadMessage and WriteMessage are readMessage and writeMessage, for tests.
var (
	ReadMessage  = readMessage
	WriteMessage = writeMessage
)

// AppendForward, ParseForward and AskWay are for tests in which a stranger does other things than AskAdmission
// does.
func AppendForward(b []byte, to chord.PeerID) []byte { return appendForward(b, peer.ID(to)) }

func ParseForward(b []byte) (chord.PeerID, bool, error) {
	to, ok, err := parseForward(b)
	return chord.PeerID(to), ok, err
}

// AskWay connects to the peer at a TCP address, asks it to forward to another peer, and lets talk use the
// connection.
func AskWay(ctx context.Context, key crypto.PrivKey, addr string, to chord.PeerID, talk func(io.ReadWriter) error) error {
	info, err := peer.AddrInfoFromString(addr)
	if err != nil {
		return err
	}
	identity, err := ltls.NewIdentity(key)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, admissionTime)
	defer cancel()
	_, err = askTCP(ctx, identity, info.ID, info.Addrs[0], func(s duplex) ([]byte, error) {
		if _, err := exchange(ctx, s, appendForward(nil, peer.ID(to))); err != nil {
			return nil, err
		}
		return nil, talk(s)
	})
	return err
}

// BeSilent is a stranger that connects to an address in order to be let in, and stops after the first byte.
func BeSilent(ctx context.Context, key crypto.PrivKey, addr string, silent chan<- struct{}) error {
	info, err := peer.AddrInfoFromString(addr)
	if err != nil {
		return err
	}
	identity, err := ltls.NewIdentity(key)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 2*admissionTime)
	defer cancel()
	ask := askTCP
	if hasProtocol(info.Addrs[0], ma.P_QUIC_V1) {
		ask = askQUIC
	}
	_, err = ask(ctx, identity, info.ID, info.Addrs[0], func(s duplex) ([]byte, error) {
		if _, err := s.Write([]byte{0}); err != nil {
			return nil, err
		}
		close(silent)
		return io.ReadAll(s)
	})
	return err
}

// OrderAddrs returns addresses in the order in which a host announces them. first is the address that the default
// route uses, and bridges are those of bridges.
func OrderAddrs(addrs []ma.Multiaddr, first string, bridges ...string) []ma.Multiaddr {
	known := places{netip.MustParseAddr(first): placeDefault}
	for _, b := range bridges {
		known[netip.MustParseAddr(b)] = placeBridge
	}
	return known.order(addrs)
}

// OpenWhileClosing opens a stream to a peer while the host closes. The channel is closed once those who wait
// for the stream are told.
func OpenWhileClosing(h *Host, id chord.PeerID) <-chan struct{} {
	d := &dial{done: make(chan struct{})}
	h.mu.Lock()
	l := h.link(peer.ID(id))
	l.dial, h.closed = d, true
	h.mu.Unlock()
	h.open(l, d)
	return d.done
}

// SayReached makes a host believe that all others reach it at these addresses, or nowhere if there are none.
func SayReached(h *Host, open []ma.Multiaddr) {
	h.reach.mu.Lock()
	clear(h.reach.answers)
	for _, id := range []peer.ID{"x", "y", "z"} {
		h.reach.answers[id] = dialBackResult{at: time.Now(), open: open}
	}
	h.reach.mu.Unlock()
	h.reach.kick()
}

// SaySeen makes a host believe that another one sees and reaches it at an address.
func SaySeen(h *Host, at ma.Multiaddr) {
	h.reach.mu.Lock()
	h.reach.answers["x"] = dialBackResult{at: time.Now(), seen: at, open: []ma.Multiaddr{at}}
	h.reach.mu.Unlock()
	h.reach.kick()
}

// Reserve asks a peer that is connected for a place at it.
func Reserve(ctx context.Context, h *Host, relay chord.PeerID) bool {
	return newReservations(h.host).reserve(ctx, peer.ID(relay))
}

// AskAdmissionAt is AskAdmission from a machine whose clock is ahead by so much.
func AskAdmissionAt(ctx context.Context, ahead time.Duration, key crypto.PrivKey, addr string, request []byte) ([]byte, error) {
	now := time.Now().Add(ahead)
	identity, err := ltls.NewIdentity(key, ltls.WithCertTemplate(&x509.Certificate{ // as libp2p has it
		SerialNumber: big.NewInt(1), Subject: pkix.Name{SerialNumber: "1"}, NotBefore: now.Add(-time.Hour), NotAfter: now.Add(1000 * time.Hour),
	}))
	if err != nil {
		return nil, err
	}
	return askAdmission(ctx, nil, identity, addr, request)
}

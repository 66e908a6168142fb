package p2p

import (
	"fmt"
	"net"
	"net/netip"
	"runtime"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/chorus-net/chorus/internal/panics"
	"github.com/chorus-net/chorus/internal/rpc"
)

// Config configures a Host. Registry is required, and so is Key or Host.
type Config struct {
	// Key is the peer's identity.
	Key crypto.PrivKey
	// Listen holds the multiaddrs to listen on. If it is empty the host does not listen.
	Listen []string
	// Ring is the ID of the ring. It is part of the name of every protocol, so peers of different rings
	// cannot talk to each other.
	Ring []byte
	// Registry holds the handlers that other peers may call.
	Registry *rpc.Registry
	// Panics catches the panics of the handlers of streams. Nil catches none.
	Panics *panics.Reporter
	// Gate decides who may connect. Nil makes everybody a member, as in an open ring.
	Gate Gate

	// Host is a libp2p host to run on. If it is set, Key, Listen and the options below are not used. Close
	// leaves it open, and Kill closes it. It cannot be combined with a Gate, which works within the
	// transports.
	Host host.Host
	// Options are passed to libp2p after those that follow from this Config.
	Options []libp2p.Option
	// ListenUDP opens the sockets for QUIC. Simulated networks set it. Nil means the system's sockets.
	ListenUDP func(network string, addr *net.UDPAddr) (net.PacketConn, error)
	// Network opens connections in place of the system's TCP. QUIC is off then. Nil means the system's TCP.
	Network Network
	// Profile says which addresses are announced and dialled. It has no effect on a Host that was passed
	// in. Empty means ProfileAuto.
	Profile Profile
	// Given holds addresses that the operator has configured. They are dialled in any profile.
	Given []string
	// Announce holds addresses that others are told before all others, in any profile. The host need not listen on them.
	Announce []string
	// Metrics is where libp2p registers its Prometheus metrics, unless Host is set. Nil means none.
	Metrics prometheus.Registerer
	// MaxMemory bounds the memory that libp2p sets aside for connections and streams. It is in bytes, and
	// at least LeastMemory. Zero means an eighth of the memory of the machine or container.
	MaxMemory int64
	// MaxFiles bounds the file descriptors that connections take. It is at least LeastFiles. Zero means
	// half of what the process may open.
	MaxFiles int

	// DisableKad turns Kademlia off.
	DisableKad bool

	// MaxPeers bounds the peers to which a stream is kept. The one that was unused for longest makes way
	// for a new one. If there are more connections than that, those are closed on which no call is under
	// way. Zero means 256, or fewer if the two bounds above have no room for so many: a peer takes 512 KiB,
	// and five of eight files are for peers.
	MaxPeers int
	// DialTimeout bounds an attempt to reach a peer. Zero: 5 s.
	DialTimeout time.Duration
	// Workers is the number of handlers that may run at the same time, without inline ones. Zero means 256.
	Workers int
	// Waiting is how many requests may wait for a worker. Zero: 1024.
	Waiting int
	// MaxCalls and MaxBytes bound the requests and casts that are read from one peer each second, and their
	// bytes. Zero means 100,000 and 256 MiB.
	MaxCalls, MaxBytes int
	// Call configures the connections further. These fields are used: MaxFrame, MaxPending, MaxQueue,
	// CallTimeout and WriteTimeout.
	Call rpc.Config

	near   func() []netip.Prefix // for tests: the networks to which this machine belongs; nil: ask the system
	walled bool                  // for tests: behave as if nobody could open connections to this host
	fresh  time.Duration         // for tests: how long a connection counts as in use after its last use; zero: 20 s
}

// maxFrame is the largest message between peers, in bytes. It leaves room for a page of an ordered
// namespace's changes, whose last transaction is not cut.
const maxFrame = 4 << 20

// withDefaults returns a copy in which each zero field has its default.
func (c Config) withDefaults() Config {
	if c.MaxPeers == 0 {
		c.MaxPeers = 256
	}
	if c.DialTimeout == 0 {
		c.DialTimeout = 5 * time.Second
	}
	if c.Workers == 0 {
		c.Workers = 256
	}
	if c.Waiting == 0 {
		c.Waiting = 1024
	}
	if c.MaxCalls == 0 {
		c.MaxCalls = 100_000
	}
	if c.MaxBytes == 0 {
		c.MaxBytes = 256 << 20
	}
	if c.Call.MaxFrame == 0 {
		c.Call.MaxFrame = maxFrame
	}
	if c.Call.MaxReplies == 0 {
		c.Call.MaxReplies = 8 << 20
	}
	if c.Call.MaxServing == 0 {
		c.Call.MaxServing = max(1, (c.Workers+c.Waiting)/4) // a quarter of what all peers share
	}
	if c.Call.MaxRunning == 0 {
		c.Call.MaxRunning = max(1, runtime.GOMAXPROCS(0)-1) // leaves one processor to other peers
	}
	if c.fresh == 0 {
		c.fresh = freshFor
	}
	if c.Host == nil {
		return c.withBounds()
	}
	return c
}

// validate names the first field that has an impossible value.
func (c Config) validate() error {
	if c.Key == nil && c.Host == nil {
		return fmt.Errorf("config: Key is missing")
	}
	if c.Registry == nil {
		return fmt.Errorf("config: Registry is missing")
	}
	for _, s := range c.Listen {
		if _, err := multiaddr.NewMultiaddr(s); err != nil {
			return fmt.Errorf("config: Listen %q: %w", s, err)
		}
	}
	if c.Gate != nil && (c.Host != nil || len(c.Options) > 0) {
		return fmt.Errorf("config: a Gate needs transports of the host's own making")
	}
	if err := c.Profile.validate(); err != nil {
		return err
	}
	if c.Host == nil {
		if err := c.validateBounds(); err != nil {
			return err
		}
	}
	if c.MaxPeers < 1 || c.Workers < 1 || c.Waiting < 0 || c.DialTimeout < 0 || c.MaxCalls < 0 || c.MaxBytes < 0 {
		return fmt.Errorf("config: negative bound")
	}
	return nil
}

// reachable reports whether peers beyond this machine's networks may want to connect to the host. They do
// not if it listens on loopback only, on a simulated network, or runs on a host that was passed in.
func (c Config) reachable() bool {
	return c.near != nil || c.Host == nil && c.ListenUDP == nil && c.Network == nil && slices.ContainsFunc(c.Listen, func(s string) bool {
		a, err := multiaddr.NewMultiaddr(s)
		return err == nil && !manet.IsIPLoopback(a)
	})
}

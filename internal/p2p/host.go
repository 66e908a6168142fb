package p2p

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	dht "github.com/libp2p/go-libp2p-kad-dht"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
)

// Host connects a peer to the others: it opens and accepts streams, and carries calls over them.
type Host struct {
	cfg    Config
	host   host.Host
	own    bool        // host was made here, and not passed in as Config.Host
	udp    *sockets    // the sockets of QUIC; nil unless own
	keeper *gatekeeper // nil in an open ring
	admit  *admission  // nil in an open ring
	ranges *ranges     // which addresses are announced and dialled; nil unless own
	reach  *reach      // whether others can connect to this host; nil if it listens on loopback only, and unless own
	clones *clones     // finds other processes with this host's identity
	places ownPlaces
	kad    *dht.IpfsDHT // nil if it is turned off
	calls  protocol.ID  // the protocol of streams for calls
	// forwards is the protocol by which members forward strangers to this one.
	forwards protocol.ID
	workers  *rpc.Workers
	key      crypto.PrivKey

	// ctx ends when the host closes. stop ends it.
	ctx  context.Context
	stop context.CancelFunc
	wg   sync.WaitGroup // goroutines for dials, and for streams that are being retired
	once sync.Once
	end  error // the result of Close

	trimming atomic.Bool // a goroutine is closing connections beyond Config.MaxPeers

	mu           sync.RWMutex // guards the fields below
	closed       bool
	links        map[peer.ID]*link    // one for each known peer
	inUse        int                  // number of links with a stream
	streams      map[*stream]struct{} // all open streams, whether they are still used for new calls or not
	onDisconnect []func(chord.PeerID)
	past         rpc.Stats // counters of streams that have ended

	callBytes, kadBytes meter // bytes of calls, and of Kademlia
}

// closeTimeout bounds the time that Close takes, and killTimeout that of Kill.
const (
	closeTimeout = 8 * time.Second
	killTimeout  = 2 * time.Second
)

// New starts a host. The context bounds only the start.
func New(ctx context.Context, cfg Config) (*Host, error) {
	cfg = cfg.withDefaults()
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	if err := ctx.Err(); err != nil {
		return nil, fmt.Errorf("start host: %w", err)
	}
	prefix := cfg.prefix()
	h := &Host{
		cfg:      cfg,
		host:     cfg.Host,
		calls:    prefix + "/call/1",
		forwards: prefix + forwardSuffix,
		workers:  rpc.NewWorkers(cfg.Workers, cfg.Waiting),
		links:    make(map[peer.ID]*link),
		streams:  make(map[*stream]struct{}),
	}
	h.ctx, h.stop = context.WithCancel(context.Background())
	if h.host == nil {
		if err := h.makeHost(); err != nil {
			h.stop()
			return nil, err
		}
	}
	// A host that was passed in has its key in its own books, and perhaps no Config.Key.
	h.key = h.host.Peerstore().PrivKey(h.host.ID())
	h.clones = newClones(h, prefix) // Close needs it, also if Kademlia does not start
	if !cfg.DisableKad {
		var err error
		if h.kad, err = newKad(&kadHost{Host: h.host, meter: &h.kadBytes, member: h.isMember, budget: h.budgetOf, ctx: h.ctx}, prefix); err != nil {
			return nil, errors.Join(err, h.Close())
		}
	}
	// Only a host that was made here closes its own connections.
	if h.own {
		h.watchCount()
	}
	h.handle(h.calls, h.accept)
	h.handle(h.clones.protocol, h.clones.serve)
	if h.admit != nil {
		h.handle(h.forwards, h.serveForwarded)
		h.admit.host.Store(h)
	}
	if cfg.reachable() {
		h.reach = newReach(h, h.ranges, prefix)
		h.reach.start()
	}
	return h, nil
}

// prefix returns what the names of the ring's protocols begin with.
func (c Config) prefix() protocol.ID { return protocol.ID("/chorus/" + hex.EncodeToString(c.Ring)) }

// handle serves the streams of a protocol. A panic resets its stream.
func (h *Host) handle(id protocol.ID, serve network.StreamHandler) {
	h.host.SetStreamHandler(id, func(s network.Stream) {
		var err error
		defer func() {
			if err != nil {
				_ = s.Reset() // nothing else can be done with it
			}
		}()
		defer h.cfg.Panics.Catch(string(id), &err)
		serve(s)
	})
}

// makeHost makes the libp2p host. In a closed ring the gate checks each connection.
func (h *Host) makeHost() (err error) {
	if h.cfg.Gate != nil {
		h.keeper = newGatekeeper(h.cfg.Gate, h.connected, h.abortStreams)
		if h.admit, err = newAdmission(h.keeper, h.cfg.Key); err != nil {
			return err
		}
	}
	h.ranges = newRanges(h.cfg.Profile, h.cfg.Given)
	if h.ranges.fixed, err = ParseAnnounce(h.cfg.Announce); err != nil {
		return err
	}
	if h.host, h.udp, err = newLibp2p(h.cfg, h.calls, h.admit, connGater{keeper: h.keeper, ranges: h.ranges}, h.streamOpened); err != nil {
		return err
	}
	h.own = true
	return nil
}

// connected reports whether there is a connection to a peer.
func (h *Host) connected(id peer.ID) bool {
	return h.host.Network().Connectedness(id) == network.Connected
}

// abortStreams ends all streams of calls to a peer, because the peer now shows another pass. The streams
// got their role from the old one, and a recheck only looks at the last.
func (h *Host) abortStreams(id peer.ID) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for s := range h.streams {
		if s.link.id == id && !h.closed {
			h.wg.Go(s.conn.Abort)
		}
	}
}

// roleOf returns what a peer may do, to which there is a stream.
func (h *Host) roleOf(id chord.PeerID) (rpc.Role, error) {
	if h.keeper == nil {
		return rpc.RoleMember, nil
	}
	return h.keeper.role(peer.ID(id))
}

// isMember reports whether a peer may take part in Kademlia. Guests may not. A peer that has not shown a
// pass yet may.
func (h *Host) isMember(id peer.ID) bool {
	if h.keeper == nil {
		return true
	}
	role, known := h.keeper.known(id)
	return !known || role >= rpc.RoleMember
}

// isAdmitted reports whether a peer is certainly a member. In a closed ring it must have shown the pass of
// one.
func (h *Host) isAdmitted(id peer.ID) bool {
	if h.keeper == nil {
		return true
	}
	role, known := h.keeper.known(id)
	return known && role >= rpc.RoleMember
}

// Recheck asks the gate again about all peers that it has let in, and closes the connections to those that
// it refuses now.
func (h *Host) Recheck() {
	if h.keeper == nil {
		return
	}
	for _, id := range h.keeper.recheck() {
		_ = h.host.Network().ClosePeer(id) // the error means that the connection was already broken
	}
}

// PassOf returns the pass that a peer showed last, nil if it is unknown.
func (h *Host) PassOf(id chord.PeerID) []byte {
	if h.keeper == nil {
		return nil
	}
	return h.keeper.pass(peer.ID(id))
}

// ID returns the peer's ID.
func (h *Host) ID() chord.PeerID { return chord.PeerID(h.host.ID()) }

// Addrs returns the multiaddrs, without /p2p/, at which others can reach this peer. The most useful ones
// come first, for places that tell only some of them: those of Config.Announce, those at relays, that of the default route,
// others of the network, those of bridges, and loopback.
func (h *Host) Addrs() []string {
	var known places
	if h.own && h.cfg.ListenUDP == nil && h.cfg.Network == nil {
		known = h.places.get()
	}
	var addrs []string
	for _, a := range known.order(h.host.Addrs()) {
		addrs = append(addrs, a.String())
	}
	if h.own && len(h.ranges.fixed) > 0 {
		var first []string
		for _, a := range h.ranges.fixed {
			first = append(first, a.String())
		}
		addrs = append(first, slices.DeleteFunc(addrs, func(a string) bool { return slices.Contains(first, a) })...)
	}
	return addrs
}

// Kad returns the ring's Kademlia, nil if it is turned off.
func (h *Host) Kad() *dht.IpfsDHT { return h.kad }

// Libp2p returns the libp2p host on which this one runs. Callers can use it for further protocols.
func (h *Host) Libp2p() host.Host { return h.host }

// Sign signs data with the peer's key; see the function Sign.
func (h *Host) Sign(domain string, data []byte) ([]byte, error) { return Sign(h.key, domain, data) }

// OnDisconnect adds a callback for peers whose stream has ended, for whatever reason. It is only a hint: a
// new stream may exist already.
func (h *Host) OnDisconnect(f func(chord.PeerID)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.onDisconnect = append(h.onDisconnect, f)
}

// Stats returns the counters of all streams so far, including those that have ended.
func (h *Host) Stats() rpc.Stats {
	h.mu.RLock()
	defer h.mu.RUnlock()
	sum := h.past
	for s := range h.streams {
		sum = add(sum, s.conn.Stats())
	}
	return sum
}

// add adds up counters.
func add(a, b rpc.Stats) rpc.Stats {
	return rpc.Stats{
		Calls:   a.Calls + b.Calls,
		Casts:   a.Casts + b.Casts,
		Served:  a.Served + b.Served,
		Refused: a.Refused + b.Refused,
	}
}

// Close writes out what is queued, ends all streams, and stops the host. It takes 8 s at most, and returns
// an error if something did not end. Later calls fail with rpc.ErrClosed.
func (h *Host) Close() error {
	h.once.Do(func() {
		h.end = within(closeTimeout, func() error {
			streams := h.shut()
			h.host.RemoveStreamHandler(h.calls)
			h.host.RemoveStreamHandler(h.clones.protocol)
			h.withdrawKad()
			h.withdrawIntroduction()
			var wg sync.WaitGroup
			for _, s := range streams {
				wg.Go(func() { _ = s.conn.Close() })
			}
			wg.Wait()
			return h.release(h.own)
		})
	})
	return h.end
}

// Kill ends the host as a crash would. The sockets are closed, queued data is lost, and other peers are not
// told. It takes 2 s at most.
func (h *Host) Kill() {
	h.once.Do(func() {
		h.end = within(killTimeout, func() error {
			streams := h.shut()
			if h.udp != nil {
				h.udp.kill()
			}
			var wg sync.WaitGroup
			for _, c := range h.host.Network().Conns() {
				wg.Go(func() { _ = c.Close() })
			}
			wg.Wait()
			for _, s := range streams {
				s.conn.Abort()
			}
			return h.release(true)
		})
	})
}

// shut makes all further calls fail, and returns the streams that are open.
func (h *Host) shut() []*stream {
	h.stop()
	if h.admit != nil {
		h.admit.cancel()
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.closed = true
	return slices.Collect(maps.Keys(h.streams))
}

// spawn runs f on a goroutine for which Close waits. It does nothing if the host is closed.
func (h *Host) spawn(f func()) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if !h.closed {
		h.wg.Go(f)
	}
}

// release waits for all goroutines, and closes what the host has opened.
func (h *Host) release(closeHost bool) error {
	var errs []error
	h.workers.Close()
	if h.kad != nil {
		errs = append(errs, h.kad.Close())
	}
	if closeHost {
		errs = append(errs, h.host.Close())
	}
	if h.admit != nil {
		h.admit.close()
	}
	if h.udp != nil {
		errs = append(errs, h.udp.close())
	}
	h.wg.Wait()
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("close host: %w", err)
	}
	return nil
}

// within runs f, and waits for it for up to timeout.
func within(timeout time.Duration, f func() error) error {
	done := make(chan error, 1)
	go func() { done <- f() }()
	t := time.NewTimer(timeout)
	defer t.Stop()
	select {
	case err := <-done:
		return err
	case <-t.C:
		return fmt.Errorf("close host: not done after %v", timeout)
	}
}

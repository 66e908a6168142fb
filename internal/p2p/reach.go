package p2p

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/event"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/proto"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/chorus-net/chorus/chord"
)

// Reachability says whether other peers can open connections to this one.
type Reachability string

// The values of Reachability.
const (
	// ReachLocal means that the host does nothing to be reached. It listens on loopback only, uses a
	// simulated network, or runs on a host that was passed in.
	ReachLocal Reachability = "local"
	// ReachUnknown means that no peer outside of this machine's networks is connected, which could be
	// asked.
	ReachUnknown Reachability = "unknown"
	// ReachPublic means that the peers that were asked could open connections to this host.
	ReachPublic Reachability = "public"
	// ReachPrivate means that they could not. Others reach this host through relays.
	ReachPrivate Reachability = "private"
)

// Reach says how other peers reach this one.
type Reach struct {
	State  Reachability
	Asked  int            // number of peers whose answers decide
	Relays []chord.PeerID // peers that relay connections to this one
	WAN    bool           // see ProfileWAN
}

const (
	maxAnswers = 3                // peers whose answers are used
	answerFor  = 10 * time.Minute // how long an answer is valid
	settleTime = 4 * time.Second  // bound for Settle
	reachTick  = time.Minute      // longest time between two calls of update
	reachRetry = 5 * time.Second  // the same while this host needs more relays
	subnetsFor = 10 * time.Second // how long the networks of this machine are remembered
)

// reach finds out whether others can open connections to this host. If they cannot, it keeps reservations
// at relays. It has two goroutines. If all peers are in this machine's own networks, it asks nobody and
// sends nothing.
type reach struct {
	h        *Host
	ranges   *ranges
	protocol protocol.ID   // the protocol of dial back
	wake     chan struct{} // holds a token if there may be something to do

	mu      sync.Mutex
	answers map[peer.ID]dialBackResult // the last answer of each peer that was asked to dial back
	nets    []netip.Prefix             // the networks to which this machine belongs, as of netsAt
	netsAt  time.Time
	settled chan struct{} // closed after the first result, when relays are in place if they are needed; then nil
	onAddrs []func()      // callbacks of OnAddrs

	told         []ma.Multiaddr // the host's addresses when tell was last called; used by the goroutine of run only
	relay        relayService   // the same
	reservations *reservations  // this host's places at relays
	punches      *punches
}

// newReach returns a reach that has found out nothing yet.
func newReach(h *Host, r *ranges, prefix protocol.ID) *reach {
	return &reach{
		h: h, ranges: r, protocol: prefix + dialBackSuffix, wake: make(chan struct{}, 1),
		answers: make(map[peer.ID]dialBackResult), settled: make(chan struct{}), reservations: newReservations(h.host),
	}
}

// start answers other peers' questions, and begins to watch the host's connections.
func (r *reach) start() {
	r.h.handle(r.protocol, newDialBack(r.h.ctx, r.h.isAdmitted).serve)
	r.h.host.Network().Notify(&network.NotifyBundle{ConnectedF: r.connected, DisconnectedF: r.disconnected})
	r.h.wg.Go(func() { r.run(r.h.ctx) })
	r.h.wg.Go(func() { r.watch(r.h.ctx) })
}

// watch has update called after two events. One is that this machine has other addresses, as a laptop has that was
// moved. The other is that a relay has changed the protocols it serves: if it believed for a moment that others
// cannot reach it, it stopped relaying and has dropped its reservations. The connection to it goes on, so nothing
// else would show that.
func (r *reach) watch(ctx context.Context) {
	updates, err := r.h.host.EventBus().Subscribe([]any{new(event.EvtPeerProtocolsUpdated), new(event.EvtLocalAddressesUpdated)})
	if err != nil {
		return // the host is closing
	}
	defer updates.Close()
	for {
		select {
		case e := <-updates.Out():
			u, ok := e.(event.EvtPeerProtocolsUpdated)
			if !ok {
				r.mu.Lock()
				r.netsAt = time.Time{} // the networks may be others, too
				r.mu.Unlock()
			}
			if !ok || r.reservations.doubt(u.Peer) || slices.Contains(u.Added, proto.ProtoIDv2Hop) {
				r.kick()
			}
		case <-ctx.Done():
			return
		}
	}
}

// connected handles a new connection. Calls may now go without a relay, the peer may be one to ask for a
// dial back, or one to which a direct connection should be tried.
func (r *reach) connected(_ network.Network, c network.Conn) {
	if isRelayed(c.RemoteMultiaddr()) {
		r.kick()
		return
	}
	r.h.leaveRelay(c.RemotePeer())
	if r.isFar(c.RemoteMultiaddr()) {
		r.kick()
	}
}

// disconnected handles a connection that has ended. If it led to a relay, the reservation there is lost.
func (r *reach) disconnected(_ network.Network, c network.Conn) {
	if r.reservations.has(c.RemotePeer()) {
		r.kick()
	}
}

// kick makes run call update soon.
func (r *reach) kick() {
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// run is the goroutine that calls update, when something has changed and from time to time.
func (r *reach) run(ctx context.Context) {
	defer r.relay.close()
	defer func() { r.punches.close() }()
	for pause := time.Duration(0); ; {
		timer := time.NewTimer(pause)
		select {
		case <-r.wake:
		case <-timer.C:
		case <-ctx.Done():
			timer.Stop()
			return
		}
		timer.Stop()
		pause = r.update(ctx)
	}
}

// update asks peers to dial back if answers are missing, acts on the result, and returns when to be called
// next.
func (r *reach) update(ctx context.Context) time.Duration {
	r.networks() // drops the answers after a move, even if there is no connection whose address is compared
	far := r.far()
	r.ask(ctx, far)
	state, open := r.judge()
	hidden := state == ReachPrivate
	if state != ReachUnknown {
		r.punches = r.punches.begin(r)
	}
	// A host that others can reach is a relay for members. One that they cannot reach needs relays itself.
	r.relay.set(r.h, !hidden)
	pause := r.punches.retry(r.h)
	if hidden {
		if r.reservations.keep(ctx, far) < wantRelays {
			pause = min(pause, reachRetry)
		}
	} else {
		r.reservations.drop()
	}
	relayed := r.reservations.addrs()
	// One answer alone does not make the host hide its own addresses.
	changed := r.ranges.found(hidden && r.asked() > 1, r.isSeen(), open, relayed)
	if addrs := r.h.host.Addrs(); changed || !slices.EqualFunc(addrs, r.told, ma.Multiaddr.Equal) {
		r.told = addrs
		r.tell()
	}
	if state == ReachPublic || hidden && len(relayed) > 0 {
		r.mu.Lock()
		if r.settled != nil {
			close(r.settled)
			r.settled = nil
		}
		r.mu.Unlock()
	}
	return pause
}

// ask lets peers dial back until there are enough valid answers.
func (r *reach) ask(ctx context.Context, far []peer.ID) {
	r.mu.Lock()
	fresh := func(id peer.ID) bool { return time.Since(r.answers[id].at) < answerFor }
	n := 0
	for id := range r.answers {
		if fresh(id) {
			n++
		}
	}
	var next []peer.ID
	for _, id := range far {
		if !fresh(id) && n+len(next) < maxAnswers {
			next = append(next, id)
		}
	}
	r.mu.Unlock()
	var wg sync.WaitGroup
	for _, id := range next {
		wg.Go(func() {
			v, err := r.h.askDialBack(ctx, id)
			if err != nil {
				return // the peer is busy or gone; another one is asked later
			}
			if r.h.cfg.walled {
				v.open = nil
			}
			r.mu.Lock()
			defer r.mu.Unlock()
			r.take(id, v)
		})
	}
	wg.Wait()
}

// take stores an answer. An old one remains until a new one replaces it. The caller holds the lock.
func (r *reach) take(id peer.ID, v dialBackResult) {
	r.answers[id] = v
	if len(r.answers) <= maxAnswers {
		return
	}
	for other, o := range r.answers {
		if o.at.Before(v.at) {
			id, v = other, o
		}
	}
	delete(r.answers, id)
}

// judge returns what most of the answers say, and the addresses at which most of those peers have reached
// this host.
func (r *reach) judge() (Reachability, []ma.Multiaddr) {
	r.mu.Lock()
	defer r.mu.Unlock()
	votes := make(map[string]int) // by address: how many of the peers that were asked have reached it
	for _, v := range r.answers {
		for _, a := range ma.Unique(slices.Clone(v.open)) {
			votes[string(a.Bytes())]++
		}
	}
	var open []ma.Multiaddr
	for b, n := range votes {
		if a, err := ma.NewMultiaddrBytes([]byte(b)); err == nil && 2*n > len(r.answers) {
			open = append(open, a)
		}
	}
	slices.SortFunc(open, ma.Multiaddr.Compare)
	switch {
	case len(r.answers) == 0:
		return ReachUnknown, nil
	case len(open) > 0:
		return ReachPublic, open
	default:
		return ReachPrivate, nil
	}
}

// asked returns the number of answers.
func (r *reach) asked() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.answers)
}

// isSeen reports whether most of the peers that were asked see this host at a public address. So a single
// one that lies has no effect, once others have answered.
func (r *reach) isSeen() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	n := 0
	for _, v := range r.answers {
		if manet.IsPublicAddr(v.seen) {
			n++
		}
	}
	return 2*n > len(r.answers)
}

// far returns the peers outside of this machine's networks that are connected without a relay. Those that
// have answered before come first.
func (r *reach) far() []peer.ID {
	var ids []peer.ID
	for _, c := range r.h.host.Network().Conns() {
		if a := c.RemoteMultiaddr(); !isRelayed(a) && r.isFar(a) && r.h.isAdmitted(c.RemotePeer()) && !slices.Contains(ids, c.RemotePeer()) {
			ids = append(ids, c.RemotePeer())
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	rank := func(id peer.ID) int {
		if _, ok := r.answers[id]; ok {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(ids, func(a, b peer.ID) int { return cmp.Compare(rank(a), rank(b)) })
	return ids
}

// isFar reports whether an address is outside of this machine's networks.
func (r *reach) isFar(a ma.Multiaddr) bool {
	ip, err := manet.ToIP(a)
	if err != nil {
		return false
	}
	at, ok := netip.AddrFromSlice(ip)
	if !ok {
		return false
	}
	return !slices.ContainsFunc(r.networks(), func(p netip.Prefix) bool { return p.Contains(at.Unmap()) })
}

// networks returns the networks to which this machine belongs. It remembers them for subnetsFor. If they
// have changed, the machine has moved, and all answers are dropped.
func (r *reach) networks() []netip.Prefix {
	r.mu.Lock()
	nets, at := r.nets, r.netsAt
	r.mu.Unlock()
	if time.Since(at) <= subnetsFor {
		return nets
	}
	nets = r.near()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.nets != nil && !slices.Equal(nets, r.nets) {
		clear(r.answers)
	}
	r.nets, r.netsAt = nets, time.Now()
	return nets
}

// near asks the system for the networks to which this machine belongs.
func (r *reach) near() []netip.Prefix {
	if r.h.cfg.near != nil {
		return r.h.cfg.near()
	}
	list := []netip.Prefix{
		netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("::1/128"),
		netip.MustParsePrefix("169.254.0.0/16"), netip.MustParsePrefix("fe80::/10"),
	}
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		return list
	}
	for _, a := range addrs {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			list = append(list, p.Masked())
		}
	}
	return list
}

// tell calls the callbacks of OnAddrs.
func (r *reach) tell() {
	r.mu.Lock()
	callbacks := r.onAddrs
	r.mu.Unlock()
	for _, f := range callbacks {
		f()
	}
}

// OnAddrs adds a callback for changes of Addrs: the machine has other addresses, it is reached at others, or it has
// a place at another relay. There are none on a host that does nothing to be reached (ReachLocal).
func (h *Host) OnAddrs(f func()) {
	if h.reach == nil {
		return
	}
	h.reach.mu.Lock()
	defer h.reach.mu.Unlock()
	h.reach.onAddrs = append(h.reach.onAddrs, f)
}

// Reach returns how other peers reach this one.
func (h *Host) Reach() Reach {
	if h.reach == nil {
		return Reach{State: ReachLocal, WAN: h.ranges != nil && h.ranges.isWAN()}
	}
	state, _ := h.reach.judge()
	return Reach{State: state, Asked: h.reach.asked(), Relays: h.reach.reservations.relays(), WAN: h.ranges.isWAN()}
}

// Settle waits until it is known whether others can reach this host, and until it has relays if they
// cannot. To find that out it connects to some of the given peers. It returns after 4 s at the latest, and
// at once if all of these peers are in this machine's own networks.
func (h *Host) Settle(ctx context.Context, ids []chord.PeerID) {
	if h.reach == nil {
		return
	}
	far := slices.DeleteFunc(slices.Clone(ids), func(id chord.PeerID) bool {
		return !slices.ContainsFunc(h.host.Peerstore().Addrs(peer.ID(id)), h.reach.isFar)
	})
	h.reach.mu.Lock()
	settled := h.reach.settled
	h.reach.mu.Unlock()
	if len(far) == 0 || settled == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, settleTime)
	defer cancel()
	far = far[:min(len(far), maxAnswers)]
	var dials sync.WaitGroup
	for _, id := range far {
		dials.Go(func() { _, _ = h.streamTo(ctx, peer.ID(id), noDeadline) })
	}
	// silent is closed when none of the peers could be reached.
	silent := make(chan struct{})
	h.spawn(func() {
		dials.Wait()
		if !slices.ContainsFunc(far, h.Connected) {
			close(silent)
		}
	})
	select {
	case <-settled: // a peer that connects is asked to dial back
	case <-silent:
	case <-ctx.Done():
	}
}

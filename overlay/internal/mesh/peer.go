package mesh

import (
	"context"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/internal/panics"
	"github.com/chorus-net/chorus/internal/times"
	"github.com/chorus-net/chorus/store"
)

// Peer is this peer among the others: who it is, who else is there, and how to call them. All other parts
// of a node build on it. The fields are set while the node starts, before its goroutines run, unless
// their comment says otherwise.
type Peer struct {
	Now       func() time.Time
	GivenName string // the name in the configuration; may be empty
	Log       *slog.Logger
	Panics    *panics.Reporter // catches the panics of requests
	Started   time.Time
	Home      *bootstrap.Home // nil if the peer keeps nothing on disk
	Ring      bootstrap.Ring
	Given     []string // addresses in Config.Peers
	// Returning says that the home belonged to the ring before this start, and that the peer had not left it.
	Returning bool
	Key       crypto.PrivKey
	Self      store.Voter

	Ctx        context.Context //nolint:containedctx // the node's life; calls have their own
	Cancel     context.CancelFunc
	Group      group
	Halt       func()      // stops the peer from within: Close would wait for the goroutine that calls it
	Up         atomic.Bool // calls of other peers are answered; changes while the peer runs
	AsGuest    bool        // this peer is no member: members carry out its calls
	Host       *p2p.Host
	Current    atomic.Pointer[chord.View] // the newest view of the ring; see View
	Seen       PeersSeen
	Signatures signatureCache
	Names      nameBook
	labels     sync.Map     // IDs as text, for FormatID: chord.PeerID to string
	labelCount atomic.Int64 // entries that labels got since it was last emptied
	Progress   progress
	Times      *times.Recorder // how long the stages of this peer's work take
}

// New returns a peer that has neither an identity nor a host yet. Its name may be empty.
func New(name string, now func() time.Time, log *slog.Logger) *Peer {
	return &Peer{GivenName: name, Now: now, Log: limitShardLines(log), Panics: panics.New(log), Started: time.Now(), Times: times.New(nil)}
}

// CloseWith closes a server when this peer ends, unless the server has ended before, which done tells. Whoever closes it twice waits
// for the same end.
func (n *Peer) CloseWith(server io.Closer, done <-chan struct{}) {
	n.Loop(func(ctx context.Context) {
		select {
		case <-ctx.Done():
			server.Close()
		case <-done:
		}
	})
}

// Loop runs each function on a goroutine of its own. Their context ends when the peer stops.
func (n *Peer) Loop(loops ...func(context.Context)) {
	for _, loop := range loops {
		n.Group.Start(func() { loop(n.Ctx) })
	}
}

// Start begins to save the book of peers, and to count goroutines that start late.
func (n *Peer) Start() { n.Loop(n.keepBook, n.lookAtTimes) }

// WakeEvery is how often a peer measures whether its timers are late.
const WakeEvery = 500 * time.Millisecond

// lookAtTimes measures how late timers fire. It also gives each minute its count of goroutines that started late, and of packets.
func (n *Peer) lookAtTimes(ctx context.Context) {
	for looked, set := time.Now(), time.Now(); Sleep(ctx, WakeEvery); set = time.Now() {
		n.Times.Add(times.Awake, max(time.Since(set)-WakeEvery, 0))
		if time.Since(looked) >= time.Minute {
			n.Times.Look()
			n.Host.CountPackets()
			looked = time.Now()
		}
	}
}

// ID does the work of Node.ID, where it is documented.
func (n *Peer) ID() string { return n.FormatID(n.Self.Peer) }

// Name does the work of Node.Name, where it is documented.
func (n *Peer) Name() string {
	if n.GivenName != "" {
		return n.GivenName
	}
	return ShortID(n.ID())
}

// Addrs does the work of Node.Addrs, where it is documented.
func (n *Peer) Addrs() []string {
	addrs := n.Host.Addrs()
	for i := range addrs {
		addrs[i] += "/p2p/" + n.ID()
	}
	return addrs
}

// Done does the work of Node.Done, where it is documented.
func (n *Peer) Done() <-chan struct{} { return n.Ctx.Done() }

// Alive does the work of Node.Alive, where it is documented.
func (n *Peer) Alive() bool { return n.Up.Load() }

// View returns the ring as this peer sees it now. It is empty before the peer has joined, and nil for a moment at the
// start of the node.
func (n *Peer) View() *chord.View { return n.Current.Load() }

// Others returns the IDs of the other peers in the view.
func (n *Peer) Others() (ids []chord.PeerID) {
	for p := range n.View().All() {
		if p.ID != n.Self.Peer {
			ids = append(ids, p.ID)
		}
	}
	return ids
}

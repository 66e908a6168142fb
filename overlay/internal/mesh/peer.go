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
	Zone      string // what this peer may fail together with; may be empty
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
	trips      trips
	Progress   progress
	servers    atomic.Pointer[map[chord.PeerID]bool]
	Times      *times.Recorder // how long the stages of this peer's work take
}

// New returns a peer that has neither an identity nor a host yet. Its name may be empty.
func New(name string, now func() time.Time, log *slog.Logger) *Peer {
	return &Peer{GivenName: name, Now: now, Log: limitShardLines(log), Panics: panics.New(log), Started: time.Now(), Times: times.New(nil)}
}

// CloseWith closes a server when this peer ends, unless the server has ended before, which done tells. Whoever closes it twice waits
// for the same end.
func (m *Peer) CloseWith(server io.Closer, done <-chan struct{}) {
	m.Loop(func(ctx context.Context) {
		select {
		case <-ctx.Done():
			server.Close()
		case <-done:
		}
	})
}

// Loop runs each function on a goroutine of its own. Their context ends when the peer stops.
func (m *Peer) Loop(loops ...func(context.Context)) {
	for _, loop := range loops {
		m.Group.Start(func() { loop(m.Ctx) })
	}
}

// Start begins to save the book of peers, and to count goroutines that start late.
func (m *Peer) Start() { m.Loop(m.keepBook, m.lookAtTimes) }

// StartServing lets the peer answer the calls of other peers.
func (m *Peer) StartServing() {
	m.Up.Store(true)
	m.Host.Serving()
}

// StopServing makes the peer refuse the calls of other peers.
func (m *Peer) StopServing() { m.Up.Store(false) }

// CloseHost closes the connections to other peers, if there is a host.
func (m *Peer) CloseHost() error {
	if m.Host == nil {
		return nil
	}
	return m.Host.Close()
}

// KillHost drops the connections as a crash would: other peers are not told.
func (m *Peer) KillHost() {
	if m.Host != nil {
		m.Host.Kill()
	}
}

// Wait refuses new goroutines, and returns when those that run have ended. Call Cancel first.
func (m *Peer) Wait() { m.Group.Close() }

// Close releases the home, if there is one. It comes last, since another process may then open the files in it.
func (m *Peer) Close() error {
	if m.Home == nil {
		return nil
	}
	return m.Home.Close()
}

// WakeEvery is how often a peer measures whether its timers are late.
const WakeEvery = 500 * time.Millisecond

// lookAtTimes measures how late timers fire. It also gives each minute its count of goroutines that started late, and of packets.
func (m *Peer) lookAtTimes(ctx context.Context) {
	for looked, set := time.Now(), time.Now(); Sleep(ctx, WakeEvery); set = time.Now() {
		m.Times.Add(times.Awake, max(time.Since(set)-WakeEvery, 0))
		if time.Since(looked) >= time.Minute {
			m.Times.Look()
			m.Host.CountPackets()
			looked = time.Now()
		}
	}
}

// ID does the work of Node.ID, where it is documented.
func (m *Peer) ID() string { return m.FormatID(m.Self.Peer) }

// Name does the work of Node.Name, where it is documented.
func (m *Peer) Name() string {
	if m.GivenName != "" {
		return m.GivenName
	}
	return ShortID(m.ID())
}

// Addrs does the work of Node.Addrs, where it is documented.
func (m *Peer) Addrs() []string {
	addrs := m.Host.Addrs()
	for i := range addrs {
		addrs[i] += "/p2p/" + m.ID()
	}
	return addrs
}

// Done does the work of Node.Done, where it is documented.
func (m *Peer) Done() <-chan struct{} { return m.Ctx.Done() }

// Alive does the work of Node.Alive, where it is documented.
func (m *Peer) Alive() bool { return m.Up.Load() }

// View returns the ring as this peer sees it now. It is empty before the peer has joined, and nil for a moment at the
// start of the node.
func (m *Peer) View() *chord.View { return m.Current.Load() }

// Others returns the IDs of the other peers in the view.
func (m *Peer) Others() (ids []chord.PeerID) {
	for p := range m.View().All() {
		if p.ID != m.Self.Peer {
			ids = append(ids, p.ID)
		}
	}
	return ids
}

package ring

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// Membership is this peer's part in the ring. It has the core that decides who is in the ring, the record
// that this peer publishes about itself, and the search for peers that are out of sight.
type Membership struct {
	Driver *Driver   // of the core by which this peer is a member
	Plain  *Driver   // of a second core, which does textbook Chord; nil without Config.PlainChord
	Healer *Healer   // finds the other parts of a ring that was split
	Record OwnRecord // what this peer says about itself

	Share      Share
	PlainChord bool // see Config.PlainChord

	mesh    *mesh.Peer
	replica *replica.Local

	joiners     joiners     // peers to which this one has given positions
	othersStart atomic.Bool // another peer was joining while this one was, see startTogether

	weighing  chan struct{} // whoever puts a token in may change the weight, and use weighedAt
	weighedAt time.Time
}

// maxMessage bounds a message of a Chord core, in bytes.
const maxMessage = 1 << 20

// New returns the membership of a peer, which has yet to be opened. If plain is set, the peer takes
// part in a ring of textbook Chord, too.
func New(mesh *mesh.Peer, replica *replica.Local, share Share, plain bool) *Membership {
	return &Membership{mesh: mesh, replica: replica, Share: share, PlainChord: plain, weighing: make(chan struct{}, 1)}
}

// Open makes this peer's record and starts the core. The peer enters the ring later, by a command
// to the Driver. changed is called on the core's loop after each change of the view, and must not
// block.
func (m *Membership) Open(ctx context.Context, contacts []bootstrap.Contact, core chord.Config, changed func()) error {
	m.Record.addrsChanged = make(chan struct{}, 1)
	m.Healer = newHealer(m)
	record, err := m.makeRecord(ctx, contacts)
	if err != nil {
		return err
	}
	core.Ring, core.SuccessorPeers = RingNumber(m.mesh.Ring), m.mesh.Ring.Successors
	if m.Driver, err = newDriver(m.mesh, wire.MethodRing, core, record, &m.mesh.Current, changed, m.PlainChord); err != nil {
		return err
	}
	m.mesh.Host.OnDisconnect(m.Driver.unreachable)
	m.mesh.Host.OnAddrs(func() { mesh.Signal(m.Record.addrsChanged) })
	mesh.Signal(m.Record.addrsChanged) // the addresses may have changed since the record was made
	return m.openPlain()
}

// Register adds the calls of other peers that this part serves: the messages of its cores. The drivers do not exist yet when the
// calls are registered.
func (m *Membership) Register(add rpc.Add) {
	add(wire.MethodRing, rpc.Spec{Name: "ring", MaxBytes: maxMessage, Inline: true}, func(ctx context.Context, req *rpc.Request) ([]byte, error) {
		return m.Driver.Receive(ctx, req)
	})
	add(wire.MethodMember, rpc.Spec{Name: "ring.member", Inline: true}, m.ServeMember)
	add(wire.MethodPositions, rpc.Spec{Name: "ring.positions"}, m.ServePositions)
	if m.PlainChord {
		add(wire.MethodChord, rpc.Spec{Name: "ring.plain", MaxBytes: maxMessage, Inline: true}, func(ctx context.Context, req *rpc.Request) ([]byte, error) {
			return m.Plain.Receive(ctx, req)
		})
	}
}

// Start begins the work in the background: to announce new addresses, and to look for peers that
// are out of sight.
func (m *Membership) Start() { m.mesh.Loop(m.announceAddrs, m.Healer.retryFormer, m.Healer.run) }

// Close ends the loops of the cores that Open has started.
func (m *Membership) Close() error {
	var errs []error
	for _, d := range []*Driver{m.Driver, m.Plain} {
		if d != nil {
			errs = append(errs, d.Loop.Close())
		}
	}
	return errors.Join(errs...)
}

// Self returns the newest record of this peer.
func (m *Membership) Self() chord.Peer { return m.Record.Get() }

// Leave tells the neighbours that this peer leaves for good. After an error it has told nobody.
func (m *Membership) Leave(ctx context.Context) error {
	return m.Driver.Do(ctx, func(core *chord.Ring, now time.Time) chord.Output { return core.Leave(now) })
}

// Agreement is that of the Driver.
func (m *Membership) Agreement(ctx context.Context) (agree, of int, differ []chord.PeerID, err error) {
	return m.Driver.Agreement(ctx)
}

// Look lets a function read the state of the core. It runs on the core's loop, and must not block.
func (m *Membership) Look(ctx context.Context, read func(*chord.Ring)) error {
	return m.mesh.OrClosed(m.Driver.Loop.Do(ctx, read))
}

// Lookup looks up a position in the ring.
func (m *Membership) Lookup(ctx context.Context, target chord.ID) (chord.LookupResult, error) {
	return m.Driver.Lookup(ctx, target)
}

// HasPlain reports whether this peer takes part in a ring of textbook Chord, too.
func (m *Membership) HasPlain() bool { return m.Plain != nil }

// LookupPlain looks up a position by textbook Chord. It requires HasPlain.
func (m *Membership) LookupPlain(ctx context.Context, target chord.ID) (chord.LookupResult, error) {
	return m.Plain.Lookup(ctx, target)
}

// Stats are counters since the start of the peer.
type Stats struct {
	Found   [FoundByCount]uint64 // see Healer.Stats
	Refused uint64               // messages that were lost since the core's inbox was full
}

// Stats returns the counters.
func (m *Membership) Stats() Stats {
	return Stats{Found: m.Healer.Stats(), Refused: m.Driver.Loop.Stats().Refused}
}

package ring

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

const (
	// maxAddrs is how many addresses a record has at most.
	maxAddrs = 16
	// addrsEvery is the least time between two records of which only the addresses differ.
	addrsEvery = 5 * time.Second
)

// OwnRecord is the signed record by which this peer tells the ring about itself.
type OwnRecord struct {
	Weight uint32 // that the peer has while it does not leave; guarded by mu

	addrsChanged chan struct{} // holds a token when the peer's addresses may have changed

	mu sync.Mutex
	p  chord.Peer
}

// Get returns the newest record.
func (r *OwnRecord) Get() chord.Peer {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.p
}

// makeRecord makes the first record of this start. Before that it finds out by the contacts at
// which addresses this peer can be reached.
func (m *Membership) makeRecord(ctx context.Context, contacts []bootstrap.Contact) (chord.Peer, error) {
	m.mesh.Host.Settle(ctx, m.mesh.IntroduceContacts(contacts))
	if err := m.settleZone(ctx); err != nil {
		return chord.Peer{}, err
	}
	indexes, weight, err := m.positions(ctx, contacts)
	if err != nil {
		return chord.Peer{}, err
	}
	m.Record.Weight = weight
	m.Record.p, err = m.sign(chord.Peer{
		ID: m.mesh.Self.Peer, Incarnation: m.mesh.Self.Incarnation, Seq: m.sequence(ctx), Indexes: indexes, Weight: weight,
		Name: m.mesh.Name(), Zone: m.mesh.Zone, Level: wire.Level, Short: m.replica.Short.Load(), Addrs: m.recordAddrs(),
	})
	return m.Record.p, err
}

// recordAddrs returns the addresses for the record.
func (m *Membership) recordAddrs() []string {
	addrs := m.mesh.Host.Addrs()
	return addrs[:min(len(addrs), maxAddrs)]
}

// sequence returns the sequence number of a new record: the time in milliseconds. Of two records
// the ring keeps the one with the higher number.
//
// The time is the hybrid clock's, which goes on after a restart even if the wall clock was set
// back. Otherwise the ring would return to the record of the former start. The wall clock has to do
// if the hybrid clock is so far ahead that nobody would take the record, or if it cannot be saved.
func (m *Membership) sequence(ctx context.Context) uint64 {
	now := time.Now()
	if at, err := m.replica.Clock.Next(ctx); err == nil {
		if t := (store.Version{Clock: at}).Time(); t.Before(now.Add(store.DefaultSkew)) {
			now = t
		}
	}
	return uint64(now.UnixMilli())
}

// sign gives a record the next sequence number, and signs it.
func (m *Membership) sign(p chord.Peer) (chord.Peer, error) {
	p.Seq++
	record, err := wire.SignPeer(p, nil, m.mesh.Host.Sign)
	if err != nil {
		return chord.Peer{}, fmt.Errorf("sign own record: %w", err)
	}
	p.Record = record
	return p, nil
}

// Publish changes this peer's record and announces it to the ring. If two goroutines do so at once,
// the record with the higher number has both changes.
func (m *Membership) Publish(ctx context.Context, change func(*chord.Peer)) error {
	p, err := m.changeRecord(m.sequence(ctx), change)
	if err != nil {
		return err
	}
	return m.Driver.Do(ctx, func(core *chord.Ring, now time.Time) chord.Output { return core.Announce(now, p) })
}

// AnnounceShort tells the ring whether this peer is short of room.
func (m *Membership) AnnounceShort(ctx context.Context, short bool) error {
	return m.Publish(ctx, func(p *chord.Peer) { p.Short = short })
}

// changeRecord changes and signs the record. Its sequence number is at least seq.
func (m *Membership) changeRecord(seq uint64, change func(*chord.Peer)) (chord.Peer, error) {
	m.Record.mu.Lock()
	defer m.Record.mu.Unlock()
	p := m.Record.p
	p.Seq = max(p.Seq, seq)
	change(&p)
	p, err := m.sign(p)
	if err == nil {
		m.Record.p = p
	}
	return p, err
}

// announceAddrs publishes a new record when this peer's addresses have changed, for instance when it got or
// lost a relay. It publishes at most one every addrsEvery.
func (m *Membership) announceAddrs(ctx context.Context) {
	mesh.Paced(ctx, m.Record.addrsChanged, func() time.Duration {
		addrs := m.recordAddrs()
		if slices.Equal(addrs, m.Record.Get().Addrs) {
			return 0
		}
		if err := m.Publish(ctx, func(p *chord.Peer) { p.Addrs = addrs }); err != nil && ctx.Err() == nil {
			m.mesh.Log.Warn("announce addresses", "err", err)
		}
		return addrsEvery
	})
}

// RingNumber returns the number by which the Chord core tells rings apart.
func RingNumber(r bootstrap.Ring) uint64 { return binary.BigEndian.Uint64(r.ID[:8]) }

// askPeers returns the peers of the ring as the first contact that answers sees them. It returns
// none if no contact answers.
func (m *Membership) askPeers(ctx context.Context, contacts []bootstrap.Contact) []chord.Peer {
	for _, id := range m.mesh.IntroduceContacts(contacts) {
		ctx, cancel := context.WithTimeout(ctx, mesh.ConfigTimeout)
		peers, err := mesh.Call(ctx, m.mesh, id, rpc.Header{Method: wire.MethodPeers}, nil, wire.ParsePeers)
		cancel()
		if err == nil {
			return m.mesh.VerifiedPeers(peers)
		}
		m.mesh.Log.Debug("ask for peers", "peer", m.mesh.FormatID(id), "err", err)
	}
	return nil
}

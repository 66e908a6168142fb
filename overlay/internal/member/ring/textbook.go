package ring

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/wire"
)

// openPlain starts a second core, which does Chord as the paper has it: each peer has one position,
// which its ID gives, and finds others by successor lists and fingers. It has no table of all
// peers. Lookups of the ring are measured against it.
func (m *Membership) openPlain() error {
	if !m.PlainChord {
		return nil
	}
	self := m.Record.Get()
	// The first of the positions that follow from the peer's ID.
	self.Indexes = []uint32{0}
	self, err := m.sign(self)
	if err != nil {
		return err
	}
	m.Plain, err = newDriver(m.mesh, wire.MethodChord, chord.Config{Ring: RingNumber(m.mesh.Ring), TableSize: -1, Classic: true}, self, new(atomic.Pointer[chord.View]), func() {}, true)
	if err != nil {
		return err
	}
	m.mesh.Host.OnDisconnect(m.Plain.unreachable)
	return nil
}

// EnterPlain joins the ring of textbook Chord in which the contacts are. Without contacts it starts
// that ring.
func (m *Membership) EnterPlain(ctx context.Context, contacts []chord.PeerID) error {
	if m.Plain == nil {
		return nil
	}
	err := m.Plain.Do(ctx, func(core *chord.Ring, now time.Time) chord.Output {
		if len(contacts) == 0 {
			return core.Create(now)
		}
		return core.Join(now, contacts)
	})
	if err != nil {
		return fmt.Errorf("enter plain ring: %w", err)
	}
	select {
	case <-m.Plain.Joined:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("enter plain ring: %w", ctx.Err())
	}
}

// PlainOwner returns the peer that owns a position in a ring of textbook Chord with the peers of a
// view.
func PlainOwner(v *chord.View, target chord.ID) chord.PeerID {
	peers := make([]chord.Peer, 0, v.Len())
	for _, p := range v.Peers() {
		peers = append(peers, chord.Peer{ID: p.ID, Indexes: []uint32{0}})
	}
	return chord.NewView("", peers).Owner(target).ID
}

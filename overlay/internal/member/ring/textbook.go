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
func (n *Membership) openPlain() error {
	if !n.PlainChord {
		return nil
	}
	self := n.Record.Get()
	// The first of the positions that follow from the peer's ID.
	self.Indexes = []uint32{0}
	self, err := n.sign(self)
	if err != nil {
		return err
	}
	n.Plain, err = newDriver(n.mesh, wire.MethodChord, chord.Config{Ring: RingNumber(n.mesh.Ring), TableSize: -1, Classic: true}, self, new(atomic.Pointer[chord.View]), func() {}, true)
	if err != nil {
		return err
	}
	n.mesh.Host.OnDisconnect(n.Plain.unreachable)
	return nil
}

// EnterPlain joins the ring of textbook Chord in which the contacts are. Without contacts it starts
// that ring.
func (n *Membership) EnterPlain(ctx context.Context, contacts []chord.PeerID) error {
	if n.Plain == nil {
		return nil
	}
	err := n.Plain.Do(ctx, func(core *chord.Ring, now time.Time) chord.Output {
		if len(contacts) == 0 {
			return core.Create(now)
		}
		return core.Join(now, contacts)
	})
	if err != nil {
		return fmt.Errorf("enter plain ring: %w", err)
	}
	select {
	case <-n.Plain.Joined:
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

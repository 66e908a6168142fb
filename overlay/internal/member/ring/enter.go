package ring

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/chord"
)

// Enter makes this peer a member of the ring, by the peers of it that are known. It returns when one of them has let it in, or with
// an error when ctx ends. The first peer of a ring, and one that comes back and knows nobody, begin alone.
func (m *Membership) Enter(ctx context.Context, known []chord.PeerID, first bool) error {
	var member chord.PeerID
	if m.mesh.Returning && slices.ContainsFunc(known, m.mesh.Host.Connected) {
		if member = m.findMember(ctx, known); member != "" {
			known = append([]chord.PeerID{member}, slices.DeleteFunc(slices.Clone(known), func(id chord.PeerID) bool { return id == member })...)
		}
	}
	err := m.Driver.Do(ctx, func(core *chord.Ring, now time.Time) chord.Output {
		switch {
		case first, m.mesh.Returning && len(known) == 0:
			return core.Create(now)
		case m.mesh.Returning:
			return core.Rejoin(now, known)
		default:
			return core.Join(now, known)
		}
	})
	if err != nil {
		return fmt.Errorf("enter ring: %w", err)
	}
	defer m.mesh.Progress.Wait(m.mesh.Log, "a peer that lets this one into the ring", "known", len(known))()
	if m.mesh.Returning && member == "" && !m.isMember() {
		if err := m.startTogether(ctx, known); err != nil {
			return fmt.Errorf("enter ring: %w", err)
		}
	}
	select {
	case <-m.Driver.Joined:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// ExpectOthers looks for the ring's other peers from now on, if this one came back and met none. It finds those that start later,
// or have other addresses.
func (m *Membership) ExpectOthers(contacts []bootstrap.Contact, known []chord.PeerID) {
	if !m.mesh.Returning || m.mesh.View().Len() > 1 {
		return
	}
	m.Healer.Expect(contacts)
	if len(known) > 0 {
		m.mesh.Log.Warn("none of the peers that this one remembers answers: they are down, or have other addresses now",
			"peers", len(known), "fix", "if they have moved: peer run --join MULTIADDR (peer status at one of them shows it)")
	}
}

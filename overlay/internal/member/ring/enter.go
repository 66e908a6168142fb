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
func (n *Membership) Enter(ctx context.Context, known []chord.PeerID, first bool) error {
	var member chord.PeerID
	if n.mesh.Returning && slices.ContainsFunc(known, n.mesh.Host.Connected) {
		if member = n.findMember(ctx, known); member != "" {
			known = append([]chord.PeerID{member}, slices.DeleteFunc(slices.Clone(known), func(id chord.PeerID) bool { return id == member })...)
		}
	}
	err := n.Driver.Do(ctx, func(core *chord.Ring, now time.Time) chord.Output {
		switch {
		case first, n.mesh.Returning && len(known) == 0:
			return core.Create(now)
		case n.mesh.Returning:
			return core.Rejoin(now, known)
		default:
			return core.Join(now, known)
		}
	})
	if err != nil {
		return fmt.Errorf("enter ring: %w", err)
	}
	defer n.mesh.Progress.Wait(n.mesh.Log, "a peer that lets this one into the ring", "known", len(known))()
	if n.mesh.Returning && member == "" && !n.isMember() {
		if err := n.startTogether(ctx, known); err != nil {
			return fmt.Errorf("enter ring: %w", err)
		}
	}
	select {
	case <-n.Driver.Joined:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// ExpectOthers looks for the ring's other peers from now on, if this one came back and met none. It finds those that start later,
// or have other addresses.
func (n *Membership) ExpectOthers(contacts []bootstrap.Contact, known []chord.PeerID) {
	if !n.mesh.Returning || n.mesh.View().Len() > 1 {
		return
	}
	n.Healer.Expect(contacts)
	if len(known) > 0 {
		n.mesh.Log.Warn("none of the peers that this one remembers answers: they are down, or have other addresses now",
			"peers", len(known), "fix", "if they have moved: peer run --join MULTIADDR (peer status at one of them shows it)")
	}
}

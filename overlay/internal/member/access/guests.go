package access

import (
	"context"
	"time"

	"github.com/chorus-net/chorus/bootstrap"
	passes "github.com/chorus-net/chorus/bootstrap/pass"
	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// addGuest adds a guest that this peer lets in to the list.
func (g *Gate) addGuest(id chord.PeerID, name string, role passes.Role, now time.Time) {
	g.Mu.Lock()
	defer g.Mu.Unlock()
	g.guests.Add(bootstrap.Guest{ID: p2p.FormatPeerID(id), Name: name, Role: role.String(), Since: now})
	mesh.Signal(g.guestsChanged)
}

// Guests returns the guests that this peer let in and that were not revoked since, the latest last.
func (g *Gate) Guests() []client.Guest {
	g.Mu.RLock()
	defer g.Mu.RUnlock()
	var list []client.Guest
	for _, guest := range g.guests.All() {
		id, err := p2p.ParsePeerID(guest.ID)
		if err != nil {
			continue // somebody wrote in the file
		}
		if key, err := passes.KeyOf(id); err == nil && !g.Authority.Revoked(key) {
			list = append(list, client.Guest(guest))
		}
	}
	return list
}

// keepGuests saves the list of guests in the home when it has changed, until ctx ends.
func (g *Gate) keepGuests(ctx context.Context) {
	if g.home == nil {
		return
	}
	mesh.Paced(ctx, g.guestsChanged, func() time.Duration {
		g.Mu.RLock()
		list := g.guests.All()
		g.Mu.RUnlock()
		if err := g.home.SaveGuests(list); err != nil {
			g.log.Warn("save known guests", "err", err)
		}
		return mesh.BookEvery
	})
}

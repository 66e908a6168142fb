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
func (d *Gate) addGuest(id chord.PeerID, name string, role passes.Role, now time.Time) {
	d.Mu.Lock()
	defer d.Mu.Unlock()
	d.guests.Add(bootstrap.Guest{ID: p2p.FormatPeerID(id), Name: name, Role: role.String(), Since: now})
	mesh.Signal(d.guestsChanged)
}

// Guests returns the guests that this peer let in and that were not revoked since, the latest last.
func (d *Gate) Guests() []client.Guest {
	d.Mu.RLock()
	defer d.Mu.RUnlock()
	var list []client.Guest
	for _, g := range d.guests.All() {
		id, err := p2p.ParsePeerID(g.ID)
		if err != nil {
			continue // somebody wrote in the file
		}
		if key, err := passes.KeyOf(id); err == nil && !d.Authority.Revoked(key) {
			list = append(list, client.Guest(g))
		}
	}
	return list
}

// keepGuests saves the list of guests in the home when it has changed, until ctx ends.
func (d *Gate) keepGuests(ctx context.Context) {
	if d.home == nil {
		return
	}
	mesh.Paced(ctx, d.guestsChanged, func() time.Duration {
		d.Mu.RLock()
		list := d.guests.All()
		d.Mu.RUnlock()
		if err := d.home.SaveGuests(list); err != nil {
			d.log.Warn("save known guests", "err", err)
		}
		return mesh.BookEvery
	})
}

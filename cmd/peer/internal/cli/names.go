package cli

import (
	"context"
	"slices"
	"strings"

	"github.com/chorus-net/chorus/overlay/client"
)

// ShortID returns the last 8 characters of a peer ID. They tell peers apart, while all IDs begin alike.
func ShortID(id string) string {
	const keep = 8
	if len(id) <= keep {
		return id
	}
	return id[len(id)-keep:]
}

// PeerNames maps the IDs of peers to their names.
type PeerNames map[string]string

// NamesOf asks the running peer for the names of all peers in its ring. If that fails it returns nil, which
// works: peers are then shown by their short IDs.
func NamesOf(ctx context.Context, cl *client.Client) PeerNames {
	ring, err := cl.Ring(ctx)
	if err != nil {
		return nil
	}
	names := make(PeerNames)
	for _, p := range slices.Concat(ring.Peers, ring.Gone) {
		names[p.ID] = p.Name
	}
	return names
}

// Name returns the name of a peer, or its short ID if it has none.
func (n PeerNames) Name(id string) string {
	if name := n[id]; name != "" {
		return name
	}
	return ShortID(id)
}

// List returns the names of several peers, with commas.
func (n PeerNames) List(ids []string) string {
	names := make([]string, len(ids))
	for i, id := range ids {
		names[i] = n.Name(id)
	}
	return strings.Join(names, ", ")
}

// WayNames are the names of the lookup algorithms that `peer trace` compares.
var WayNames = map[client.Way]string{
	client.WayTable:    "Chorus",
	client.WayChord:    "plain Chord",
	client.WayKademlia: "Kademlia",
}

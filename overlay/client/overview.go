package client

import (
	"context"

	"github.com/chorus-net/chorus/internal/wire"
)

// Overview is a ring at a glance, as one peer sees it.
type Overview struct {
	ID     string         `json:"id"` // of the peer that was asked
	Name   string         `json:"name,omitempty"`
	Ring   string         `json:"ring"`
	Health Health         `json:"health"`
	Peers  []PeerOverview `json:"peers"` // in the order of [Client.Peers]
}

// PeerOverview is how a peer is, where it stands and what it has to do.
type PeerOverview struct {
	PeerHealth
	Owns      float64   `json:"owns"`           // share of the key space
	Positions []string  `json:"positions"`      // on the ring, in order; 64 hex digits each
	Load      *PeerLoad `json:"load,omitempty"` // nil: it did not tell
	// Newcomer tells that the peer has joined so lately that it keeps few keys or none, whatever its share of the key space.
	Newcomer bool `json:"newcomer,omitempty"`
}

// Overview returns what Health, Peers, Ring and Top tell, and asks each peer only once for it. It takes 2 seconds at the most.
func (c *Client) Overview(ctx context.Context) (Overview, error) {
	var o Overview
	_, err := c.call(ctx, wire.MethodCtlOverview, nil, nil, &o)
	return o, err
}

package client

import (
	"context"

	"github.com/chorus-net/chorus/internal/wire"
)

// PromoteSpec says which peers are to be servers: peers that are meant to stay, and so get votes as soon as they have their copies.
type PromoteSpec struct {
	Peers []string `json:"peers"` // names, IDs, or the beginning or the end of an ID
	// Inviter also lets them invite, which takes the key of a closed ring. Only Revoke ends that.
	Inviter bool `json:"inviter,omitempty"`
}

// PeerRole says whether a peer is a server, and whether it may invite.
type PeerRole struct {
	ID      string `json:"id"`
	Name    string `json:"name,omitempty"`
	Server  bool   `json:"server"`
	Inviter bool   `json:"inviter"`
}

// Promotion is the result of Promote and Demote.
type Promotion struct {
	Peers []PeerRole `json:"peers"` // the peers that were named, as they are now
	Told  int        `json:"told"`  // peers that have confirmed it, of Of; the others hear of it by gossip
	Of    int        `json:"of"`
}

// Promote makes servers of peers that are in the ring. In a closed ring the peer must be an inviter.
func (c *Client) Promote(ctx context.Context, spec PromoteSpec) (Promotion, error) {
	var p Promotion
	_, err := c.call(ctx, wire.MethodCtlPromote, spec, nil, &p)
	return p, err
}

// Demote takes back that peers are servers. Their tenure decides again which keys they keep.
func (c *Client) Demote(ctx context.Context, peers ...string) (Promotion, error) {
	var p Promotion
	_, err := c.call(ctx, wire.MethodCtlDemote, PromoteSpec{Peers: peers}, nil, &p)
	return p, err
}

// RiskSpec says for which ring Risks answers.
type RiskSpec struct {
	// Leaving asks who can invite after the peer has left, with fixes that do not need it. It adds warnings named "voters", "zones"
	// or "hosts" if too few of these remain to go on without one.
	Leaving bool `json:"leaving,omitempty"`
}

// Risks returns a warning named "voters" while the keys of a ring of three or more depend on one peer, and one named "inviter" while
// only one of its peers can invite, or none of any closed ring. It takes 2 seconds at the most.
func (c *Client) Risks(ctx context.Context, spec RiskSpec) ([]Check, error) {
	var risks []Check
	_, err := c.call(ctx, wire.MethodCtlRisks, spec, nil, &risks)
	return risks, err
}

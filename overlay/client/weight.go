package client

import (
	"context"

	"github.com/chorus-net/chorus/internal/wire"
)

// Weight is the share of the keys that a peer takes.
type Weight struct {
	Weight    int     `json:"weight"`    // in percent of an ordinary peer's share
	Positions int     `json:"positions"` // that the peer has in the ring for that
	Owns      float64 `json:"owns"`      // the part of the ring that lies before these positions, 0 to 1
}

// WeightSpec says which weight a peer is to have.
type WeightSpec struct {
	Weight int `json:"weight"`
}

// Weight returns the weight of the peer. A guest has none, and refuses.
func (c *Client) Weight(ctx context.Context) (Weight, error) {
	var w Weight
	_, err := c.call(ctx, wire.MethodCtlWeight, nil, nil, &w)
	return w, err
}

// SetWeight changes the weight of the peer, in percent of an ordinary peer's: 1 to 800 with the default number of positions.
// It returns when the weight is saved and announced. The shards move afterwards, which [Client.WaitWell] waits for.
func (c *Client) SetWeight(ctx context.Context, weight int) (Weight, error) {
	var w Weight
	_, err := c.call(ctx, wire.MethodCtlSetWeight, WeightSpec{Weight: weight}, nil, &w)
	return w, err
}

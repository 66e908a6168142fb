package client

import (
	"context"
	"time"

	"github.com/chorus-net/chorus/internal/wire"
)

// LossKind says what a Loss names.
type LossKind string

// The kinds of loss. Later releases may add others.
const (
	LostKey      LossKind = "key"      // the last write of Key
	LostRegister LossKind = "register" // the last change of the register Key
	LostValue    LossKind = "value"    // a chunk of the large value of Key
	LostRange    LossKind = "range"    // any writes to the keys of Shard from From to To
	LostOrdered  LossKind = "ordered"  // changes of the ordered namespace Namespace
)

// Loss is data of which no replica has a copy that is known to be good, because disks were damaged. Calls that need it fail with
// [ErrDamaged] until it is written anew, or the loss is accepted.
type Loss struct {
	Kind      LossKind `json:"kind"`
	Key       string   `json:"key,omitempty"`
	Namespace string   `json:"namespace,omitempty"`
	Shard     int      `json:"shard"`
	// From is the first key of a range, and To the first one after it. An empty one leaves that end open. Bytes that are not UTF-8
	// are replaced.
	From  string    `json:"from,omitempty"`
	To    string    `json:"to,omitempty"`
	What  string    `json:"what"`  // all of that in words
	Found time.Time `json:"found"` // when the first peer found the damage
}

// Losses lists what a ring has lost.
type Losses struct {
	Losses []Loss `json:"losses"`
	// More is how many further losses there are at least. A peer names some thousands.
	More int `json:"more,omitempty"`
	// Silent names the peers that did not answer. Their shards may have further losses.
	Silent []string `json:"silent,omitempty"`
}

// Lost asks all peers, up to 256, what has no good copy. It takes 2 seconds at the most.
func (c *Client) Lost(ctx context.Context) (l Losses, err error) {
	_, err = c.call(ctx, wire.MethodCtlLost, nil, nil, &l)
	return l, err
}

// AcceptLoss has the ring go on without all that Lost lists, and returns that. The replicas look for copies once more first. A lost
// key then has the newest copy that is left, or is gone. A large value with a lost chunk stays unreadable until it is replaced.
func (c *Client) AcceptLoss(ctx context.Context) (l Losses, err error) {
	_, err = c.call(ctx, wire.MethodCtlAcceptLoss, nil, nil, &l)
	return l, err
}

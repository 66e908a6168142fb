package overlay

import (
	"context"

	"github.com/chorus-net/chorus/overlay/client"
)

// Lost lists the keys and ranges of keys of which no replica has a good copy, because disks were damaged. Calls that need them fail
// with ErrDamaged. It asks all peers, and takes 2 seconds at the most. A guest refuses.
func (n *Node) Lost(ctx context.Context) (client.Losses, error) {
	return n.control.Client().Lost(ctx)
}

// AcceptLoss has the ring go on without all that Lost lists, and returns that. A lost key then has the newest copy that is left, or
// is gone. A guest refuses.
func (n *Node) AcceptLoss(ctx context.Context) (client.Losses, error) {
	return n.control.Client().AcceptLoss(ctx)
}

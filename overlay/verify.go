package overlay

import (
	"context"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/member/scrub"
)

// Verify has peers read and check all their data now: see [client.Client.Verify].
func (n *Node) Verify(ctx context.Context, o client.VerifyOptions) (client.Verification, error) {
	return n.control.Client().Verify(ctx, o)
}

// VerifyHome reads and checks all data in the home of a stopped peer, which cannot start meanwhile. It mends the files as a start
// would. If values are damaged, the peer scrubs as soon as it starts, and fetches good copies. Damage is no error, unless the data
// cannot be opened at all. progress may be nil.
func VerifyHome(ctx context.Context, home string, progress func(client.Verification)) (client.Verification, error) {
	return scrub.VerifyHome(ctx, home, progress)
}

package twin

import (
	"context"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/store"
)

// Ring tells where in the ring this peer stands. Package ring implements it.
type Ring interface {
	Self() chord.Peer
}

// Hints has another peer keep a record for the voters of a shard. Package kv implements it.
type Hints interface {
	SendHint(ctx context.Context, peer chord.PeerID, shard store.ShardID, record []byte) (had bool, err error)
}

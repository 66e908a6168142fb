package clone

import (
	"context"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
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

// others are the calls that the guard makes to other peers.
type others interface {
	FindTwin(ctx context.Context, via chord.PeerID) (*p2p.Twin, error)
	AskWrite(ctx context.Context, to store.Voter, id store.ShardID, by replica.CallOptions, record []byte, repair bool) (store.WriteReply, error)
}

// network makes these calls by the peer's host, which is not there yet when the guard is made.
type network struct {
	mesh *mesh.Peer
	*replica.Local
}

func (n network) FindTwin(ctx context.Context, via chord.PeerID) (*p2p.Twin, error) {
	return n.mesh.Host.FindTwin(ctx, via)
}

package leave

import (
	"context"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
)

// Ring tells the other peers which share of the keys this one wants, and that it leaves. Package ring implements it.
type Ring interface {
	Weight() uint32
	Publish(ctx context.Context, change func(*chord.Peer)) error
	Leave(ctx context.Context) error
}

// Hints has the writes that this peer keeps for replicas out of reach. Package kv implements it.
type Hints interface {
	RefuseHints(refuse bool)
	DrainHints(ctx context.Context, once bool) (left int)
	HintsNotDrained(left int) error
}

// Placement moves shards to other peers. Package placement implements it.
type Placement interface {
	Kick()
	AtRest(id store.ShardID) bool
}

// Jobs lists the jobs that were submitted here, and gives tasks of other peers back. Package job implements it.
type Jobs interface {
	Jobs(ctx context.Context) ([]client.Job, error)
	Drain()
}

// Guest words the error for what a guest cannot do. Package guest implements it.
type Guest interface {
	Refusal(verb, fix string) error
}

// Repairer compares this peer's shards with those of the other voters. Package repair implements it.
type Repairer interface {
	Kick()
}

// Reporter asks all peers how much they keep. Package report implements it.
type Reporter interface {
	Peers(ctx context.Context) ([]client.PeerHealth, error)
}

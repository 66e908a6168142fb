package ordered

import (
	"context"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
)

// Store is what the logs need of the store of plain keys. Package kv implements it.
type Store interface {
	Configs
	Namespaces
	Meter
}

// Configs finds out who the voters of a shard are.
type Configs interface {
	ConfigOf(ctx context.Context, id store.ShardID) (store.Config, error)
	NewerConfig(ctx context.Context, id store.ShardID, c store.Config) (newest store.Config, found bool)
	FetchConfigs(ctx context.Context, peer chord.PeerID, ids []store.ShardID) error
	LearnConfig(id store.ShardID, had, c store.Config)
}

// Namespaces tells which namespaces are ordered, where they are, and what their settings are.
type Namespaces interface {
	IsOrdered(ctx context.Context, name string) bool
	OrderedShard(ctx context.Context, name string) (store.ShardID, error)
	CachedSettings(ctx context.Context, name string) (client.Namespace, error)
}

// Meter counts operations for the metrics.
type Meter interface {
	BeginOp() time.Time
	EndOp(op string, began time.Time, err *error)
}

// Learner tells the members of a shard about its configuration. Package repair implements it.
type Learner interface {
	AskLearn(ctx context.Context, to store.Voter, info store.ShardInfo) (store.ShardInfo, error)
}

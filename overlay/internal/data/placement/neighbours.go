package placement

import (
	"context"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/store"
)

// Store is what placement needs of the store of keys. Package kv implements it.
type Store interface {
	Banks
	Configs
}

// Banks tells which shards there are, and how many voters each is meant to have.
type Banks interface {
	ShardsOfBank(bank int) []store.ShardID
	FirstConfigs(ctx context.Context, bank int) ([]store.Config, error)
	Replicas(id store.ShardID) int
}

// Configs asks other peers about shards, and remembers the configurations that turn up.
type Configs interface {
	FetchConfigs(ctx context.Context, peer chord.PeerID, ids []store.ShardID) error
	LearnConfig(id store.ShardID, had, c store.Config)
	Unresponsive(ctx context.Context, id store.ShardID, peers []store.Voter) (silent []store.Voter)
}

// Repairer is what placement needs of anti-entropy. Package repair implements it.
type Repairer interface {
	Learner
	Copier
}

// Learner spreads the configurations that were decided, and takes in those that come with a referral.
type Learner interface {
	AskLearn(ctx context.Context, to store.Voter, info store.ShardInfo) (store.ShardInfo, error)
	StatusError(ctx context.Context, id store.ShardID, s store.Status, c store.Config) error
}

// Copier copies records between this peer's replica of a shard and the others.
type Copier interface {
	CatchUp(id store.ShardID, c store.Config)
	PullFrom(ctx context.Context, id store.ShardID, c store.Config, from store.Voter) error
	HandBack(ctx context.Context, id store.ShardID, c store.Config) error
	Damage(id store.ShardID, keys ...string)
}

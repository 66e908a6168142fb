package watch

import (
	"context"
	"time"

	"github.com/chorus-net/chorus/overlay/internal/data/kv"
	"github.com/chorus-net/chorus/store"
)

// Store is what watches need of the store of keys. Package kv implements it.
type Store interface {
	Banks
	Configs
	Registers
}

// Banks tells which shards can have keys with a prefix.
type Banks interface {
	BankMapOf(ctx context.Context, prefix string) (kv.BankMap, error)
	ShardsOfBank(bank int) []store.ShardID
	IsOrdered(ctx context.Context, name string) bool
}

// Configs finds out who the voters of a shard are.
type Configs interface {
	ConfigOf(ctx context.Context, id store.ShardID) (store.Config, error)
	NewerConfig(ctx context.Context, id store.ShardID, c store.Config) (newest store.Config, found bool)
	LearnConfig(id store.ShardID, had, c store.Config)
}

// Registers reads registers.
type Registers interface {
	CAS(ctx context.Context, verb, key string, change store.Change) (store.Verdict, store.CASState, error)
}

// SafeTimes tells for how long this peer's replicas may have missed writes. Package repair implements it.
type SafeTimes interface {
	SafeTimeLag(shards []store.ShardID) time.Duration
}

package blob

import (
	"context"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/kv"
	"github.com/chorus-net/chorus/store"
)

// Store keeps the chunks and manifests of large values as records. Package kv implements it.
type Store interface {
	Reader
	Writer
	Locator
	Configs
	Namespaces
	Meter
}

// Reader reads and lists records by quorum.
type Reader interface {
	Read(ctx context.Context, ns, name string, level store.Level) (client.Record, error)
	LookUp(ctx context.Context, ns, name string, level store.Level) (client.Record, error)
	NewKeyIterator(prefix, after string, page int) *kv.KeyIterator
}

// Writer gives records their versions, and writes them by quorum.
type Writer interface {
	Put(ctx context.Context, key string, value []byte, opts ...client.PutOption) (client.Receipt, error)
	PutRecord(ctx context.Context, key string, rec store.Record, opts []client.PutOption) (client.Receipt, error)
	Write(ctx context.Context, placedBy string, rec store.Record, level store.Level) (client.Receipt, error)
	Stamp(ctx context.Context, rec *store.Record) error
	WriteAt(ctx context.Context, p *kv.Location, record []byte, v store.Version) (newest store.Version, err error)
}

// Locator finds the shard of a key, and its replicas.
type Locator interface {
	ShardOf(ctx context.Context, placedBy string, at chord.ID) store.ShardID
	ShardsOfBank(bank int) []store.ShardID
	Locate(ctx context.Context, verb, placedBy, key string, at chord.ID) (*kv.Location, error)
	LocateIn(ctx context.Context, verb, key string, id store.ShardID) (*kv.Location, error)
}

// Configs follows a shard to its newer configurations.
type Configs interface {
	NewerConfig(ctx context.Context, id store.ShardID, c store.Config) (newest store.Config, found bool)
	LearnConfig(id store.ShardID, had, c store.Config)
}

// Namespaces applies the settings of a namespace to a call.
type Namespaces interface {
	CachedSettings(ctx context.Context, name string) (client.Namespace, error)
	ReadLevel(ctx context.Context, ns string, o client.GetOptions) (store.Level, error)
	WriteOptions(ctx context.Context, ns string, o client.PutOptions) (level store.Level, expires int64, err error)
	MayWrite(ctx context.Context, ns string) error
}

// Meter counts operations for the metrics.
type Meter interface {
	BeginOp() time.Time
	EndOp(op string, began time.Time, err *error)
}

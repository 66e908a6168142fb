package backup

import (
	"context"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/backupfmt"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/blob"
	"github.com/chorus-net/chorus/overlay/internal/data/kv"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/mvcc"
)

// Store is what backups need of the store of keys. Package kv implements it.
type Store interface {
	Banks
	Locator
	Writer
	Namespaces
	Registers
}

// Banks tells which shards there are, and lists their keys.
type Banks interface {
	BankMapOf(ctx context.Context, prefix string) (kv.BankMap, error)
	ShardsOfBank(bank int) []store.ShardID
	FirstConfigs(ctx context.Context, bank int) ([]store.Config, error)
	ScanShard(ctx context.Context, id store.ShardID, level store.Level, req store.ScanRequest) (page []store.Entry, more bool, err error)
}

// Locator finds the shard of a key, and its replicas.
type Locator interface {
	ShardLookup(ctx context.Context) kv.ShardLookup
	ConfigOf(ctx context.Context, id store.ShardID) (store.Config, error)
	Locate(ctx context.Context, verb, placedBy, key string, at chord.ID) (*kv.Location, error)
}

// Writer writes records, with the versions that they have or with new ones.
type Writer interface {
	SendWrites(to chord.PeerID, writes []wire.Write) ([]wire.WriteResult, error)
	WriteAt(ctx context.Context, p *kv.Location, record []byte, v store.Version) (newest store.Version, err error)
	Write(ctx context.Context, placedBy string, rec store.Record, level store.Level) (client.Receipt, error)
	Sign(ctx context.Context, rec *store.Record) error
}

// Namespaces reads and restores the settings of namespaces.
type Namespaces interface {
	Namespace(ctx context.Context, name string) (client.Namespace, error)
	ApplySettings(ctx context.Context, initial []byte, ns client.Namespace, settings []string) (client.Receipt, error)
	OrderedShard(ctx context.Context, name string) (store.ShardID, error)
}

// Registers restores registers.
type Registers interface {
	ChangeRegister(ctx context.Context, verb, key string, change store.Change, insist bool) (store.Verdict, client.Register, error)
}

// Repairer brings this peer's replica up to date for an export. Package repair implements it.
type Repairer interface {
	Reconcile(ctx context.Context, id store.ShardID, c store.Config, from store.Voter) (whole bool, err error)
	Damage(id store.ShardID, keys ...string)
}

// Chunks stores the chunks of large values. Package blob implements it.
type Chunks interface {
	PutChunk(ctx context.Context, c blob.Chunk, w client.Level) (client.Kept, error)
}

// Logs reads and restores ordered namespaces. It is package ordered.
type Logs interface {
	LogReader
	Holder
	Stager
	Merger
}

// LogReader reads ordered namespaces.
type LogReader interface {
	Export(ctx context.Context, ns string, from []byte, revision int64) (mvcc.RangeResult, error)
	Guards(ctx context.Context, ns string, after []byte) (list []mvcc.Guard, more bool, err error)
	Expiry(ctx context.Context, ns string, lease int64) (time.Time, error)
	Range(ctx context.Context, ns string, r mvcc.Range, serializable bool) (mvcc.RangeResult, error)
}

// Holder keeps what a backup has yet to read.
type Holder interface {
	Hold(ctx context.Context, backup uint64, shards []store.ShardID, revisions map[string]int64)
	Release(ctx context.Context, backup uint64, shards []store.ShardID)
}

// Stager restores keys with all that clients can see of them, and can hide them until all are there.
type Stager interface {
	CanRestore(ctx context.Context, ns string) error
	Vacant(ctx context.Context, ns, leftovers string) (vacant bool, revision int64, err error)
	BeginRestore(ctx context.Context, ns string, stage uint64, now, was int64) error
	RestoreKeys(ctx context.Context, ns string, stage uint64, keys []backupfmt.Key) (client.Restored, error)
	Publish(ctx context.Context, ns string, stage uint64, revision int64) (bool, error)
	Abandon(ctx context.Context, ns string, stage uint64) error
}

// Merger restores by commands that all releases know.
type Merger interface {
	GoAbove(ctx context.Context, ns string, revision int64) error
	Restore(ctx context.Context, ns string, entries []backupfmt.Entry) (client.Restored, error)
	RestoreGuards(ctx context.Context, ns string, entries []backupfmt.Entry) error
}

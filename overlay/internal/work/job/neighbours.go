package job

import (
	"context"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/work/durable"
	"github.com/chorus-net/chorus/store"
)

// Store is what jobs need of the store of keys. Package kv implements it.
type Store interface {
	Keys
	Records
	Inputs
	durable.Keys
}

// Keys reads and writes keys for tasks that were granted a namespace.
type Keys interface {
	Get(ctx context.Context, key string, opts ...client.GetOption) (client.Record, error)
	Put(ctx context.Context, key string, value []byte, opts ...client.PutOption) (client.Receipt, error)
}

// Records reads and writes the pieces of modules.
type Records interface {
	Read(ctx context.Context, ns, name string, level store.Level) (client.Record, error)
	Write(ctx context.Context, placedBy string, rec store.Record, level store.Level) (client.Receipt, error)
}

// Inputs finds the keys that a job has a task for, and the peers that hold them.
type Inputs interface {
	ListInputs(ctx context.Context, prefix string) ([][]byte, error)
	HoldersOf(ctx context.Context, keys [][]byte) [][]chord.PeerID
}

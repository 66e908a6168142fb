package stream

import (
	"context"
	"iter"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/table"
)

// Ring is what running streams need of the ring's keys. Package calls implements it.
type Ring interface {
	table.Keys
	GetStream(ctx context.Context, key string, opts ...client.GetOption) (*client.Stream, error)
	TryLock(ctx context.Context, name string, opts ...client.PutOption) (*client.Lock, error)
}

// Tables are what streams read and write. Package table implements it.
type Tables interface {
	Make(ctx context.Context, name string) (client.TableInfo, error)
	Info(ctx context.Context, name string) (client.TableInfo, error)
	Read(ctx context.Context, s client.ReadTableSpec) iter.Seq2[client.TableEvent, error]
	Append(ctx context.Context, s client.AppendSpec) (client.AppendResult, error)
}

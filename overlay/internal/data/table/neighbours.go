package table

import (
	"context"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/overlay/client"
)

// Keys reads and writes the keys of the ring. A member does that by itself, and a guest asks a member. The methods do what those of
// overlay.Node do. Package calls implements it.
type Keys interface {
	Get(ctx context.Context, key string, opts ...client.GetOption) (client.Record, error)
	Put(ctx context.Context, key string, value []byte, opts ...client.PutOption) (client.Receipt, error)
	Delete(ctx context.Context, key string, opts ...client.PutOption) (client.Receipt, error)
	List(ctx context.Context, prefix, after string, limit int) ([]string, error)
	Txn(ctx context.Context, t client.Txn) (client.TxnResult, error)
	Watch(ctx context.Context, spec client.WatchSpec) (Watch, error)
	Namespace(ctx context.Context, name string) (client.Namespace, error)
	Namespaces(ctx context.Context, after string, limit int) ([]client.Namespace, error)
	ChangeNamespace(ctx context.Context, ns client.Namespace, settings ...string) (client.Receipt, error)
}

// Watch follows the changes of keys.
type Watch interface {
	// Take waits for an event, and returns it with up to limit-1 more that are there.
	Take(ctx context.Context, limit int) ([]client.Event, error)
	Close() error
}

// Logs tells which peer is to work on an ordered namespace. Package ordered implements it.
type Logs interface {
	// LastLeader returns the peer that led the log of a namespace when this peer last used it, or "".
	LastLeader(ctx context.Context, ns string) chord.PeerID
	// Assigned returns the namespaces that this peer is to look after, with their revisions. It sends no message.
	Assigned() map[string]int64
}

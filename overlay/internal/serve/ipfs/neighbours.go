package ipfs

import (
	"context"

	"github.com/chorus-net/chorus/overlay/client"
)

// Keys are the calls of the ring that datastores and routing are built on. A member carries them out by
// itself, and a guest has members do it.
type Keys interface {
	// Get does the work of Node.Get, where it is documented; so do the others.
	Get(ctx context.Context, key string, opts ...client.GetOption) (client.Record, error)
	Put(ctx context.Context, key string, value []byte, opts ...client.PutOption) (client.Receipt, error)
	Delete(ctx context.Context, key string, opts ...client.PutOption) (client.Receipt, error)
	List(ctx context.Context, prefix, after string, limit int) ([]string, error)
}

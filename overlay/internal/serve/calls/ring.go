package calls

import (
	"context"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/table"
	"github.com/chorus-net/chorus/overlay/internal/work/stream"
)

// Ring gives the parts that keep tables and streams the calls of this peer.
type Ring struct {
	*Switch
	Locks func() *client.Client // returns a client for calls about locks
}

var _ stream.Ring = Ring{}

// Watch implements table.Keys.
func (r Ring) Watch(ctx context.Context, spec client.WatchSpec) (table.Watch, error) {
	return r.Switch.Watch(ctx, spec)
}

// TryLock implements stream.Ring.
func (r Ring) TryLock(ctx context.Context, name string, opts ...client.PutOption) (*client.Lock, error) {
	return r.Locks().TryLock(ctx, name, opts...)
}

// checkWrite refuses a put or a delete of an ordered key that belongs to a table or a stream.
func (m Member) checkWrite(ctx context.Context, key string, deletes bool) error {
	if err := stream.CheckWrite(key); err != nil {
		return err
	}
	return m.Tables.CheckWrite(ctx, key, deletes)
}

// putOrdered puts a key of an ordered namespace, unless it is one of the system's.
func (m Member) putOrdered(ctx context.Context, key string, value []byte, opts []client.PutOption) (client.Receipt, error) {
	if err := m.checkWrite(ctx, key, false); err != nil {
		return client.Receipt{}, err
	}
	return m.Ordered.Put(ctx, key, value, opts...)
}

// deleteOrdered deletes a key of an ordered namespace, unless it is one of the system's.
func (m Member) deleteOrdered(ctx context.Context, key string, opts []client.PutOption) (client.Receipt, error) {
	if err := m.checkWrite(ctx, key, true); err != nil {
		return client.Receipt{}, err
	}
	return m.Ordered.Delete(ctx, key, opts...)
}

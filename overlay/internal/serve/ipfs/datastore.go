package ipfs

import (
	"context"
	"errors"

	"github.com/ipfs/go-datastore"

	"github.com/chorus-net/chorus/overlay/client"
)

// Datastore does the work of Node.Datastore, where it is documented.
func (f *Facade) Datastore(namespace string) datastore.Batching {
	return &ringDatastore{facade: f, namespace: namespace}
}

var _ datastore.Batching = (*ringDatastore)(nil)

// ringDatastore is a namespace of the ring as a datastore.
type ringDatastore struct {
	facade    *Facade
	namespace string
}

// key returns the ring's key for a key of the datastore, which begins with a slash.
func (d *ringDatastore) key(k datastore.Key) string {
	if k.String() == "" { // the zero Key means the root
		return d.namespace + "/"
	}
	return d.namespace + k.String()
}

// Put implements datastore.Write. The value is on disk at a majority of the replicas when it returns.
func (d *ringDatastore) Put(ctx context.Context, k datastore.Key, value []byte) error {
	_, err := d.facade.keys.Put(ctx, d.key(k), value)
	return err
}

// Delete implements datastore.Write.
func (d *ringDatastore) Delete(ctx context.Context, k datastore.Key) error {
	_, err := d.facade.keys.Delete(ctx, d.key(k))
	return err
}

// Get implements datastore.Read.
func (d *ringDatastore) Get(ctx context.Context, k datastore.Key) ([]byte, error) {
	rec, err := d.facade.keys.Get(ctx, d.key(k))
	if errors.Is(err, client.ErrNotFound) {
		return nil, datastore.ErrNotFound
	}
	if err != nil {
		return nil, err
	}
	return rec.Value, nil
}

// Has implements datastore.Read. It reads the value, too.
func (d *ringDatastore) Has(ctx context.Context, k datastore.Key) (bool, error) {
	return datastore.GetBackedHas(ctx, d, k)
}

// GetSize implements datastore.Read. It reads the value, too.
func (d *ringDatastore) GetSize(ctx context.Context, k datastore.Key) (int, error) {
	return datastore.GetBackedSize(ctx, d, k)
}

// Sync has nothing left to do, since Put syncs.
func (d *ringDatastore) Sync(context.Context, datastore.Key) error { return nil }

// Close does nothing, since the node outlives its datastores.
func (d *ringDatastore) Close() error { return nil }

// Batch implements datastore.Batching.
func (d *ringDatastore) Batch(context.Context) (datastore.Batch, error) {
	return &ringBatch{datastore: d, ops: map[datastore.Key]batchOp{}}, nil
}

// ringBatch gathers operations until Commit. Of several on one key, the last one counts.
type ringBatch struct {
	datastore *ringDatastore
	ops       map[datastore.Key]batchOp
}

// batchOp is an operation on one key.
type batchOp struct {
	value  []byte
	remove bool
}

// Put notes that a value is to be stored.
func (b *ringBatch) Put(_ context.Context, k datastore.Key, value []byte) error {
	b.ops[k] = batchOp{value: value}
	return nil
}

// Delete notes that a key is to be deleted.
func (b *ringBatch) Delete(_ context.Context, k datastore.Key) error {
	b.ops[k] = batchOp{remove: true}
	return nil
}

// Commit runs the operations, many at a time. After an error it starts no more of them, and may be
// called again for all.
func (b *ringBatch) Commit(ctx context.Context) error {
	keys := make([]datastore.Key, 0, len(b.ops))
	for k := range b.ops {
		keys = append(keys, k)
	}
	err := b.datastore.facade.mesh.Each(ctx, len(keys), func(ctx context.Context, i int) error {
		if op := b.ops[keys[i]]; !op.remove {
			return b.datastore.Put(ctx, keys[i], op.value)
		}
		return b.datastore.Delete(ctx, keys[i])
	})
	if err == nil {
		clear(b.ops)
	}
	return err
}

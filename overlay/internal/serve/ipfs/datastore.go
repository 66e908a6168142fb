package ipfs

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/ipfs/go-datastore"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
)

// maxValue bounds a value of a datastore, in bytes. Its interface has whole values in memory, and a query holds several.
const maxValue = 32 << 20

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
func (d *ringDatastore) Put(ctx context.Context, k datastore.Key, value []byte) (err error) {
	switch key := d.key(k); {
	case len(value) <= store.MaxValue:
		_, err = d.facade.keys.Put(ctx, key, value)
	case len(value) <= maxValue:
		_, err = d.facade.keys.PutStream(ctx, key, bytes.NewReader(value))
	default:
		err = tooLarge("put", key, int64(len(value)))
	}
	return err
}

// tooLarge returns the error for a value of more than maxValue bytes.
func tooLarge(verb, key string, size int64) error {
	return &client.Error{
		Code:    client.CodeValueTooLarge,
		Message: fmt.Sprintf("%s %q: %d bytes, the limit of a datastore is %d", verb, key, size, maxValue),
		Fix:     "PutStream and GetStream of the node take larger values",
	}
}

// Delete implements datastore.Write.
func (d *ringDatastore) Delete(ctx context.Context, k datastore.Key) error {
	_, err := d.facade.keys.Delete(ctx, d.key(k))
	return err
}

// read returns the record of a key of the ring. It has the value only if that is wanted.
func (d *ringDatastore) read(ctx context.Context, key string, withValue bool) (rec client.Record, err error) {
	if withValue {
		rec, err = d.readWhole(ctx, key)
	} else {
		rec, err = d.facade.keys.Get(ctx, key, client.WithoutValue())
	}
	if errors.Is(err, client.ErrNotFound) {
		err = datastore.ErrNotFound
	}
	return rec, err
}

// readWhole returns a record with its value, whether that is kept in one piece or in chunks.
func (d *ringDatastore) readWhole(ctx context.Context, key string) (client.Record, error) {
	s, err := d.facade.keys.GetStream(ctx, key)
	if err != nil {
		return client.Record{}, err
	}
	defer s.Close()
	if s.Size() > maxValue {
		return client.Record{}, tooLarge("get", key, s.Size())
	}
	rec := s.Record
	rec.Value, rec.Size = make([]byte, s.Size()), s.Size()
	if _, err := io.ReadFull(s, rec.Value); err != nil {
		return client.Record{}, err
	}
	return rec, nil
}

// Get implements datastore.Read.
func (d *ringDatastore) Get(ctx context.Context, k datastore.Key) ([]byte, error) {
	rec, err := d.read(ctx, d.key(k), true)
	return rec.Value, err
}

// Has implements datastore.Read. It fetches no value.
func (d *ringDatastore) Has(ctx context.Context, k datastore.Key) (bool, error) {
	_, err := d.read(ctx, d.key(k), false)
	if errors.Is(err, datastore.ErrNotFound) {
		return false, nil
	}
	return err == nil, err
}

// GetSize implements datastore.Read. It fetches no value.
func (d *ringDatastore) GetSize(ctx context.Context, k datastore.Key) (int, error) {
	rec, err := d.read(ctx, d.key(k), false)
	if err != nil {
		return -1, err
	}
	return int(rec.Size), nil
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

package ipfs

import (
	"context"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// newFacade returns the part over a ring that is a map.
func newFacade(t *testing.T) (*Facade, *memoryRing) {
	t.Helper()
	ring, m := &memoryRing{values: make(map[string][]byte)}, mesh.New("", time.Now, nil)
	m.Ring = bootstrap.Ring{Replicas: 3}
	m.Up.Store(true)
	t.Cleanup(m.Group.Close)
	return New(ring, m), ring
}

// memoryRing is a ring of which nothing is left when the test ends.
type memoryRing struct {
	mu     sync.Mutex
	values map[string][]byte
}

func (r *memoryRing) Get(_ context.Context, key string, opts ...client.GetOption) (client.Record, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	value, ok := r.values[key]
	if !ok {
		return client.Record{}, client.ErrNotFound
	}
	rec := client.Record{Key: key, Size: int64(len(value))}
	if !client.NewGetOptions(opts...).NoValue {
		rec.Value = value
	}
	return rec, nil
}

func (r *memoryRing) GetStream(ctx context.Context, key string, _ ...client.GetOption) (*client.Stream, error) {
	rec, err := r.Get(ctx, key)
	if err != nil {
		return nil, err
	}
	return client.NewStream(ctx, rec), nil
}

func (r *memoryRing) PutStream(ctx context.Context, key string, from io.Reader, _ ...client.PutOption) (client.Receipt, error) {
	value, err := io.ReadAll(from)
	if err != nil {
		return client.Receipt{}, err
	}
	return r.Put(ctx, key, value)
}

func (r *memoryRing) Put(_ context.Context, key string, value []byte, _ ...client.PutOption) (client.Receipt, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.values[key] = slices.Clone(value)
	return client.Receipt{Key: key}, nil
}

func (r *memoryRing) Delete(_ context.Context, key string, _ ...client.PutOption) (client.Receipt, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.values, key)
	return client.Receipt{Key: key}, nil
}

func (r *memoryRing) List(_ context.Context, prefix, after string, limit int) (keys []string, _ error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for key := range r.values {
		if strings.HasPrefix(key, prefix) && key > after {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	if limit < 1 || limit > store.MaxPage {
		limit = store.MaxPage
	}
	return keys[:min(len(keys), limit)], nil
}

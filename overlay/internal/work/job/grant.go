package job

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/compute/wasm"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/kv"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// These do not compile unless a module may name, and grant, no more than the store takes.
const (
	_ = uint(wasm.MaxKey - store.MaxKey)
	_ = uint(wasm.MaxValue - store.MaxValue)
	_ = uint(compute.MaxGrant - store.MaxKey/2)
)

// grant is the part of the store that a module may use: the keys of one namespace.
type grant struct {
	kv        *kv.Store
	namespace string
}

var _ wasm.Store = grant{}

// Granted returns the part of the store that a module may use whose job was granted a namespace. The
// job may have been submitted at another peer, so each key is checked here.
func (d *Driver) Granted(namespace string) wasm.Store { return grant{d.kv, namespace} }

// CheckGrant refuses a namespace that cannot be granted: one of the system's, or an owned one, whose
// writes this peer would sign.
func CheckGrant(namespace string) error {
	if namespace == "" {
		return nil
	}
	return kv.CheckNamespace(namespace)
}

// check refuses a key outside of the namespace that was granted. It also refuses any grant of a system
// namespace or of an owned one: a peer that checks less may have submitted the job.
func (g grant) check(key string) error {
	ns, name := store.SplitKey(key)
	switch err := mesh.CheckKey(ns, name); {
	case strings.HasPrefix(g.namespace, "_") || store.IsOwned(g.namespace) || ns != g.namespace:
		return fmt.Errorf("key %.60q: %w: the task may use keys of namespace %q", key, wasm.ErrNotGranted, g.namespace)
	case err != nil:
		return err
	}
	return nil
}

// Get implements wasm.Store.
func (g grant) Get(ctx context.Context, key string) ([]byte, error) {
	if err := g.check(key); err != nil {
		return nil, err
	}
	rec, err := g.kv.Get(ctx, key)
	if errors.Is(err, client.ErrNotFound) {
		return nil, fmt.Errorf("%w: %w", wasm.ErrNoKey, err)
	}
	return rec.Value, err
}

// Put implements wasm.Store.
func (g grant) Put(ctx context.Context, key string, value []byte) error {
	if err := g.check(key); err != nil {
		return err
	}
	_, err := g.kv.Put(ctx, key, value)
	return err
}

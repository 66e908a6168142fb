package checker

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"

	"github.com/chorus-net/chorus/internal/acked"
	"github.com/chorus-net/chorus/overlay/client"
)

var (
	// ErrLost means that a key was not found, although a write of it was acknowledged.
	ErrLost = acked.ErrLost
	// ErrStale means that a read returned an older number than one that was acknowledged, or one that was never written.
	ErrStale = acked.ErrStale
)

// Wrong reports whether an error says that a read returned what it must not. Other errors are of calls that
// were not answered.
func Wrong(err error) bool { return acked.Wrong(err) }

// Peer is whoever keeps keys: an overlay.Node, or a client of one.
type Peer interface {
	Put(ctx context.Context, key string, value []byte, opts ...client.PutOption) (client.Receipt, error)
	Get(ctx context.Context, key string, opts ...client.GetOption) (client.Record, error)
}

// Key is a key and what was acknowledged of it. One goroutine at a time may call Put, and any number Get.
type Key struct {
	Name string

	last, acked atomic.Int64
}

// Acked returns the last number that was acknowledged; 0 if there is none.
func (k *Key) Acked() int64 { return k.acked.Load() }

// Put writes the next number. If that fails, it may have been written, or be written yet.
func (k *Key) Put(ctx context.Context, p Peer, opts ...client.PutOption) (client.Receipt, error) {
	n := k.last.Add(1)
	r, err := p.Put(ctx, k.Name, strconv.AppendInt(nil, n, 10), opts...)
	if err == nil {
		k.acked.Store(n)
	}
	return r, err
}

// Get reads the key. It returns ErrLost, ErrStale, or why the peer did not answer.
func (k *Key) Get(ctx context.Context, p Peer, opts ...client.GetOption) error {
	least := k.acked.Load()
	record, err := p.Get(ctx, k.Name, opts...)
	switch err = acked.Counter(record.Value, err, least, k.last.Load()); {
	case errors.Is(err, acked.ErrInvented):
		return fmt.Errorf("%s: %w: %w", k.Name, ErrStale, err)
	case Wrong(err):
		return fmt.Errorf("%s: %w", k.Name, err)
	}
	return err
}

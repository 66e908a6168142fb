package calls

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/blob"
	"github.com/chorus-net/chorus/overlay/internal/data/kv"
	"github.com/chorus-net/chorus/overlay/internal/data/ordered"
	"github.com/chorus-net/chorus/overlay/internal/data/placement"
	"github.com/chorus-net/chorus/overlay/internal/data/table"
	"github.com/chorus-net/chorus/overlay/internal/data/watch"
	"github.com/chorus-net/chorus/overlay/internal/member/report"
	"github.com/chorus-net/chorus/overlay/internal/serve/control"
	"github.com/chorus-net/chorus/overlay/internal/work/job"
	"github.com/chorus-net/chorus/overlay/internal/work/steps"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/mvcc"
)

// Member carries out calls at a member of the ring, by the peer's own parts. It has keys of ordered namespaces served by their
// logs, and all others by quorums.
type Member struct {
	*kv.Store
	*blob.Blobs
	*job.Driver
	*placement.Placement
	*report.Reporter
	Ordered *ordered.Logs
	Watches *watch.Watches
	Steps   *steps.Steps
	Tables  *table.Tables
}

var _ control.Calls = Member{}

// Txn implements control.Calls.
func (m Member) Txn(ctx context.Context, t client.Txn) (client.TxnResult, error) {
	return m.Ordered.Txn(ctx, t)
}

// byClass has the keys of an ordered namespace served by its log, and all others by quorums. Where this peer
// does not know the class yet, the replicas refuse with kv.ErrOrdered.
func byClass[R any](ctx context.Context, m Member, key string, byLog, byQuorum func() (R, error)) (R, error) {
	if m.Ordered.Serves(ctx, key) {
		return byLog()
	}
	r, err := byQuorum()
	if errors.Is(err, kv.ErrOrdered) {
		return byLog()
	}
	return r, err
}

// Put implements control.Calls. Only a log knows who holds a lock, so it is asked where a token is shown.
func (m Member) Put(ctx context.Context, key string, value []byte, opts ...client.PutOption) (client.Receipt, error) {
	if client.NewPutOptions(opts...).Token != (client.Token{}) {
		return m.putOrdered(ctx, key, value, opts)
	}
	return byClass(ctx, m, key,
		func() (client.Receipt, error) { return m.putOrdered(ctx, key, value, opts) },
		func() (client.Receipt, error) { return m.Store.Put(ctx, key, value, opts...) })
}

// Delete implements control.Calls.
func (m Member) Delete(ctx context.Context, key string, opts ...client.PutOption) (client.Receipt, error) {
	if client.NewPutOptions(opts...).Token != (client.Token{}) {
		return m.deleteOrdered(ctx, key, opts)
	}
	return byClass(ctx, m, key,
		func() (client.Receipt, error) { return m.deleteOrdered(ctx, key, opts) },
		func() (client.Receipt, error) { return m.Store.Delete(ctx, key, opts...) })
}

// Get implements control.Calls.
func (m Member) Get(ctx context.Context, key string, opts ...client.GetOption) (client.Record, error) {
	return byClass(ctx, m, key,
		func() (client.Record, error) {
			rec, err := m.Ordered.Get(ctx, key, opts...)
			if client.NewGetOptions(opts...).NoValue {
				rec.Value = nil
			}
			return rec, err
		},
		func() (client.Record, error) { return m.Store.Get(ctx, key, opts...) })
}

// GetStream implements control.Calls.
func (m Member) GetStream(ctx context.Context, key string, opts ...client.GetOption) (*client.Stream, error) {
	return byClass(ctx, m, key,
		func() (*client.Stream, error) {
			rec, err := m.Ordered.Get(ctx, key, opts...)
			if err != nil {
				return nil, err
			}
			return client.NewStream(ctx, rec), nil
		},
		func() (*client.Stream, error) { return m.Blobs.GetStream(ctx, key, opts...) })
}

// PutStream implements control.Calls. A log keeps small values only.
func (m Member) PutStream(ctx context.Context, key string, r io.Reader, opts ...client.PutOption) (client.Receipt, error) {
	if client.NewPutOptions(opts...).Token == (client.Token{}) && !m.Ordered.Serves(ctx, key) {
		return m.Blobs.PutStream(ctx, key, r, opts...)
	}
	var value bytes.Buffer
	if _, err := value.ReadFrom(io.LimitReader(r, mvcc.MaxValue+1)); err != nil {
		return client.Receipt{}, err
	}
	return m.putOrdered(ctx, key, value.Bytes(), opts)
}

// List implements control.Calls. It merges the keys of ordered namespaces with all others.
func (m Member) List(ctx context.Context, prefix, after string, limit int) ([]string, error) {
	if limit <= 0 {
		limit = kv.DefaultPage
	}
	limit = min(limit, store.MaxPage)
	keys, names, err := m.ListPlain(ctx, prefix, after, limit)
	if err != nil {
		return nil, err
	}
	for _, ns := range names {
		if len(keys) == limit && keys[limit-1] < ns+"/" {
			continue // its keys come after the page
		}
		more, err := m.Ordered.List(ctx, ns, prefix, after, limit)
		if err != nil {
			return nil, err
		}
		if len(more) > 0 {
			keys = append(keys, more...)
			slices.Sort(keys)
			keys = keys[:min(len(keys), limit)]
		}
	}
	return keys, nil
}

// Watch implements control.Calls.
func (m Member) Watch(ctx context.Context, spec client.WatchSpec) (control.Watch, error) {
	if strings.Contains(spec.Prefix, "/") && m.Ordered.Serves(ctx, spec.Prefix) {
		w, err := m.Ordered.Watch(ctx, spec)
		if err != nil {
			return nil, err
		}
		return w, nil
	}
	w, err := m.Watches.Watch(ctx, spec)
	if err != nil {
		return nil, err
	}
	return w, nil
}

// MapReduce implements control.Calls.
func (m Member) MapReduce(ctx context.Context, spec client.MapReduceSpec) (control.MapReduceRun, error) {
	if spec.Durable || spec.Job != "" {
		run, err := m.Steps.BeginDurable(ctx, spec)
		if err != nil {
			return nil, err
		}
		return run, nil
	}
	run, err := m.Steps.Begin(ctx, spec)
	if err != nil {
		return nil, err
	}
	return run, nil
}

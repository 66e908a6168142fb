package ordered

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/chorus-net/chorus/internal/namespace"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/mvcc"
)

// This file turns the client's calls on keys into mvcc commands, and mvcc errors into client errors. The version that callers
// see is the key's mod revision.

// Serves reports whether this peer knows, without asking others, that a key is in an ordered namespace. If the key is in one
// that it does not know of yet, the plain call fails with kv.ErrOrdered.
func (lg *Logs) Serves(ctx context.Context, key string) bool {
	ns, _ := store.SplitKey(key)
	return lg.kv.IsOrdered(ctx, ns)
}

// split checks a user's key, and returns its namespace and its name.
func split(key string) (ns, name string, err error) {
	ns, name = store.SplitKey(key)
	if err = mesh.CheckKey(ns, name); err == nil && name == "" {
		err = &client.Error{Code: client.CodeBadKey, Message: fmt.Sprintf("key %q: it has no name after its namespace", key)}
	} else if err == nil && ns == "" {
		err = &client.Error{Code: client.CodeWrongClass, Message: fmt.Sprintf("key %q: it has no namespace, and this needs an ordered one", key), Fix: "name it NS/" + key + ", where NS is an ordered namespace"}
	}
	return ns, name, err
}

// Put does the work of Node.Put for a key of an ordered namespace.
func (lg *Logs) Put(ctx context.Context, key string, value []byte, opts ...client.PutOption) (client.Receipt, error) {
	ns, name, err := split(key)
	if err != nil {
		return client.Receipt{}, err
	}
	if len(value) > mvcc.MaxValue {
		return client.Receipt{}, TooLarge(key)
	}
	o, err := lg.putOptions(ctx, ns, client.NewPutOptions(opts...), len(value))
	if err != nil {
		return client.Receipt{}, fmt.Errorf("put %q: %w", key, err)
	}
	t := mvcc.Txn{Then: []mvcc.Op{{}}}
	t.Then[0].Put = putOf(&t, name, value, o.TTL)
	if t.Token, err = tokenOf(o.Token, ns); err != nil {
		return client.Receipt{}, err
	}
	return lg.receipt(ctx, "put", key, ns, t)
}

// TooLarge returns the error of a put whose value is larger than an ordered namespace takes.
func TooLarge(key string) error {
	return &client.Error{
		Code:    client.CodeValueTooLarge,
		Message: fmt.Sprintf("put %q: the value has more than %d bytes, the limit in an ordered namespace", key, mvcc.MaxValue),
		Fix:     "put it into a namespace of class eventual, which takes values of just under 4 GiB, and its key here",
	}
}

// putOf returns the put of a key. If it has a time to live, the transaction grants a lease for it.
func putOf(t *mvcc.Txn, name string, value []byte, ttl time.Duration) *mvcc.Put {
	p := &mvcc.Put{Key: []byte(name), Value: value}
	if ttl > 0 {
		p.Lease = 1 + rand.Int64N(1<<62)
		t.Leases = append(t.Leases, mvcc.Lease{ID: p.Lease, TTL: int64((ttl + time.Second - 1) / time.Second)})
	}
	return p
}

// Delete does the work of Node.Delete for a key of an ordered namespace.
func (lg *Logs) Delete(ctx context.Context, key string, opts ...client.PutOption) (client.Receipt, error) {
	ns, name, err := split(key)
	o := client.NewPutOptions(opts...)
	if err == nil {
		_, err = lg.putOptions(ctx, ns, o, 0)
	}
	t := mvcc.Txn{Then: []mvcc.Op{{Delete: &mvcc.Delete{Key: []byte(name)}}}}
	if err == nil {
		t.Token, err = tokenOf(o.Token, ns)
	}
	if err != nil {
		return client.Receipt{}, err
	}
	return lg.receipt(ctx, "delete", key, ns, t)
}

// putOptions fills in the options of a write from the namespace's settings. Every write goes to a majority, so other levels are
// refused.
func (lg *Logs) putOptions(ctx context.Context, ns string, o client.PutOptions, size int) (client.PutOptions, error) {
	if o.W != "" && o.W != client.LevelQuorum {
		return o, noLevels(string(o.W))
	}
	if o.TTL < 0 {
		return o, mesh.Usage("a time to live of %v is negative", o.TTL)
	}
	settings, err := lg.kv.Settings.Get(ctx, ns)
	if err != nil {
		return o, err
	}
	o.Size = int64(size)
	return o, namespace.Put(settings, &o)
}

func noLevels(level string) error {
	return &client.Error{
		Code:    client.CodeWrongClass,
		Message: fmt.Sprintf("level %q: an ordered namespace always uses a majority of its replicas", level),
		Fix:     "leave the level out, or use a namespace of class eventual",
	}
}

// receipt runs a write and returns its receipt. A majority has synced the write, but the log does not say which followers. So
// the receipt names only the leader.
func (lg *Logs) receipt(ctx context.Context, verb, key, ns string, t mvcc.Txn) (_ client.Receipt, err error) {
	defer lg.kv.Metrics.End(verb, lg.kv.Metrics.Begin(), &err)
	r, err := lg.Do(ctx, mvcc.Command{Namespace: ns, Txn: &t})
	if err = clientError(verb, key, errors.Join(err, r.Err)); err != nil {
		return client.Receipt{}, err
	}
	id, err := lg.kv.OrderedShard(ctx, ns)
	if err != nil {
		return client.Receipt{}, err
	}
	c := lg.replica.Shards.Config(id)
	need := store.Majority(len(c.Voters))
	out := client.Receipt{Key: key, Version: strconv.FormatInt(r.Revision, 10), Acks: []client.Ack{}, Hints: []string{}, W: need, N: len(c.Voters), Epoch: c.Epoch}
	lg.mu.Lock()
	leader := lg.leaders[id]
	lg.mu.Unlock()
	if leader.Peer != "" {
		ack := client.Ack{Peer: lg.mesh.FormatID(leader.Peer), Synced: true}
		if p, ok := lg.mesh.View().Peer(leader.Peer); ok && p.Name != mesh.ShortID(ack.Peer) {
			ack.Name = p.Name
		}
		out.Acks = append(out.Acks, ack)
	}
	return out, nil
}

// Get does the work of Node.Get for a key of an ordered namespace. Level one reads any replica, which may be stale.
func (lg *Logs) Get(ctx context.Context, key string, opts ...client.GetOption) (_ client.Record, err error) {
	defer lg.kv.Metrics.End("get", lg.kv.Metrics.Begin(), &err)
	ns, name, err := split(key)
	if err != nil {
		return client.Record{}, err
	}
	o := client.NewGetOptions(opts...)
	if o.R == client.LevelAll {
		return client.Record{}, fmt.Errorf("get %q: %w", key, noLevels(string(o.R)))
	}
	page, err := lg.Range(ctx, ns, mvcc.Range{Key: []byte(name)}, o.R == client.LevelOne)
	if err != nil {
		return client.Record{}, clientError("get", key, err)
	}
	if len(page.KVs) == 0 {
		return client.Record{}, mesh.NotFound(key)
	}
	return record(key, page.KVs[0]), nil
}

// record converts a key to the client's form.
func record(key string, kv mvcc.KV) client.Record {
	return client.Record{Key: key, Value: kv.Value, Version: strconv.FormatInt(kv.Mod, 10), Size: int64(len(kv.Value)), Replies: 1}
}

// List returns up to limit keys that begin with prefix and sort after after. Both arguments include the namespace.
func (lg *Logs) List(ctx context.Context, ns, prefix, after string, limit int) (keys []string, err error) {
	start := ns + "/"
	r := mvcc.Range{Key: []byte{0}, End: []byte{0}, KeysOnly: true, Limit: int64(limit)}
	if name, ok := strings.CutPrefix(prefix, start); ok && name != "" {
		r.Key, r.End = []byte(name), prefixEnd(name)
	} else if !ok && !strings.HasPrefix(start, prefix) {
		return nil, nil
	}
	switch name, ok := strings.CutPrefix(after, start); {
	case ok && name >= string(r.Key):
		r.Key = append([]byte(name), 0)
	case !ok && after > start:
		return nil, nil
	}
	for {
		page, err := lg.Range(ctx, ns, r, false)
		if err != nil {
			return nil, clientError("list", prefix, err)
		}
		for _, kv := range page.KVs {
			keys = append(keys, start+string(kv.Key))
		}
		if !page.More || len(keys) >= limit {
			return keys, nil
		}
		r.Key, r.Limit = append(slices.Clone(page.KVs[len(page.KVs)-1].Key), 0), int64(limit-len(keys))
	}
}

// Size does the work of Client.NamespaceSize for an ordered namespace. Its leader keeps the totals.
func (lg *Logs) Size(ctx context.Context, ns string) (client.NamespaceSize, error) {
	s, err := lg.Status(ctx, ns)
	if err != nil {
		return client.NamespaceSize{}, clientError("size of", ns, err)
	}
	size := client.NamespaceSize{Keys: s.Keys, Bytes: s.Bytes, KeysExact: true, BytesExact: true}
	if leader := lg.LastLeader(ctx, ns); leader != "" {
		size.Leader = lg.mesh.DisplayName(leader)
	}
	return size, nil
}

// prefixEnd returns the end of the range of all keys that begin with a prefix.
func prefixEnd(prefix string) []byte {
	end := []byte(prefix)
	for i := len(end) - 1; i >= 0; i-- {
		if end[i]++; end[i] != 0 {
			return end[:i+1]
		}
	}
	return []byte{0}
}

// clientError gives an error of package mvcc its code, and says what to do.
func clientError(verb, key string, err error) error {
	if e := (*client.Error)(nil); errors.As(err, &e) && e.Code == client.CodeNotAvailable {
		return e // it names older peers, and wraps the limit of their release
	}
	for _, c := range []struct {
		is   error
		code client.ErrorCode
		fix  string
	}{
		{mvcc.ErrTooLarge, client.CodeValueTooLarge, "split it into several transactions"},
		{mvcc.ErrTooManyOps, client.CodeUsage, "split it into several transactions"},
		{mvcc.ErrDuplicateKey, client.CodeUsage, "change each key once"},
		{mvcc.ErrCompacted, client.CodeLapsed, "start again from the current keys"},
		{mvcc.ErrFutureRevision, client.CodeUsage, "ask for a version that a call has returned"},
		{mvcc.ErrTokenLost, client.CodeTokenLost, "stop, or take the lock again: somebody else may hold it now"},
		{mvcc.ErrGuarded, client.CodeTokenLost, "take the lock, and show its token"},
		{mvcc.ErrClientForgotten, client.CodeUnknownOutcome, "read the keys to see whether it was done"},
		{mvcc.ErrAnswered, client.CodeUnknownOutcome, "read the keys to see whether it was done"},
		{mvcc.ErrAnswerLost, client.CodeUnknownOutcome, "read the keys: it was done, but its answer is lost"},
		{mvcc.ErrLost, client.CodeValueDamaged, "start the peers that are down; peer doctor says what is lost"},
		{mvcc.ErrBadTTL, client.CodeUsage, ""},
	} {
		if errors.Is(err, c.is) {
			return &client.Error{Code: c.code, Message: fmt.Sprintf("%s %q: %v", verb, key, c.is), Fix: c.fix}
		}
	}
	return err
}

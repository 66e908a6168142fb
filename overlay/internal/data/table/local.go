package table

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store/mvcc"
)

// ExamineReplica is examine on this peer's replica, which read reads. It sends no message unless the table is damaged.
func (ts *Tables) ExamineReplica(ctx context.Context, name string, read func(mvcc.Range) (mvcc.RangeResult, error)) (client.TableInfo, bool) {
	if CheckName(name) != nil {
		return client.TableInfo{}, false
	}
	info, isTable := New(ts.mesh, replicaKeys{ts.keys, name, read}, ts.logs).examine(ctx, name)
	ts.mu.Lock()
	defer ts.mu.Unlock()
	// Only the peer that compacts a table finds damage in the middle of it.
	i, found := slices.BinarySearchFunc(ts.maintained, name, func(m client.TableInfo, name string) int { return strings.Compare(m.Name, name) })
	if found && !info.Damaged && ts.maintained[i].Damaged && errors.Is(ts.failures[name], client.ErrDamaged) {
		info.Problem, info.Fix, info.Damaged = ts.maintained[i].Problem, ts.maintained[i].Fix, true
	}
	return info, isTable
}

// replicaKeys reads one ordered namespace from this peer's replica. All else goes to Keys.
type replicaKeys struct {
	Keys
	name string
	read func(mvcc.Range) (mvcc.RangeResult, error)
}

// Get implements Keys, for keys of the namespace. The record has no version.
func (r replicaKeys) Get(_ context.Context, key string, _ ...client.GetOption) (client.Record, error) {
	page, err := r.read(mvcc.Range{Key: []byte(strings.TrimPrefix(key, r.name+"/"))})
	if err != nil {
		return client.Record{}, err
	}
	if len(page.KVs) == 0 {
		return client.Record{}, client.ErrNotFound
	}
	return client.Record{Key: key, Value: page.KVs[0].Value}, nil
}

// List implements Keys. A prefix in the namespace must end in a slash, and after must begin with the prefix.
func (r replicaKeys) List(ctx context.Context, prefix, after string, limit int) (keys []string, err error) {
	start := r.name + "/"
	within, ok := strings.CutPrefix(prefix, start)
	if !ok {
		return r.Keys.List(ctx, prefix, after, limit)
	}
	from := max(within, strings.TrimPrefix(after, start)+"\x00")
	end := strings.TrimSuffix(within, "/") + string('/'+1)
	page, err := r.read(mvcc.Range{Key: []byte(from), End: []byte(end), KeysOnly: true, Limit: int64(limit)})
	for _, kv := range page.KVs {
		keys = append(keys, start+string(kv.Key))
	}
	return keys, err
}

// Namespace implements Keys. It returns only the name and the class.
func (r replicaKeys) Namespace(context.Context, string) (client.Namespace, error) {
	return client.Namespace{Name: r.name, Class: client.ClassOrdered}, nil
}

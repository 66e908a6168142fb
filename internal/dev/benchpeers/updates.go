package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/chorus-net/chorus/internal/dev/seeded"
)

const (
	objectPrefix = "/registry/pods/"
	// watchLag is by how many updates the watch may lag. Then the callers wait, since its work is part of theirs.
	watchLag = 1000
)

func objectKey(i uint64) string {
	return fmt.Sprintf("%snamespace-%02d/deployment-%016x", objectPrefix, i%50, scatter(i))
}

// etcdServer is a system that etcd's client calls.
type etcdServer interface{ client() *clientv3.Client }

// updater does what the API server of Kubernetes does most: it replaces an object if that still has the revision which it knows,
// while one watch gets each change with the previous value.
type updater struct {
	*store
	server  etcdServer
	objects []object
	unseen  atomic.Int64          // updates that the watch has yet to show
	broken  atomic.Pointer[error] // why the watch has ended
}

// object is locked while a caller updates it.
type object struct {
	sync.Mutex
	revision int64
}

func prepareUpdate(ctx context.Context, s *store) (operation, error) {
	server, ok := s.system.(etcdServer)
	if !ok {
		return nil, fmt.Errorf("it does not serve etcd's client: %w", errors.ErrUnsupported)
	}
	list, err := server.client().Get(ctx, objectPrefix, clientv3.WithPrefix(), clientv3.WithKeysOnly())
	if err != nil {
		return nil, err
	}
	revisions := make(map[string]int64)
	for _, kv := range list.Kvs {
		revisions[string(kv.Key)] = kv.ModRevision
	}
	u := &updater{store: s, server: server, objects: make([]object, s.keys)}
	for i := range s.keys {
		u.objects[i].revision = revisions[s.key(i)]
	}
	go u.follow(server.client().Watch(ctx, objectPrefix, clientv3.WithPrefix(), clientv3.WithPrevKV(), clientv3.WithRev(list.Header.Revision+1)))
	return u.update, nil
}

func (u *updater) follow(changes clientv3.WatchChan) {
	err := errors.New("the watch has ended")
	defer u.broken.Store(&err)
	for r := range changes {
		if r.Err() != nil {
			err = fmt.Errorf("watch: %w", r.Err())
			return
		}
		for _, e := range r.Events {
			if len(e.PrevKv.GetValue()) < u.least || len(e.Kv.Value) < u.least {
				err = fmt.Errorf("the event of %s lacks a value", e.Kv.Key)
				return
			}
		}
		u.unseen.Add(-int64(len(r.Events)))
	}
}

func (u *updater) update(ctx context.Context, _ uint64) error {
	for u.unseen.Load() > watchLag && u.broken.Load() == nil && ctx.Err() == nil {
		time.Sleep(time.Millisecond)
	}
	if err := u.broken.Load(); err != nil {
		return *err
	}
	i := seeded.Shared.Uint64N(u.keys)
	for !u.objects[i].TryLock() {
		i = seeded.Shared.Uint64N(u.keys)
	}
	o, key := &u.objects[i], u.key(i)
	defer o.Unlock()
	r, err := u.server.client().Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(key), "=", o.revision)).
		Then(clientv3.OpPut(key, string(u.value()))).Else(clientv3.OpGet(key)).Commit()
	if err != nil {
		return err
	}
	if !r.Succeeded {
		for _, kv := range r.Responses[0].GetResponseRange().Kvs {
			o.revision = kv.ModRevision
		}
		return fmt.Errorf("%s has another revision", key)
	}
	o.revision = r.Header.Revision
	u.unseen.Add(1)
	u.wrote(ctx)
	return nil
}

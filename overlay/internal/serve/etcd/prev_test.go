package etcd

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/chorus-net/chorus/internal/port"
	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/mvcc/service"
)

// terse is a namespace whose events lack Prev, as those of a long revision do. It counts the values that are read.
type terse struct {
	service.Service
	read atomic.Int64
}

type terseFollower struct{ service.Follower }

func (s *terse) Follow(ctx context.Context, ns string, from int64) (service.Follower, error) {
	f, err := s.Service.Follow(ctx, ns, from)
	return terseFollower{f}, err
}

func (s *terse) Range(ctx context.Context, ns string, r mvcc.Range, serializable bool) (mvcc.RangeResult, error) {
	res, err := s.Service.Range(ctx, ns, r, serializable)
	s.read.Add(int64(len(res.KVs)))
	return res, err
}

func (f terseFollower) Next(ctx context.Context) (events []mvcc.Event, upTo int64, err error) {
	shared, upTo, err := f.Follower.Next(ctx)
	for _, e := range shared {
		e.Prev = nil
		events = append(events, e)
	}
	return events, upTo, err
}

// Watchers take turns for previous versions that exceed the budget, and each gets all of them.
func TestWatchersTakeTurnsForPrev(t *testing.T) {
	const watchers, keys, size = 3, 6, 300_000
	for name, ask := range unreading {
		t.Run(name, func(t *testing.T) {
			namespace := &terse{Service: newLocal(t)}
			fill(t, namespace, keys, size)
			s, addr := serveLimited(t, namespace, port.Limits{Size: mib, Largest: 100 * mib, Patience: time.Hour})
			deleted, err := dial(t, clientv3.Config{Endpoints: []string{addr}}).Delete(t.Context(), "k", clientv3.WithPrefix())
			check(t, err)
			create := &pb.WatchCreateRequest{Key: []byte("k"), RangeEnd: []byte("l"), StartRevision: deleted.Header.Revision, PrevKv: true}
			disconnect := ask(t, addr, pb.Watch_Watch_FullMethodName, "/v3/watch", &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}})
			awaitUse(t, s.Budget, "the response that is not read", func(use port.Use) bool { return use.Bytes > keys*size })

			var readers sync.WaitGroup
			defer readers.Wait()
			defer disconnect()
			for range watchers {
				watch := dial(t, clientv3.Config{Endpoints: []string{addr}}).Watch(t.Context(), "k", clientv3.WithPrefix(), clientv3.WithRev(create.StartRevision), clientv3.WithPrevKV())
				readers.Go(func() {
					whole := 0
					for _, e := range (<-watch).Events {
						if len(e.PrevKv.GetValue()) == size {
							whole++
						}
					}
					if whole != keys {
						t.Errorf("%d of %d events have their previous version", whole, keys)
					}
				})
			}
			awaitUse(t, s.Budget, "the other watchers to wait", func(use port.Use) bool { return use.Waiting >= watchers })
			if read := namespace.read.Load(); read != keys {
				t.Errorf("%d values were read, want the %d of one watcher", read, keys)
			}
			check(t, disconnect())
			readers.Wait()
			awaitUse(t, s.Budget, "all memory to be given back", func(use port.Use) bool { return use.Bytes == 0 })
		})
	}
}

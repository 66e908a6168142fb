package etcd

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/mvcc/mvcctest"
	"github.com/chorus-net/chorus/store/mvcc/service"
)

// cut is a namespace whose followers can be cut off.
type cut struct {
	service.Service
	cut chan struct{}
}

type cutFollower struct {
	service.Follower
	cut chan struct{}
}

func (c *cut) Follow(ctx context.Context, ns string, from int64) (service.Follower, error) {
	f, err := c.Service.Follow(ctx, ns, from)
	return cutFollower{f, c.cut}, err
}

func (f cutFollower) Next(ctx context.Context) ([]mvcc.Event, int64, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	over := make(chan struct{})
	defer func() { <-over }()
	var was atomic.Bool
	go func() {
		defer close(over)
		select {
		case <-f.cut:
			was.Store(true)
			cancel()
		case <-ctx.Done():
		}
	}()
	events, upTo, err := f.Follower.Next(ctx)
	cancel()
	if was.Load() {
		err = errors.New("cut off")
	}
	return events, upTo, err
}

// feedOf returns a feed without a listener, for tests in virtual time.
func feedOf(ctx context.Context, s service.Service) *feed {
	server := &Server{Config: Config{Service: s, Namespace: "app", Log: slog.New(slog.DiscardHandler)}}
	server.feed = newFeed(ctx, server)
	return server.feed
}

// A stream goes on after its follower has failed.
func TestFollowerFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		local := mvcctest.New()
		defer local.Close()
		ctx, stop := context.WithCancel(t.Context())
		s := &cut{local, make(chan struct{})}
		f := feedOf(ctx, s)
		st := newStream(ctx, f)
		w := &watch{stream: st, key: []byte("key"), next: 1}
		now, err := f.present(ctx)
		check(t, err)
		check(t, f.reserve(w))
		f.begin(w, now)
		for range 3 {
			time.Sleep(time.Hour)
			s.cut <- struct{}{}
		}
		time.Sleep(time.Second)
		if err := context.Cause(st.ctx); err != nil {
			t.Errorf("the stream has ended: %v", err)
		}
		st.close()
		stop()
		f.wait()
	})
}

// Two callers wait for room in a queue, and one of them does not need it when it comes.
func TestRoomForTheNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		st := newStream(t.Context(), feedOf(t.Context(), nil))
		defer st.close()
		large := &change{size: maxQueue}
		check(t, st.wait(message{watch: &watch{}, changes: []*change{large}}))
		gone := &watch{}
		gone.gone.Store(true)
		done := make(chan struct{}, 2)
		for _, m := range []message{{watch: gone}, {response: &pb.WatchResponse{}}} {
			go func() {
				if st.wait(m) == nil {
					done <- struct{}{}
				}
			}()
			synctest.Wait()
		}
		_, err := st.take()
		check(t, err)
		synctest.Wait()
		if len(done) != 2 {
			t.Errorf("%d of 2 callers go on", len(done))
		}
	})
}

// A client that asks for progress and reads no answers does not fill the memory.
func TestUnreadProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		local := mvcctest.New()
		defer local.Close()
		ctx, stop := context.WithCancel(t.Context())
		f := feedOf(ctx, local)
		st := newStream(ctx, f)
		w := &watch{stream: st, key: []byte("key"), next: 2}
		now, err := f.present(ctx)
		check(t, err)
		check(t, f.reserve(w))
		f.begin(w, now)
		go func() {
			for range 3 * maxQueue / 256 {
				if st.askProgress() != nil {
					return
				}
			}
		}()
		synctest.Wait()
		if st.size > maxQueue+256 {
			t.Errorf("the queue has %d bytes, of at most %d", st.size, maxQueue)
		}
		st.close()
		stop()
		f.wait()
	})
}

// A reader that was stopped may still have changes. It must not tell them after the next one has begun.
func TestStoppedReader(t *testing.T) {
	f := feedOf(t.Context(), newLocal(t))
	stopped, stop := context.WithCancel(t.Context())
	stop()
	f.told = 5
	f.tell(stopped, nil, 9)
	if _, err := f.settle(stopped, true); err == nil || f.told != 5 {
		t.Errorf("a stopped reader has moved the feed to revision %d, error %v", f.told, err)
	}
}

package etcd

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/chorus-net/chorus/store/mvcc"
)

// openWatch returns a stream with watches, which has received nothing yet.
func openWatch(t *testing.T, c *clientv3.Client, watches ...*pb.WatchCreateRequest) pb.Watch_WatchClient {
	t.Helper()
	stream, err := pb.NewWatchClient(c.ActiveConnection()).Watch(t.Context())
	check(t, err)
	for _, w := range watches {
		check(t, stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: w}}))
	}
	return stream
}

func askProgress(t *testing.T, stream pb.Watch_WatchClient) {
	t.Helper()
	check(t, stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}}))
}

func receive(t *testing.T, stream pb.Watch_WatchClient) *pb.WatchResponse {
	t.Helper()
	res, err := stream.Recv()
	check(t, err)
	return res
}

// Each watch is told each change of its keys once and in order, from whichever revision it begins, at whichever pace its
// client reads, and while others come and go.
func TestWatchesMissNothing(t *testing.T) {
	s, c := serveLocal(t)
	const writes, streams, each = 1000, 9, 6
	padding := strings.Repeat("x", 2000)  // so that who reads slowly falls behind
	history := make([][]string, writes+3) // by revision
	var callers sync.WaitGroup
	written := make(chan struct{})
	history[writes+2] = []string{"last"}
	callers.Go(func() {
		defer close(written)
		for revision := int64(2); revision < writes+2; revision++ {
			txn := &mvcc.Txn{}
			for i := range 1 + revision%3 {
				key := fmt.Sprintf("k%d", (revision*7+i)%10)
				history[revision] = append(history[revision], key)
				txn.Then = append(txn.Then, mvcc.Op{Put: &mvcc.Put{Key: []byte(key), Value: []byte(padding)}})
			}
			if _, err := s.do(t.Context(), mvcc.Command{Txn: txn}); err != nil {
				t.Error(err)
				return
			}
		}
	})
	for i := range streams {
		r := rand.New(rand.NewPCG(uint64(i), 0))
		var requests []*pb.WatchCreateRequest
		for range each {
			from := '0' + r.IntN(10)
			requests = append(requests, &pb.WatchCreateRequest{
				Key: []byte{'k', byte(from)}, RangeEnd: []byte{'k', byte(from + 1 + r.IntN('9'+1-from))}, StartRevision: 2 + r.Int64N(writes),
			})
		}
		requests[0].Key, requests[0].RangeEnd, requests[0].StartRevision = []byte{0}, []byte{0}, 2
		stream := openWatch(t, c, requests...)
		callers.Go(func() {
			told := make([][]string, each)
			for progress := int64(0); progress < writes+2; {
				res, err := stream.Recv()
				if err != nil {
					t.Error(err)
					return
				}
				if res.WatchId < 0 {
					progress = res.Header.Revision
				}
				for _, e := range res.Events {
					told[res.WatchId] = append(told[res.WatchId], fmt.Sprintf("%d %s", e.Kv.ModRevision, e.Kv.Key))
				}
				if i%3 == 0 && r.IntN(20) == 0 {
					time.Sleep(time.Duration(r.IntN(20)) * time.Millisecond)
				}
				select {
				case <-written:
					askProgress(t, stream)
				default:
				}
			}
			for id, w := range requests {
				var want []string
				for revision := w.StartRevision; revision < writes+3; revision++ {
					for _, key := range history[revision] {
						if id == 0 || key >= string(w.Key) && key < string(w.RangeEnd) {
							want = append(want, fmt.Sprintf("%d %s", revision, key))
						}
					}
				}
				if fmt.Sprint(told[id]) != fmt.Sprint(want) {
					t.Errorf("stream %d, watch %d from revision %d on has %d changes, want %d", i, id, w.StartRevision, len(told[id]), len(want))
				}
			}
		})
	}
	<-written
	_, err := c.Put(t.Context(), "last", "") // so that each stream has something to answer, and asks for its progress
	check(t, err)
	callers.Wait()
}

// A client that does not read costs a bounded queue, and nobody waits for it.
func TestUnreadWatch(t *testing.T) {
	s, c := serveLocal(t)
	everything := &pb.WatchCreateRequest{Key: []byte{0}, RangeEnd: []byte{0}}
	unread := openWatch(t, c, everything)
	receive(t, unread) // it is created
	read := openWatch(t, c, everything)
	receive(t, read)
	value := strings.Repeat("x", 100_000)
	const writes = 150
	for i := range writes {
		_, err := c.Put(t.Context(), "key", value)
		check(t, err)
		for told := 0; told == 0; {
			told = len(receive(t, read).Events)
		}
		s.feed.mu.Lock()
		for st := range s.feed.streams {
			st.mu.Lock()
			if st.size > 2*maxQueue {
				t.Errorf("after %d writes a queue has %d bytes", i, st.size)
			}
			st.mu.Unlock()
		}
		s.feed.mu.Unlock()
	}
	for version := int64(0); version < writes; { // and it is all there for who reads at last
		for _, e := range receive(t, unread).Events {
			if version++; e.Kv.Version != version {
				t.Fatalf("version %d after %d", e.Kv.Version, version-1)
			}
		}
	}
}

// A watch ends where changes are gone that it was to be told, and names the revision from which there are any.
func TestCompactedWatch(t *testing.T) {
	_, c := serveLocal(t)
	ctx := t.Context()
	for range 5 {
		_, err := c.Put(ctx, "key", "")
		check(t, err)
	}
	_, err := c.Compact(ctx, 4)
	check(t, err)
	res := <-c.Watch(ctx, "key", clientv3.WithRev(2))
	if !errors.Is(res.Err(), rpctypes.ErrCompacted) || res.CompactRevision != 4 {
		t.Errorf("%v, compacted at %d; want %v at 4", res.Err(), res.CompactRevision, rpctypes.ErrCompacted)
	}
	if res := <-c.Watch(ctx, "key", clientv3.WithRev(4)); len(res.Events) == 0 || res.Events[0].Kv.ModRevision != 4 {
		t.Errorf("%v, want the change of revision 4", res)
	}
}

// When a namespace is dropped, its watches end: revisions begin again.
func TestDroppedNamespace(t *testing.T) {
	s, c := serveLocal(t)
	ctx := t.Context()
	for range 5 {
		_, err := c.Put(ctx, "key", "")
		check(t, err)
	}
	watch := c.Watch(ctx, "key", clientv3.WithCreatedNotify())
	<-watch
	_, err := s.do(ctx, mvcc.Command{Drop: true})
	check(t, err)
	_, err = c.Put(ctx, "key", "")
	check(t, err)
	if res := <-watch; !errors.Is(res.Err(), rpctypes.ErrCompacted) {
		t.Errorf("%v, want %v", res.Err(), rpctypes.ErrCompacted)
	}
	watch = c.Watch(ctx, "key", clientv3.WithCreatedNotify())
	<-watch
	_, err = c.Put(ctx, "key", "")
	check(t, err)
	if res := <-watch; len(res.Events) != 1 {
		t.Errorf("%v, want a change", res)
	}
}

func TestWatchRequests(t *testing.T) {
	s, c := serveLocal(t)
	s.saw(1)
	stream := openWatch(t, c, &pb.WatchCreateRequest{Key: []byte("a"), WatchId: 7, PrevKv: true})
	if res := receive(t, stream); !res.Created || res.WatchId != 7 {
		t.Errorf("%v, want watch 7", res)
	}
	for reason, r := range map[string]*pb.WatchCreateRequest{
		errDuplicateID.Error():        {Key: []byte("a"), WatchId: 7},
		errEmptyRange.Error():         {Key: []byte("b"), RangeEnd: []byte("a")},
		rpctypes.ErrCompacted.Error(): {Key: []byte("b"), StartRevision: -1},
	} {
		check(t, stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: r}}))
		if res := receive(t, stream); !res.Canceled || res.CancelReason != reason || res.WatchId != allWatches {
			t.Errorf("%v, want it refused: %s", res, reason)
		}
	}
	for _, value := range []string{"1", "2"} {
		_, err := c.Put(t.Context(), "a", value)
		check(t, err)
	}
	var last *mvccpb.Event
	for last == nil || string(last.Kv.Value) != "2" {
		for _, last = range receive(t, stream).Events {
		}
	}
	if string(last.PrevKv.GetValue()) != "1" {
		t.Errorf("value before is %q, want 1", last.PrevKv.GetValue())
	}
	askProgress(t, stream)
	if res := receive(t, stream); res.WatchId != allWatches || res.Header.Revision != 3 {
		t.Errorf("%v, want progress up to revision 3", res)
	}
	check(t, stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CancelRequest{CancelRequest: &pb.WatchCancelRequest{WatchId: 7}}}))
	if res := receive(t, stream); !res.Canceled || res.WatchId != 7 || res.CompactRevision != 0 {
		t.Errorf("%v, want watch 7 to end", res)
	}
}

// A quiet watch that has asked for it is told its progress from time to time.
func TestNotices(t *testing.T) {
	_, addr := serve(t, Config{Service: newLocal(t), Notices: 10 * time.Millisecond})
	c := dial(t, clientv3.Config{Endpoints: []string{addr}})
	watch := c.Watch(t.Context(), "quiet", clientv3.WithProgressNotify())
	_, err := c.Put(t.Context(), "other", "")
	check(t, err)
	for res := range watch {
		if !res.IsProgressNotify() {
			t.Fatalf("%v, want progress", res)
		}
		if res.Header.Revision == 2 {
			return
		}
	}
}

// What does not fit into one message comes in parts, if the client says that it can put them together.
func TestFragments(t *testing.T) {
	_, c := serveLocal(t)
	value := strings.Repeat("x", 1_000_000)
	for i := range 5 {
		_, err := c.Put(t.Context(), fmt.Sprint("k", i), value)
		check(t, err)
	}
	_, err := c.Delete(t.Context(), "k", clientv3.WithPrefix())
	check(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	res := <-c.Watch(ctx, "k", clientv3.WithPrefix(), clientv3.WithRev(7), clientv3.WithPrevKV(), clientv3.WithFragment())
	if len(res.Events) != 5 {
		t.Errorf("%d changes, want 5", len(res.Events))
	}
	stream := openWatch(t, c, &pb.WatchCreateRequest{Key: []byte("k"), RangeEnd: []byte("l"), StartRevision: 7, PrevKv: true, Fragment: true})
	receive(t, stream)
	if res := receive(t, stream); !res.Fragment {
		t.Errorf("%d changes came whole", len(res.Events))
	}
}

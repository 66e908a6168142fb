package etcd

import (
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/chorus-net/chorus/internal/dev/bubble"
)

// A server without watches stops reading changes. The next watch gets what has changed meanwhile.
func TestFeedRests(t *testing.T) { bubble.Parallel(t, testFeedRests) }

func testFeedRests(t *testing.T) {
	s, c := serveLocal(t)
	for _, value := range []string{"before the rest", "during the rest"} {
		put, err := c.Put(t.Context(), "k", value)
		check(t, err)
		stream := openWatch(t, c, &pb.WatchCreateRequest{Key: []byte("k"), StartRevision: put.Header.Revision})
		id := receive(t, stream).WatchId
		if events := receive(t, stream).Events; len(events) != 1 || string(events[0].Kv.Value) != value {
			t.Errorf("got %v, want %q", events, value)
		}
		check(t, stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CancelRequest{CancelRequest: &pb.WatchCancelRequest{WatchId: id}}}))
		time.Sleep(idle + time.Second)
		s.feed.mu.Lock()
		if s.feed.reading {
			t.Error("the server still reads changes")
		}
		s.feed.mu.Unlock()
	}
}

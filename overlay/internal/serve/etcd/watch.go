package etcd

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/chorus-net/chorus/store/mvcc"
)

// watchServer is etcd's Watch service. See Watches in doc.go.
type watchServer struct {
	*Server
	pb.UnsafeWatchServer
}

var _ pb.WatchServer = watchServer{}

type watchStream = grpc.BidiStreamingServer[pb.WatchRequest, pb.WatchResponse]

// noticeEvery is how often an idle watch gets a progress notification, if it has asked for them.
const noticeEvery = 10 * time.Minute

// MinNotices is the shortest Config.Notices that an operator may set, as in etcd.
const MinNotices = 100 * time.Millisecond

// Watch serves a stream of watches. This goroutine sends what is in the queue of the stream, and another one reads the client's
// requests.
func (s watchServer) Watch(client watchStream) (err error) {
	st := newStream(client.Context(), s.feed)
	defer st.close()
	defer s.Panics.Catch("etcd", &err)
	s.running.Go(func() {
		// A client that only closes its sending side, as the JSON gateway does, still gets events.
		if err := s.caught(func() error { return s.receive(st, client) }); !errors.Is(err, io.EOF) {
			st.end(err)
		}
	})
	for {
		err := s.sendNext(st, client)
		if errors.Is(err, context.Canceled) {
			return rpctypes.ErrGRPCWatchCanceled
		}
		if err != nil {
			return reply(err)
		}
	}
}

// sendNext sends the next message of the queue.
func (s watchServer) sendNext(st *stream, client watchStream) error {
	m, err := st.take()
	if err != nil {
		return err
	}
	claimed, err := s.addPrev(st, &m)
	defer st.claim.Add(-claimed)
	if err != nil {
		return err
	}
	return send(client, &m, s.header)
}

// receive carries out the requests of a client, until the client has no more.
func (s watchServer) receive(st *stream, client watchStream) error {
	noticing := false
	for {
		r, err := client.Recv()
		if err != nil {
			return err
		}
		switch r := r.RequestUnion.(type) {
		case *pb.WatchRequest_CreateRequest:
			if err := s.create(st, r.CreateRequest); err != nil {
				return err
			}
			if r.CreateRequest.ProgressNotify && !noticing {
				noticing = true
				s.running.Go(st.notices)
			}
		case *pb.WatchRequest_CancelRequest:
			if err := s.cancel(st, r.CancelRequest.GetWatchId()); err != nil {
				return err
			}
		case *pb.WatchRequest_ProgressRequest:
			if err := st.askProgress(); err != nil {
				return err
			}
		}
	}
}

// create starts a watch, after it has queued the confirmation or the refusal. An error ends the stream, and the client then
// restarts all its watches.
func (s watchServer) create(st *stream, r *pb.WatchCreateRequest) error {
	w := &watch{
		stream: st, id: r.WatchId, key: r.Key, end: r.RangeEnd, next: r.StartRevision,
		prev: r.PrevKv, fragment: r.Fragment, progress: r.ProgressNotify,
	}
	if len(w.key) == 0 {
		w.key = []byte{0}
	}
	for _, filter := range r.Filters {
		w.noPut = w.noPut || filter == pb.WatchCreateRequest_NOPUT
		w.noDelete = w.noDelete || filter == pb.WatchCreateRequest_NODELETE
	}
	now, err := s.start(st.ctx, w)
	if err != nil {
		return err
	}
	created := &pb.WatchResponse{Header: s.header(now.Revision), Created: true}
	switch {
	case w.next < 0:
		err = rpctypes.ErrCompacted
	case len(w.end) > 0 && !bytes.Equal(w.end, []byte{0}) && bytes.Compare(w.key, w.end) >= 0:
		err = errEmptyRange
	default:
		w.key, w.end = boundsOf(w.key, w.end)
		err = s.feed.reserve(w)
	}
	if created.WatchId = w.id; err != nil {
		created.WatchId, created.Canceled, created.CancelReason = allWatches, true, rpctypes.ErrorDesc(err)
	}
	if err := st.wait(message{response: created}); err != nil {
		return err
	}
	if !created.Canceled {
		s.feed.begin(w, now)
	}
	return nil
}

// start returns the state at which a watch is created. One that names no revision begins after it.
func (s *Server) start(ctx context.Context, w *watch) (mvcc.Status, error) {
	if w.next != 0 {
		return s.feed.present(ctx)
	}
	now, err := s.current(ctx)
	w.next = now.Revision + 1
	return now, err
}

// cancel ends a watch, and queues the confirmation after the watch's events.
func (s watchServer) cancel(st *stream, id int64) error {
	s.feed.mu.Lock()
	w := st.watches[id]
	s.feed.mu.Unlock()
	if w == nil || !s.feed.remove(w) {
		return nil
	}
	return st.wait(message{response: &pb.WatchResponse{Header: s.header(s.revision.Load()), WatchId: id, Canceled: true}})
}

// notices sends progress notifications to idle watches, until the stream ends.
func (st *stream) notices() {
	every := st.feed.server.Notices
	timer := time.NewTicker(every + rand.N(every/10)) // jitter
	defer timer.Stop()
	for {
		select {
		case <-timer.C:
		case <-st.ctx.Done():
			return
		}
		st.feed.mu.Lock()
		var quiet []*watch
		for _, w := range st.watches {
			if w.progress && !w.busy.Swap(false) {
				quiet = append(quiet, w)
			}
		}
		st.feed.mu.Unlock()
		for _, w := range quiet {
			st.notice(w)
		}
	}
}

// send sends a message, in parts if it is too large for one and the watch allows for that.
func send(client watchStream, m *message, header func(int64) *pb.ResponseHeader) error {
	if m.response != nil {
		return client.Send(m.response)
	}
	m.watch.busy.Store(true)
	events := make([]*mvccpb.Event, len(m.changes))
	for i, c := range m.changes {
		if events[i] = c.plain; m.watch.prev {
			events[i] = c.withPrev
		}
	}
	for {
		n := len(events)
		if m.watch.fragment {
			n = fragment(events)
		}
		err := client.Send(&pb.WatchResponse{Header: header(m.revision), WatchId: m.watch.id, Events: events[:n], Fragment: n < len(events)})
		if events = events[n:]; err != nil || len(events) == 0 {
			return err
		}
	}
}

// fragment returns how many events go into the next part: at least one.
func fragment(events []*mvccpb.Event) int {
	size := 0
	for i, e := range events {
		if size += proto.Size(e) + 8; size > maxMessage-1024 && i > 0 {
			return i
		}
	}
	return len(events)
}

package etcd

import (
	"context"
	"sync"
	"sync/atomic"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/chorus-net/chorus/internal/port"
	"github.com/chorus-net/chorus/store/mvcc"
)

// watch is one watch of a stream. It is in one of these states:
//
//	reserved    it has an ID, and gets no events yet (behind is set)
//	up to date  it is in the feed's index
//	behind      its stream reads the events that it has missed
//	gone        it has ended; events that are queued may still be sent
type watch struct {
	stream   *stream
	id       int64
	key, end []byte // as in mvcc.Range

	noPut, noDelete bool // filters
	prev            bool // events include the previous version
	fragment        bool // large responses may be split
	progress        bool // it gets progress notifications

	// next is the first revision that the watch needs. The feed changes it under its lock, and while behind is set only
	// stream.catchUp does. It does not advance while the watch is in the index.
	next   int64
	behind bool // reserved or behind; guarded by feed.mu
	gone   atomic.Bool
	busy   atomic.Bool // events were sent since the last progress notification
}

// message is what a stream sends: a finished response, or events for a watch.
type message struct {
	response *pb.WatchResponse
	watch    *watch // the message is dropped if this watch has ended; may be nil
	changes  []*change
	revision int64 // the watch has all events through this revision
}

// stream holds one client's watches, and its bounded send queue. Waiters for locks have one too, without a client. One
// goroutine calls take, and any may call the other methods.
type stream struct {
	feed    *feed
	ctx     context.Context // ends with the call; its cause is what the client is told
	end     context.CancelCauseFunc
	readers sync.WaitGroup // the goroutine in catchUp, if there is one
	claim   *port.Claim    // has the queue, the message that is being sent, and the events that catchUp holds

	nextID  int64 // guarded by feed.mu, as the next two
	watches map[int64]*watch
	wanted  bool // the client has asked for progress while a watch was behind

	mu      sync.Mutex
	queue   []message
	size    int                // of the changes in the queue, in bytes
	late    []*watch           // watches that have fallen behind, until catchUp takes them
	stop    context.CancelFunc // ends the present round of catchUp
	reading bool               // catchUp runs
	filled  chan struct{}      // the queue has messages
	taken   chan struct{}      // the queue has room again

	sending      int           // size of the message that was taken last, until the next take
	queued, sent uint64        // how many messages so far
	drained      chan struct{} // sent has risen
	need         int           // bytes that catchUp claims before it reads
}

// maxQueue is the size at which a queue is full, in bytes. The last message may exceed it by a few MiB.
const maxQueue = 1 << 20

func newStream(ctx context.Context, f *feed) *stream {
	st := &stream{feed: f, watches: map[int64]*watch{}, filled: make(chan struct{}, 1), taken: make(chan struct{}, 1)}
	st.claim, st.drained = callOf(ctx).claim, make(chan struct{}, 1)
	st.ctx, st.end = context.WithCancelCause(ctx)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.streams[st] = struct{}{}
	return st
}

// close ends all watches, and waits for catchUp.
func (st *stream) close() {
	st.end(context.Canceled)
	st.mu.Lock()   // after this no catchUp starts
	st.mu.Unlock() //nolint:staticcheck // see above
	st.feed.mu.Lock()
	delete(st.feed.streams, st)
	all := make([]*watch, 0, len(st.watches))
	for _, w := range st.watches {
		all = append(all, w)
	}
	st.feed.mu.Unlock()
	for _, w := range all {
		st.feed.remove(w)
	}
	st.readers.Wait()
	st.mu.Lock()
	defer st.mu.Unlock()
	st.claim.Add(-st.size - st.sending)
}

// offer queues a message, if the queue and the budget have room. Otherwise catchUp will need as much.
func (st *stream) offer(m message) bool {
	st.mu.Lock()
	defer st.mu.Unlock()
	if size := m.size(); st.size >= maxQueue || !st.claim.Fits(size) {
		st.need = max(st.need, size)
		return false
	}
	st.push(m)
	return true
}

// wait queues a message when the queue has room. The message is small, or its memory is claimed already.
func (st *stream) wait(m message) error {
	return st.await(func() bool {
		st.mu.Lock()
		defer st.mu.Unlock()
		if st.size >= maxQueue {
			return false
		}
		st.push(m)
		return true
	})
}

// await calls try until it reports that it has found room in the queue.
func (st *stream) await(try func() bool) error {
	for !try() {
		select {
		case <-st.taken:
		case <-st.ctx.Done():
			return context.Cause(st.ctx)
		}
	}
	signal(st.taken) // there may be room for the next caller that waits, too
	return nil
}

// push queues a message. What is for a watch that has ended is dropped.
func (st *stream) push(m message) {
	if m.watch != nil && m.watch.gone.Load() {
		return
	}
	st.queue = append(st.queue, m)
	size := m.size()
	st.size += size
	st.queued++
	st.claim.Add(size)
	signal(st.filled)
}

// size is about how much memory the message takes, in bytes.
func (m *message) size() int {
	size := 256
	for _, c := range m.changes {
		size += c.size
	}
	return size
}

// signal puts a value into c, which has room for one, unless there is one already.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// take returns the next message. The caller has sent the one before.
func (st *stream) take() (message, error) {
	for {
		st.mu.Lock()
		if st.sending > 0 {
			st.claim.Add(-st.sending)
			st.sending = 0
			st.sent++
			signal(st.drained)
		}
		if len(st.queue) > 0 {
			m := st.queue[0]
			st.queue[0] = message{}
			if st.queue = st.queue[1:]; len(st.queue) == 0 {
				st.queue = nil
			}
			st.sending = m.size()
			st.size -= st.sending
			more := len(st.queue) > 0
			st.mu.Unlock()
			signal(st.taken)
			if more {
				signal(st.filled)
			}
			return m, nil
		}
		st.mu.Unlock()
		select {
		case <-st.filled:
		case <-st.ctx.Done():
			return message{}, context.Cause(st.ctx)
		}
	}
}

// tellCompacted cancels a watch with the compacted revision. It does not wait for room, since there is at most one such message
// for each watch.
func (st *stream) tellCompacted(w *watch, status *mvcc.Status) {
	st.mu.Lock()
	defer st.mu.Unlock()
	st.push(message{response: &pb.WatchResponse{
		Header: st.feed.server.header(0), WatchId: w.id, Canceled: true, CompactRevision: max(status.Compacted, 1),
	}})
}

// askProgress answers a progress request, once no watch is behind. It waits for room in the queue.
func (st *stream) askProgress() error {
	return st.await(func() bool {
		st.feed.mu.Lock()
		defer st.feed.mu.Unlock()
		st.mu.Lock()
		defer st.mu.Unlock()
		if st.size >= maxQueue {
			return false
		}
		st.tellProgress()
		return true
	})
}

// allWatches is the ID of a response that speaks of all watches of a stream.
const allWatches = -1

// tellProgress queues the feed's revision for all of the client's watches. The caller holds both locks, so all events through
// that revision are queued already. If a watch is behind, gather does it later.
func (st *stream) tellProgress() {
	st.wanted = false
	for _, w := range st.watches {
		if w.behind {
			st.wanted = true
			return
		}
		if w.next > st.feed.told+1 {
			return // it starts in the future, and the client would resume it too early
		}
	}
	if st.feed.told > 0 && len(st.watches) > 0 {
		st.push(message{response: &pb.WatchResponse{Header: st.feed.server.header(st.feed.told), WatchId: allWatches}})
	}
}

// notice sends a progress notification to an idle watch.
func (st *stream) notice(w *watch) {
	st.feed.mu.Lock()
	defer st.feed.mu.Unlock()
	if w.behind || w.next > st.feed.told+1 {
		return
	}
	st.offer(message{watch: w, response: &pb.WatchResponse{Header: st.feed.server.header(st.feed.told), WatchId: w.id}})
}

package disk

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chorus-net/chorus/store"
)

// The queue's bounds: what may wait for the disk.
const (
	// maxQueued is how many requests may wait for the disk.
	maxQueued = 16 << 10
	// maxQueuedBytes is how many bytes these may have.
	maxQueuedBytes = 64 << 20
)

// kind is what a request asks for.
type kind uint8

const (
	putRecord    kind = iota // store a record, if it is newer than the one on disk
	putValue                 // write the state of a shard, or a named value
	eraseValue               // remove a promise, or a named value
	stepRegister             // let a register answer, and store what that changes
	remove                   // remove a record, if it has a certain version
	putBatch                 // write plain values of a shard, all or none
	barrier                  // change nothing; the answer comes when everything before it is on disk
)

// request is one change on its way from a caller to the committer and back.
type request struct {
	kind    kind
	shard   store.ShardID
	key     string        // the engine's key, for kinds with a single one
	value   []byte        // belongs to the request; of a batch it is empty, and the values lie in its capacity
	record  store.View    // for putRecord; refers to value
	version store.Version // for remove

	batch []op      // for putBatch
	seq   *Sequence // of the batch; may be nil
	apart int       // how many bytes of its values go to a value log, and not into the transaction
	must  bool      // take the batch although the disk is nearly full

	until <-chan struct{} // for a barrier: the committer waits until it is closed, see Store.Stall

	cas   *store.CASRequest // for stepRegister
	reply *store.CASReply   // the committer writes the answer to cas here

	queued  time.Time
	outcome Outcome
	err     error
	lot     *lot // those it was queued with
}

// lot is the requests that were queued by one call. Their callers wait for all of them at once, as they share a commit
// if they fit into one.
type lot struct {
	left atomic.Int32  // requests that are under way
	done chan struct{} // closed when there are none
}

// finish tells the caller that outcome and err are set. The request belongs to the caller then.
func (r *request) finish() {
	if l := r.lot; l.left.Add(-1) == 0 {
		close(l.done)
	}
}

// size returns how many bytes the request may add to a transaction.
func (r *request) size() int {
	n := len(r.key) + len(r.value) + opOverhead
	for i := range r.batch {
		n += r.batch[i].size()
	}
	if r.cas != nil { // the keys of the record and of the promise are in hex, and the record has its key once more
		n += len(r.key) + len(r.key)/2 + len(r.cas.State.Value) + casOverhead
	}
	return n
}

// large reports whether the value will lie in the value log.
func (r *request) large() bool { return r.kind == putRecord && len(r.value) >= minLargeRecord }

// casOverhead is more than the bytes that a register, its record and its promise need beside their keys and
// the value. The dots of earlier changes can take most of that.
const casOverhead = store.MaxOwner + 256

// requests are kept for reuse, without their lots: a channel that was made in a bubble of testing/synctest cannot be
// used outside of it.
var requests = sync.Pool{New: func() any { return new(request) }}

// maxKeptBuffer is how many bytes the value of a request in the pool may have. Larger buffers go to the
// pool buffers.
const maxKeptBuffer = minLargeRecord

// newRequest returns a request with a copy of value.
func newRequest(k kind, shard store.ShardID, key string, value []byte) *request {
	r := requests.Get().(*request)
	r.kind, r.shard, r.key = k, shard, key
	if len(value) > maxKeptBuffer {
		r.value = buffers.get(len(value))
	}
	r.value = append(r.value[:0], value...)
	return r
}

// recycle puts a request into the pool. Nobody may use it any more.
func (r *request) recycle() {
	if cap(r.value) > maxKeptBuffer {
		buffers.put(r.value)
		r.value = nil
	}
	*r = request{value: r.value[:0]}
	requests.Put(r)
}

// queue takes requests from any goroutine to the committer, in order.
type queue struct {
	mu     sync.Mutex
	list   []*request
	head   int // the requests before this index were taken
	bytes  int // size of those that wait
	closed bool
	wake   chan struct{} // holds a token when something has changed for the committer
}

// newQueue returns an empty queue.
func newQueue() *queue { return &queue{wake: make(chan struct{}, 1)} }

// push appends requests. If it has to refuse one, it returns how many it took before that.
func (q *queue) push(requests ...*request) (taken int, err error) {
	now, l := time.Now(), &lot{done: make(chan struct{})}
	q.mu.Lock()
	defer q.mu.Unlock()
	defer q.signal()
	defer func() { l.left.Store(int32(taken)) }() // before the committer can have any
	for _, r := range requests {
		switch {
		case q.closed:
			return taken, ErrClosed
		case len(q.list)-q.head >= maxQueued || q.bytes+r.size() > maxQueuedBytes:
			return taken, ErrBusy
		}
		r.queued, r.lot = now, l
		q.list = append(q.list, r)
		q.bytes += r.size()
		taken++
	}
	return taken, nil
}

// take moves the requests that fit into one transaction to group. If there are none it waits. After
// patience, unless that is 0, it returns an empty group. It reports false when the queue is closed and
// empty.
func (q *queue) take(group []*request, patience time.Duration) ([]*request, bool) {
	for {
		q.mu.Lock()
		size, large, ops := 0, 0, 0
		for q.head < len(q.list) {
			r := q.list[q.head]
			if r.large() {
				size, large = size+opOverhead+len(r.key), large+len(r.value)
			} else {
				size, large = size+r.size()-r.apart, large+r.apart
			}
			ops += max(len(r.batch), 1)
			if (size > maxGroupBytes || large > maxGroupLarge || ops > maxGroupOps) && len(group) > 0 {
				break
			}
			q.list[q.head] = nil
			q.head++
			q.bytes -= r.size()
			group = append(group, r)
		}
		if q.head == len(q.list) {
			q.list, q.head = q.list[:0], 0
		}
		closed := q.closed
		q.mu.Unlock()
		if len(group) > 0 || closed {
			return group, len(group) > 0
		}
		if patience == 0 {
			<-q.wake
			continue
		}
		select {
		case <-q.wake:
		case <-time.After(patience):
			return group, true
		}
	}
}

// close makes the queue refuse new requests. Those that wait can still be taken, or fail with ErrClosed if
// drop is set.
func (q *queue) close(drop bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	if drop {
		for _, r := range q.list[q.head:] {
			r.err = ErrClosed
			r.finish()
		}
		q.list, q.head, q.bytes = nil, 0, 0
	}
	q.signal()
}

// signal wakes the committer.
func (q *queue) signal() {
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

// Ticket stands for a change that is queued.
type Ticket struct{ r *request }

// Wait returns when the change is on disk, or has failed, and so have those that were queued with it. It may be called
// once. If ctx ends first, the change may still happen.
func (t *Ticket) Wait(ctx context.Context) (Outcome, error) {
	r := t.r
	if r == nil {
		return Outcome{}, errors.New("wait for a ticket twice")
	}
	t.r = nil
	if r.lot.left.Load() > 0 {
		select {
		case <-r.lot.done:
		case <-ctx.Done():
			return Outcome{}, ctx.Err() // the committer still uses r, so it is not recycled
		}
	}
	outcome, err := r.outcome, r.err
	r.recycle()
	return outcome, err
}

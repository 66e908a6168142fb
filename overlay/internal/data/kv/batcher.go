package kv

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/times"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// Bounds of the batches of writes.
const (
	// Usually one call with writes to a peer is under way at a time. Writes that come meanwhile wait and
	// share the next call, and with it one sync of the disk. If a call takes longer than farPatience, and the
	// way to the peer is as long as that, another one starts beside it, up to maxSenders.
	farPatience = 5 * time.Millisecond
	// A call to a near peer that takes longer waits for a busy processor or disk. More calls would be more
	// work for it, so they start after nearPatience only: one write may have to wait for something that does
	// not concern the others.
	nearPatience = 50 * time.Millisecond
	maxSenders   = 8
	// A sender yields the processor up to gatherYields times before it sends, for as long as other goroutines
	// add writes to any peer. The next ones may be for this one.
	gatherYields = 3
	// MaxBatch and MaxBatchBytes bound the writes in one call, by number and by bytes of their records.
	MaxBatch      = 512
	MaxBatchBytes = 256 << 10
	// Larger records than maxBatched, in bytes, are sent alone: for them a call of their own costs little.
	maxBatched = 16 << 10
	// maxQueued bounds the writes that wait for one peer. More are refused with errQueueFull.
	maxQueued = 4096
)

// errQueueFull refuses a write to a peer for which too many wait already.
var errQueueFull = errors.New("too many writes wait for the peer")

// batcher gathers the writes to each peer, this one included, into batches. Writes that are made at the
// same time share a call and a sync of the disk.
type batcher struct {
	store  *Store
	method rpc.Method                                             // of the calls
	serve  func(context.Context, []wire.Write) []wire.WriteResult // what such a call does at this peer
	alone  backlogs                                               // of the writes that are sent alone

	mu     sync.Mutex
	queues map[chord.PeerID]*peerQueue
	added  uint64 // writes that were added to any queue so far
}

// peerQueue holds the writes that wait for one peer. The batcher's lock guards it.
type peerQueue struct {
	of       *batcher
	peer     chord.PeerID
	waiting  *batch
	senders  int
	lastSent time.Time // when the last sender set out
}

// batch is a number of writes to one peer, and where their answers go.
type batch struct {
	writes  []wire.Write
	slots   []replySlot[store.WriteReply] // slots[i] is of writes[i]
	since   []time.Time                   // when writes[i] came
	payload []byte                        // memory for their encoding
	from    *peerQueue                    // where they have waited; nil: nowhere
}

// spareBatches are kept for reuse. Under load a queue fills and goes with each call.
var spareBatches = sync.Pool{New: func() any { return new(batch) }}

// add adds a write whose answer goes into the slot.
func (p *batch) add(w wire.Write, s replySlot[store.WriteReply], now time.Time) {
	p.writes, p.slots, p.since = append(p.writes, w), append(p.slots, s), append(p.since, now)
}

// Moved implements rpc.Progress. The writes that wait for the next call wait for this one, so it is their progress too.
func (p *batch) Moved() {
	slots := slices.Clone(p.slots)
	if q := p.from; q != nil {
		q.of.mu.Lock()
		slots = append(slots, q.waiting.slots...)
		q.of.mu.Unlock()
	}
	for _, s := range slots {
		s.exec.Moved()
	}
}

// empty removes the writes, and keeps the memory for the next ones.
func (p *batch) empty() {
	clear(p.writes)
	clear(p.slots)
	p.from = nil
	p.writes, p.slots, p.since = p.writes[:0], p.slots[:0], p.since[:0]
	if cap(p.payload) > MaxBatchBytes {
		p.payload = nil
	}
}

// newBatcher returns a batcher without writes.
func newBatcher(kv *Store) *batcher {
	return &batcher{store: kv, method: wire.MethodWrites, serve: kv.replica.Server.Writes, queues: make(map[chord.PeerID]*peerQueue)}
}

// newFenceBatcher returns a batcher for fences.
func newFenceBatcher(kv *Store) *batcher {
	return &batcher{store: kv, method: wire.MethodFences, serve: kv.replica.Server.Fences, queues: make(map[chord.PeerID]*peerQueue)}
}

// send sends a record to a voter and returns at once. The answer goes into the slot. A write under a
// configuration that the voter lacks goes alone, since the configuration travels along.
func (b *batcher) send(to store.Voter, id store.ShardID, by replica.CallOptions, record []byte, s replySlot[store.WriteReply]) error {
	if by.Push || len(record) > maxBatched {
		return b.sendAlone(to, id, by, record, s)
	}
	w := wire.Write{Shard: id, Epoch: by.Config.Epoch, Request: store.WriteRequest{Target: by.Target(to), Record: record}}
	b.mu.Lock()
	defer b.mu.Unlock()
	q := b.queues[to.Peer]
	if q == nil {
		q = &peerQueue{of: b, peer: to.Peer, waiting: spareBatches.Get().(*batch)}
		b.queues[to.Peer] = q
	}
	if len(q.waiting.writes) >= maxQueued {
		return errQueueFull
	}
	now := time.Now()
	if q.senders == 0 || q.senders < maxSenders && b.overdue(q, now) {
		q.lastSent = now
		if !b.store.mesh.Group.Start(func() { b.sendAll(q) }) {
			return client.ErrClosed
		}
		q.senders++
	}
	q.waiting.add(w, s, now)
	b.added++
	return nil
}

// sendAlone is send by a call of its own.
func (b *batcher) sendAlone(to store.Voter, id store.ShardID, by replica.CallOptions, record []byte, s replySlot[store.WriteReply]) error {
	answered, err := b.alone.add(to.Peer, len(record), &s.exec.over)
	if err != nil {
		return err
	}
	err = async(b.store, func(ctx context.Context, to store.Voter, by replica.CallOptions) (store.WriteReply, error) {
		defer answered()
		return b.store.replica.AskWrite(ctx, to, id, by, record, false)
	})(to, by, s)
	if err != nil {
		answered()
	}
	return err
}

// overdue reports whether the last call to a peer has taken so long that another one starts beside it.
func (b *batcher) overdue(q *peerQueue, now time.Time) bool {
	taken := now.Sub(q.lastSent)
	return taken > nearPatience || taken > farPatience && b.store.mesh.Host.BestRTT(q.peer) >= farPatience
}

// sendAll sends what waits in a queue, one batch after the other, until the queue is empty.
func (b *batcher) sendAll(q *peerQueue) {
	p := spareBatches.Get().(*batch)
	for ; b.next(q, p); p.empty() {
		p.from = q
		b.exchange(q.peer, p)
	}
	spareBatches.Put(p)
}

// next moves the writes of the next call from a queue to p, which is empty. It reports false if the queue
// has none: then the sender ends, and with the last sender the queue is deleted.
func (b *batcher) next(q *peerQueue, p *batch) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	w := q.waiting
	for before, i := uint64(0), 0; before < b.added && len(w.writes) > 0 && len(w.writes) < MaxBatch && i < gatherYields; i++ {
		before = b.added
		b.mu.Unlock()
		runtime.Gosched()
		b.mu.Lock()
	}
	if len(w.writes) == 0 {
		if q.senders--; q.senders == 0 {
			delete(b.queues, q.peer)
			spareBatches.Put(w)
		}
		return false
	}
	n, bytes := 0, 0
	for n < len(w.writes) && n < MaxBatch && bytes < MaxBatchBytes {
		bytes += len(w.writes[n].Request.Record)
		n++
	}
	// The queue goes on with the memory that p had.
	*p, *w = *w, *p
	for i := n; i < len(p.writes); i++ {
		w.add(p.writes[i], p.slots[i], p.since[i])
	}
	clear(p.writes[n:])
	clear(p.slots[n:])
	p.writes, p.slots, p.since = p.writes[:n], p.slots[:n], p.since[:n]
	q.lastSent = time.Now()
	for _, came := range p.since {
		b.store.mesh.Times.Between(times.Send, came, q.lastSent, 1)
	}
	return true
}

// exchange makes one call and passes each answer to the operation that waits for it.
func (b *batcher) exchange(to chord.PeerID, p *batch) {
	results, err := b.call(to, p)
	for i, s := range p.slots {
		if err != nil {
			s.fill(store.WriteReply{}, err)
		} else {
			s.fill(results[i].Reply, results[i].Err)
		}
	}
}

// SendWrites sends several writes to one peer in one call, and returns a result for each. The caller
// keeps them below MaxBatch and MaxBatchBytes.
func (kv *Store) SendWrites(to chord.PeerID, writes []wire.Write) ([]wire.WriteResult, error) {
	return kv.batches.call(to, &batch{writes: writes})
}

// call makes one call with a batch. Writes to this peer itself need no network.
func (b *batcher) call(to chord.PeerID, p *batch) ([]wire.WriteResult, error) {
	kv := b.store
	if to == kv.mesh.Self.Peer {
		return b.serve(kv.mesh.Ctx, p.writes), nil
	}
	sent := time.Now()
	h := rpc.Header{Method: b.method, Deadline: sent.Add(mesh.OpTimeout), Progress: p}
	p.payload = wire.AppendWrites(p.payload[:0], p.writes)
	results, err := mesh.Call(kv.mesh.Ctx, kv.mesh, to, h, p.payload, wire.ParseWriteResults)
	if err == nil {
		kv.mesh.Times.Answered(string(to), sent, len(p.writes))
	}
	if b.method == wire.MethodFences && errors.Is(err, &rpc.Error{Code: rpc.CodeUnknownMethod}) {
		return kv.fenceApart(to, p.writes), nil
	}
	if err == nil && len(results) != len(p.writes) {
		err = fmt.Errorf("%d results of %d writes: %w", len(results), len(p.writes), store.ErrBadPeer)
	}
	return results, err
}

package kv

import (
	"context"
	"errors"
	"maps"
	"runtime"
	"sync"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/store"
)

// readBatcher lets reads that begin together share a call to each peer, this one included. Unlike a write, a read
// never waits for an earlier call: there is no sync to share. A batch is open only until its goroutine has the processor.
type readBatcher struct {
	replicas readers
	check    func(ns string, reply store.ReadReply) error // refuses a forged record
	start    func(func(context.Context)) bool             // starts a goroutine of the peer, unless that stops

	mu    sync.Mutex
	open  map[chord.PeerID]*readBatch // the batches that take more reads
	older map[chord.PeerID]time.Time  // when peers said that they do not know the call
}

// readers asks replicas for records.
type readers interface {
	AskRead(ctx context.Context, to store.Voter, id store.ShardID, by replica.CallOptions, ns, key string) (store.ReadReply, error)
	AskReads(ctx context.Context, to chord.PeerID, reads []wire.Read, progress rpc.Progress) ([]wire.ReadResult, error)
}

// keyRead is the request of one operation to one replica.
type keyRead struct {
	to      store.Voter
	shard   store.ShardID
	by      replica.CallOptions
	ns, key string
	answer  replySlot[store.ReadReply]
}

// readBatch is a number of reads for one peer.
type readBatch struct {
	reads []keyRead
	items []wire.Read // the same, as they travel
}

// spareReads are kept for reuse.
var spareReads = sync.Pool{New: func() any { return new(readBatch) }}

// readsPerCall bounds a batch, below wire.MaxReads. One goroutine answers a batch. So with larger ones, processors are idle
// while all callers wait for the same call.
const readsPerCall = 32

// askOlderAfter is for how long a peer of an earlier release is asked key by key, before it gets a batch again.
const askOlderAfter = time.Minute

// newReadBatcher returns a readBatcher without reads.
func newReadBatcher(kv *Store) *readBatcher {
	return &readBatcher{
		replicas: kv.replica, check: kv.replica.Verifier.CheckReply,
		start: func(run func(context.Context)) bool { return kv.mesh.Group.Start(func() { run(kv.mesh.Ctx) }) },
		open:  make(map[chord.PeerID]*readBatch), older: make(map[chord.PeerID]time.Time),
	}
}

// send sends a read and returns at once. It is a sendFunc. A read goes alone if a configuration travels along, or if its
// answer has a signature: to check that would hold up the others.
func (b *readBatcher) send(r keyRead) error {
	if r.by.Push || store.IsOwned(r.ns) {
		return b.sendAlone(r)
	}
	to := r.to.Peer
	b.mu.Lock()
	defer b.mu.Unlock()
	if said, ok := b.older[to]; ok && time.Since(said) < askOlderAfter {
		return b.sendAlone(r)
	}
	p := b.open[to]
	if p == nil || len(p.reads) >= readsPerCall {
		next := spareReads.Get().(*readBatch)
		if !b.start(func(ctx context.Context) { b.exchange(ctx, to, next) }) {
			return client.ErrClosed
		}
		p, b.open[to] = next, next
	}
	p.reads = append(p.reads, r)
	return nil
}

// sendAlone is send by a call of its own.
func (b *readBatcher) sendAlone(r keyRead) error {
	if !b.start(func(ctx context.Context) { b.ask(ctx, r) }) {
		return client.ErrClosed
	}
	return nil
}

// ask makes the call for one read, and passes the answer on.
func (b *readBatcher) ask(ctx context.Context, r keyRead) {
	r.by.Brief = r.by.Brief && !store.IsOwned(r.ns) // a signature covers the value, so the value is needed to check it
	reply, err := b.replicas.AskRead(ctx, r.to, r.shard, r.by, r.ns, r.key)
	if err == nil {
		err = b.check(r.ns, reply)
	}
	r.answer.fill(reply, err)
}

// exchange closes a batch, makes its call, and passes each answer on.
func (b *readBatcher) exchange(ctx context.Context, to chord.PeerID, p *readBatch) {
	runtime.Gosched() // so that operations which can run now join the batch
	b.mu.Lock()
	if b.open[to] == p {
		delete(b.open, to)
	}
	b.mu.Unlock()
	defer p.recycle()
	if len(p.reads) == 1 {
		b.ask(ctx, p.reads[0])
		return
	}
	for i := range p.reads {
		r := &p.reads[i]
		request := store.ReadRequest{Target: r.by.Target(r.to), Brief: r.by.Brief, Head: r.by.Head, Namespace: r.ns, Key: r.key}
		p.items = append(p.items, wire.Read{Shard: r.shard, Epoch: r.by.Config.Epoch, Request: request})
	}
	results, err := b.replicas.AskReads(ctx, to, p.items, p)
	older := err != nil && errors.Is(err, &rpc.Error{Code: rpc.CodeUnknownMethod})
	if older {
		b.noteOlder(to)
	}
	for i := range p.reads {
		switch r := &p.reads[i]; {
		case older || err == nil && results[i].PutOff:
			if err := b.sendAlone(*r); err != nil {
				r.answer.fill(store.ReadReply{}, err)
			}
		case err != nil:
			r.answer.fill(store.ReadReply{}, err)
		default:
			r.answer.fill(results[i].Reply, results[i].Err)
		}
	}
}

// noteOlder notes that a peer does not know the call for a batch, and forgets those that said so long ago.
func (b *readBatcher) noteOlder(peer chord.PeerID) {
	b.mu.Lock()
	defer b.mu.Unlock()
	maps.DeleteFunc(b.older, func(_ chord.PeerID, said time.Time) bool { return time.Since(said) >= askOlderAfter })
	b.older[peer] = time.Now()
}

// Moved implements rpc.Progress.
func (p *readBatch) Moved() {
	for i := range p.reads {
		p.reads[i].answer.exec.Moved()
	}
}

// recycle empties a batch, and keeps its memory for another.
func (p *readBatch) recycle() {
	clear(p.reads)
	clear(p.items)
	p.reads, p.items = p.reads[:0], p.items[:0]
	spareReads.Put(p)
}

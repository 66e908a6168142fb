package watch

import (
	"context"
	"sync"
	"time"

	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// readPatience is how long other events wait for the value of a register.
const readPatience = time.Second

// lateRegisters has the changes of registers that cannot be read, because most replicas of their shards do not answer. The
// events of other shards go on meanwhile. It belongs to the reader of the watch.
type lateRegisters struct {
	shards map[store.ShardID][]item // in the order in which they came; a goroutine tries to read the first
	back   chan lateRegister        // receives that one when it was read
	reads  sync.WaitGroup           // of these goroutines
	count  int                      // changes that were late and were not shown since, also those that are in Watcher.early again
	cursor string                   // of the watch before the first of them: a watch that goes on from there shows them
}

// lateRegister is the first late change of a shard.
type lateRegister struct {
	shard store.ShardID
	item  item
}

// shardOf returns the shard of a register.
func (w *Watcher) shardOf(key string) store.ShardID {
	shards := w.watches.mesh.Ring.Shards
	ns, _ := store.SplitKey(replica.TrimRegisterPrefix(key))
	w.mu.Lock()
	defer w.mu.Unlock()
	return store.Shard(store.Route(store.RegisterNamespace, key), shards).In(w.banks.Bank(ns), shards)
}

// postpone puts off a change of a register until its shard answers.
func (w *Watcher) postpone(id store.ShardID, it item) {
	l := &w.late
	if !it.late {
		if l.count == 0 {
			l.cursor = w.cursor.String()
		}
		l.count++
		it.late = true
	}
	l.shards[id] = append(l.shards[id], it)
	if len(l.shards[id]) > 1 {
		return
	}
	l.reads.Add(1)
	if !w.watches.mesh.Group.Start(func() { defer l.reads.Done(); w.readLate(id, it) }) {
		l.reads.Done()
	}
}

// readLate reads a register until that succeeds or the watch ends, and hands it to the reader.
func (w *Watcher) readLate(id store.ShardID, it item) {
	for mesh.Sleep(w.ctx, RetryEvery) {
		ctx, cancel := context.WithTimeout(w.ctx, mesh.OpTimeout)
		state, err := w.watches.read(ctx, it.event.Key)
		cancel()
		if err != nil {
			continue
		}
		it.state = &state
		select {
		case w.late.back <- lateRegister{id, it}:
		case <-w.ctx.Done():
		}
		return
	}
}

// shardIsBack returns the first late change of a shard, which was read. The others come next.
func (w *Watcher) shardIsBack(r lateRegister) item {
	w.early = append(w.late.shards[r.shard][1:], w.early...)
	delete(w.late.shards, r.shard)
	return r.item
}

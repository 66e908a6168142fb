package disk

import (
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// applier brings commits from the journal to the engine, in the background. It puts many of them into one
// batch, with only the last value of each key, and does not sync it. Until the engine has a value,
// readers find it here.
//
// One goroutine calls commit, and close at the end. Any may call get, list and drain.
type applier struct {
	journal *journal
	to      applied

	pendingKeys atomic.Int64 // how many keys queued and applying have; read without mu

	syncBytes int64 // how many bytes may be applied that the engine does not have on disk, before it has to sync

	mu            sync.RWMutex
	changed       *sync.Cond // uses mu; signalled when a field below has changed
	queued        pending    // what is to be applied next
	bytes         int        // size of the commits in queued
	last          uint64     // number of the last commit in queued
	applying      pending    // what is being applied now
	applyingBytes int        // size of the commits in applying
	points        checkpoints
	needed        uint64 // the journal is full until the engine has the commits up to this number on disk
	err           error  // why applying failed; it does not start again

	ops []op // memory for the batch; belongs to the goroutine

	wake  chan struct{} // holds a token when queued has something
	hurry chan struct{} // holds a token when it should be applied without delay
	ended chan struct{} // closed when the goroutine has ended
}

// applied is the engine that the applier brings commits to. One goroutine calls its methods.
type applied interface {
	// apply commits changes, without a sync, and returns the version of the last transaction.
	apply(ops []op) (version uint64, err error)
	// tabled returns the version up to which transactions are on disk without a sync.
	tabled() (version uint64, err error)
	// sync returns when all transactions are on disk.
	sync() error
}

const (
	// batchBytes is how many bytes are applied without waiting for more. It is half of what a transaction takes, so
	// that commits go on while they are applied.
	batchBytes = maxGroupBytes / 2
	// batchDelay is how long fewer bytes wait for more.
	batchDelay = 50 * time.Millisecond
	// maxApplied is from how many changes on a batch takes no more commits. Badger refuses a transaction of more than
	// 13,000, and a commit adds up to maxGroupOps.
	maxApplied = 2 * maxGroupOps
)

// newApplier starts the goroutine, and returns when the engine has the missing frames. last is the last
// frame of the journal: the engine has the commits up to last.durable on disk.
func newApplier(j *journal, missing []frame, last frame, to applied) (*applier, error) {
	on := checkpoint{number: last.durable, version: last.version}
	b := &applier{
		journal: j, to: to, queued: newPending(0), syncBytes: j.size / 8 * 7,
		last: last.durable, points: checkpoints{applied: on, durable: on},
		wake: make(chan struct{}, 1), hurry: make(chan struct{}, 1), ended: make(chan struct{}),
	}
	b.start()
	for _, f := range missing {
		ops, err := f.ops()
		if err == nil {
			_, _, err = b.waitForRoom(ops, 0)
		}
		if err != nil {
			return nil, errors.Join(err, b.close())
		}
		b.add(ops, f.number)
	}
	b.add(nil, last.number) // if frames were left out
	if err := b.drain(); err != nil {
		return nil, errors.Join(err, b.close())
	}
	return b, nil
}

// start starts the goroutine.
func (b *applier) start() {
	b.changed = sync.NewCond(&b.mu)
	go b.run()
}

// signal leaves a token in a channel with room for one.
func signal(to chan struct{}) {
	select {
	case to <- struct{}{}:
	default:
	}
}

// commit returns when ops are synced in the journal, and flush has returned, unless that is nil. It replaces
// the values of ops by copies.
func (b *applier) commit(ops []op, flush func() error) error {
	frame := newFrame(ops)
	durable, version, err := b.waitForRoom(ops, b.journal.needsDurable(frame))
	if err != nil {
		return err
	}
	if err := b.journal.append(frame, durable, version, flush); err != nil {
		return err
	}
	b.add(ops, b.journal.last)
	return nil
}

// add queues changes that are in the journal to be applied. number is that of their frame.
func (b *applier) add(ops []op, number uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, o := range ops {
		if !strings.HasPrefix(o.key, extentSpace) {
			b.queued.set(o.key, o.value)
		}
		b.bytes += o.size()
	}
	b.last = number
	b.pendingKeys.Store(int64(b.queued.len() + b.applying.len()))
	signal(b.wake)
	if b.bytes >= batchBytes {
		signal(b.hurry)
	}
}

// waitForRoom waits until there is room for a commit: in the next batch, and in the journal.
// For the latter the engine needs to have the commits up to number before on disk. It returns what the next
// frame has to say: the number of the last commit that the engine has on disk, and the version of that.
func (b *applier) waitForRoom(ops []op, before uint64) (durable, version uint64, err error) {
	bytes := 0
	for _, o := range ops {
		bytes += o.size()
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	full := func() bool {
		return b.queued.len() > 0 && (b.bytes+bytes > maxGroupBytes || b.queued.len() >= maxApplied)
	}
	for b.needed = before; b.err == nil && (b.points.durable.number < before || full()); {
		b.waitForChange()
	}
	return b.points.durable.number, b.points.durable.version, b.err
}

// waitForChange lets the goroutine apply what there is without delay, and returns when something has changed. The
// caller holds mu.
func (b *applier) waitForChange() {
	signal(b.wake)
	signal(b.hurry)
	b.changed.Wait()
}

// drain returns when the engine has everything that was committed before the call.
func (b *applier) drain() error {
	if b.pendingKeys.Load() == 0 {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for last := b.last; b.err == nil && b.points.applied.number < last; {
		b.waitForChange()
	}
	return b.err
}

// get returns the last value of a key that the engine may not have yet. ok is false if the engine has it.
// The value is nil if the key was removed.
func (b *applier) get(key string) (value []byte, ok bool) {
	if b.pendingKeys.Load() == 0 {
		return nil, false
	}
	b.mu.RLock()
	defer b.mu.RUnlock()
	if value, ok = b.queued.values[key]; !ok {
		value, ok = b.applying.values[key]
	}
	return value, ok
}

// list returns the changes that the engine may not have yet, of keys that begin with prefix and are not
// below from, in no order. The caller holds mu.
func (b *applier) list(prefix, from string) (ops []op) {
	b.queued.each(prefix, from, func(key string, value []byte) { ops = append(ops, op{key: key, value: value}) })
	b.applying.each(prefix, from, func(key string, value []byte) {
		if _, newer := b.queued.values[key]; !newer {
			ops = append(ops, op{key: key, value: value})
		}
	})
	return ops
}

// run applies what is queued, in batches, until wake is closed.
func (b *applier) run() {
	defer close(b.ended)
	for range b.wake {
		select {
		case <-b.hurry:
		case <-time.After(batchDelay):
		}
		if !b.applyQueued() {
			return
		}
	}
}

// applyQueued applies everything in queued as one batch, and reports whether all went well.
func (b *applier) applyQueued() (ok bool) {
	b.mu.Lock()
	b.applying, b.queued = b.queued, newPending(b.queued.len())
	last, bytes := b.last, b.bytes
	b.applyingBytes, b.bytes = b.bytes, 0
	b.changed.Broadcast() // there is room
	b.mu.Unlock()

	var version uint64
	var err error
	if b.applying.len() > 0 {
		for key, value := range b.applying.values {
			b.ops = append(b.ops, op{key: key, value: value})
		}
		version, err = b.to.apply(b.ops)
		clear(b.ops)
		b.ops = b.ops[:0]
	}

	b.mu.Lock()
	if b.err = err; err == nil {
		b.points.add(last, version, bytes)
		b.applying, b.applyingBytes = pending{}, 0
		b.pendingKeys.Store(int64(b.queued.len()))
	}
	b.changed.Broadcast()
	b.mu.Unlock()
	return err == nil && b.advance()
}

// close waits until the engine has everything, or has failed, and ends the goroutine.
func (b *applier) close() error {
	_ = b.drain()
	close(b.wake)
	signal(b.hurry)
	<-b.ended
	return b.err
}

// markClosed appends an empty frame that says that the engine has everything on disk. The engine must have been
// closed before.
func (b *applier) markClosed() error {
	frame := newFrame(nil)
	return b.journal.append(frame, b.journal.last+1, b.points.applied.version, nil)
}

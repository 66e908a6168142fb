package watch

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/kv"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

const (
	// Buffer is how many events of a watch wait for its reader.
	Buffer = 1024
	// maxEarly bounds the events that come before Watch has returned.
	maxEarly = 1 << 16
	// BeginTimeout bounds the time until a new watch has found a voter for each shard.
	BeginTimeout = 10 * time.Second
	// RetryEvery is the pause after a voter, or a register, could not be reached.
	RetryEvery = 200 * time.Millisecond
)

// Watcher is one watch. Its reader is one goroutine, which calls all exported methods.
//
// One goroutine finds a voter for each shard (coordinator.go). One for each voter follows the shards
// there (follower.go). They send events through one channel, and between them moves of the cursor. So
// the cursor is never ahead of the events that were read.
type Watcher struct {
	watches *Watches
	spec    client.WatchSpec // whose prefix is that of records, also for registers
	stall   time.Duration

	ctx     context.Context //nolint:containedctx // the watch's life
	cancel  context.CancelCauseFunc
	running sync.WaitGroup
	items   chan item // closed when all goroutines have ended

	// These belong to the reader.
	cursor    cursor
	early     []item // what comes before items: what came before Watch returned, from the first event on, and late registers
	registers registersSeen
	late      lateRegisters

	mu         sync.Mutex
	unassigned []shard                   // that need a voter
	wake       chan struct{}             // holds a token when there are new ones
	begun      map[store.ShardID]bool    // shards that were followed at least once
	shards     int                       // how many there are to follow
	ready      chan struct{}             // closed when all have begun
	isReady    sync.Once                 // closes it
	banks      kv.BankMap                // in which shards the keys are, as was known last
	followers  map[store.Voter]*follower // one for each voter that was ever followed
	sent       checksums                 // of what each shard held when all its changes had been sent to the reader
}

// item is what the goroutines of a watch send to its reader: an event or, if move is set, a move of
// the cursor.
type item struct {
	event client.Event
	move  *move

	// These are for registers. The reader reads their values itself.
	version uint64          // of the register; 0: not known
	scanned bool            // the register was there before: one without a value is no news
	late    bool            // lateRegisters counts it
	state   *store.CASState // of the register, if it was read already
}

// newWatcher returns a watch that follows no shard yet. from is its cursor.
func newWatcher(ws *Watches, spec client.WatchSpec, from cursor) *Watcher {
	w := &Watcher{
		watches: ws, spec: spec, stall: ws.Stall, items: make(chan item, Buffer), cursor: from, sent: maps.Clone(from.sums),
		wake: make(chan struct{}, 1), ready: make(chan struct{}),
		begun: make(map[store.ShardID]bool), followers: make(map[store.Voter]*follower),
		late: lateRegisters{shards: make(map[store.ShardID][]item), back: make(chan lateRegister)},
	}
	w.ctx, w.cancel = context.WithCancelCause(ws.mesh.Ctx)
	return w
}

// Next does the work of the public Watch.Next, where it is documented.
func (w *Watcher) Next(ctx context.Context) (client.Event, error) {
	for {
		it, ok := w.popEarly()
		if !ok {
			items, ended := w.items, (<-chan struct{})(nil)
			if w.late.count >= maxEarly && w.ctx.Err() == nil {
				items, ended = nil, w.ctx.Done()
			}
			select {
			case it, ok = <-items:
				if !ok {
					return client.Event{}, w.watches.mesh.OrClosed(context.Cause(w.ctx))
				}
			case <-ended:
				continue
			case r := <-w.late.back:
				it = w.shardIsBack(r)
			case <-w.registers.nextExpiry():
				it = w.registers.popExpired()
			case <-ctx.Done():
				return client.Event{}, ctx.Err()
			}
		}
		if it.move != nil {
			w.cursor.apply(it.move)
			continue
		}
		if e, news, err := w.eventOf(ctx, it); news || err != nil {
			return e, err
		}
	}
}

// Take waits for an event, and returns it with up to limit-1 more that are there already. Their values
// take about maxEventBytes at the most.
func (w *Watcher) Take(ctx context.Context, limit int) (events []client.Event, err error) {
	e, err := w.Next(ctx)
	if err != nil {
		return nil, err
	}
	events = append(events, e)
	size := eventSize(e)
	for len(events) < limit && size <= maxEventBytes {
		it, ok := w.popEarly()
		if !ok && w.late.count < maxEarly {
			select {
			case it, ok = <-w.items:
			default:
			}
		}
		if !ok {
			return events, nil // there are no more, or the next call says why
		}
		if it.move != nil {
			w.cursor.apply(it.move)
			continue
		}
		e, news, err := w.eventOf(ctx, it)
		if err != nil {
			return events, nil //nolint:nilerr // the next call begins with this item
		}
		if news {
			events = append(events, e)
			size += eventSize(e)
		}
	}
	return events, nil
}

// Cursor does the work of the public Watch.Cursor, where it is documented.
func (w *Watcher) Cursor() string {
	if w.late.count > 0 {
		return w.late.cursor
	}
	return w.cursor.String()
}

// Checksums returns the checksums in the cursor, and whether it has those of all shards.
func (w *Watcher) Checksums() (sums map[store.ShardID]uint64, all bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.cursor.sums, len(w.cursor.sums) == w.shards && w.late.count == 0
}

// Ended returns a channel that is closed when the watch has ended.
func (w *Watcher) Ended() <-chan struct{} { return w.ctx.Done() }

// ErrClosed is what Next returns after Close.
var ErrClosed error = &client.Error{Code: client.CodeClosed, Message: "the watch is closed"}

// Close ends the watch, and returns when its goroutines have ended.
func (w *Watcher) Close() error {
	w.cancel(ErrClosed)
	for range w.items { // it is closed when they have
	}
	w.late.reads.Wait()
	return nil
}

// awaitReady returns when all shards are followed. If that takes too long, it ends the watch.
func (w *Watcher) awaitReady(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, BeginTimeout)
	defer cancel()
	for {
		items := w.items // they are taken out, since there may be more shards than the channel has room
		if len(w.early) >= maxEarly {
			items = nil
		}
		select {
		case it, open := <-items:
			if !open {
				return w.watches.mesh.OrClosed(context.Cause(w.ctx))
			}
			w.takeEarly(it)
		case <-w.ready:
			// What was sent before the last shard was ready is still in the channel.
			for range len(w.items) {
				w.takeEarly(<-w.items)
			}
			return nil
		case <-ctx.Done():
			err := w.notReady()
			return errors.Join(err, w.Close())
		}
	}
}

// takeEarly moves the cursor to where a shard is followed from. Once there was an event, it keeps all
// items for Next: the cursor must not pass an event that was not read.
func (w *Watcher) takeEarly(it item) {
	if it.move == nil || len(w.early) > 0 {
		w.early = append(w.early, it)
	} else {
		w.cursor.apply(it.move)
	}
}

// popEarly returns the next item that comes before those in the channel.
func (w *Watcher) popEarly() (it item, ok bool) {
	if len(w.early) == 0 {
		return it, false
	}
	it, w.early = w.early[0], w.early[1:]
	return it, true
}

// notReady returns the error of a watch that found no voters in time.
func (w *Watcher) notReady() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	how := fmt.Sprintf("the voters of %d shards do not answer", w.shards-len(w.begun))
	if w.spec.Registers {
		how += ", or are all of a release that tells nothing of registers"
	}
	return mesh.QuorumLost("watch", replica.TrimRegisterPrefix(w.spec.Prefix), how)
}

// start runs a goroutine of the watch.
func (w *Watcher) start(fn func()) {
	w.running.Add(1)
	if !w.watches.mesh.Group.Start(func() { defer w.running.Done(); fn() }) {
		w.running.Done()
	}
}

// send hands an item to the reader. If there is no room for as long as the stall, it ends the watch. It
// reports whether the watch goes on.
func (w *Watcher) send(it item) bool {
	// Most of the time there is room, and no timer is needed.
	select {
	case w.items <- it:
		return true
	default:
	}
	late := time.NewTimer(w.stall)
	defer late.Stop()
	select {
	case w.items <- it:
		return true
	case <-w.ctx.Done():
	case <-late.C:
		w.cancel(&client.Error{
			Code:    client.CodeLagging,
			Message: fmt.Sprintf("watch %q: %d events waited for %v to be read", replica.TrimRegisterPrefix(w.spec.Prefix), Buffer, w.stall),
			Fix:     "peer watch --cursor CURSOR (which goes on where this one ended)",
		})
	}
	return false
}

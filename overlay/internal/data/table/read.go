package table

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/chorus-net/chorus/internal/tablefmt"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

const (
	// readAhead is how many batches are fetched at the same time.
	readAhead = 8
	// readPage is how many batches are looked up at once.
	readPage = 64
	// A page ends once it has pageBytes of events, after the batches that were fetched together. At maxPageBytes it ends after
	// the current batch.
	pageBytes    = 1 << 20
	maxPageBytes = 16 << 20
	// pollTime is how long Page waits for new events.
	pollTime = 30 * time.Second
	// wakeEvents is how many watch events a reader consumes when it wakes up.
	wakeEvents = 1000
	// maxWaiting bounds the calls of Page that wait, since each holds a worker of the control socket.
	maxWaiting = 256
	// maxMisses is how many times in a row a reader may miss a batch that the head promises, before it reports damage.
	maxMisses = 3
	// followPause is the backoff after a failed call while following a table.
	followPause = 100 * time.Millisecond
)

// Read does the work of Node.ReadTable, where it is documented.
func (ts *Tables) Read(ctx context.Context, s client.ReadTableSpec) iter.Seq2[client.TableEvent, error] {
	return func(yield func(client.TableEvent, error) bool) {
		r := tableReader{ts: ts, table: s.Table, next: s.From}
		defer r.endWatch()
		for {
			events, err := r.read(ctx, s.Follow)
			if s.Follow && ctx.Err() == nil && (passes(err) || errors.Is(err, client.ErrLagging) || errors.Is(err, client.ErrLapsed)) {
				r.endWatch()
				mesh.Sleep(ctx, followPause)
				continue
			}
			if err != nil {
				yield(client.TableEvent{}, err)
			}
			if len(events) == 0 {
				return
			}
			for i, data := range events {
				if !yield(client.TableEvent{Position: r.next - int64(len(events)-i), Data: data}, nil) {
					return
				}
			}
		}
	}
}

// Page returns the next events of a table, and the position of the first. At the end of the table it returns none, or with
// s.Follow waits up to 30 s for some. The peer keeps no state between calls.
func (ts *Tables) Page(ctx context.Context, s client.ReadTableSpec) (first int64, events [][]byte, err error) {
	r := tableReader{ts: ts, table: s.Table, next: s.From}
	if events, err = r.read(ctx, false); err != nil || len(events) > 0 || !s.Follow {
		return r.next - int64(len(events)), events, err
	}
	defer ts.waiting.Add(-1)
	if ts.waiting.Add(1) > maxWaiting {
		return 0, nil, &client.Error{
			Code: client.CodeOverloaded, Message: fmt.Sprintf("read %q: %d readers wait for events at this peer already", s.Table, maxWaiting),
			Fix: "follow the table at another peer",
		}
	}
	defer r.endWatch()
	poll, cancel := context.WithTimeout(ctx, pollTime)
	defer cancel()
	if events, err = r.read(poll, true); poll.Err() != nil && ctx.Err() == nil {
		err = nil
	}
	return r.next - int64(len(events)), events, err
}

// tableReader reads a table from a position on.
type tableReader struct {
	ts    *Tables
	table string
	next  int64 // position of the next event; 0: the oldest one
	watch Watch // signals new batches; nil until the reader first waits

	checked bool // checkKept has passed
}

// read returns the next events, and advances r.next past them. At the end of the table it returns none, or blocks if wait is
// set.
func (r *tableReader) read(ctx context.Context, wait bool) (events [][]byte, err error) {
	if err := CheckName(r.table); err != nil {
		return nil, err
	}
	if r.next < 0 {
		return nil, mesh.Usage("read %q: the position %d is negative", r.table, r.next)
	}
	for err == nil {
		events, err = r.page(ctx)
		switch {
		case len(events) > 0:
			return events, nil // any error will recur in the next call
		case err != nil:
		case !wait:
			return nil, nil
		case r.watch == nil: // events may arrive before the watch starts, so read once more
			r.watch, err = r.ts.keys.Watch(ctx, client.WatchSpec{Prefix: r.table + tablefmt.EventsKey})
		default:
			if _, err = r.watch.Take(ctx, wakeEvents); errors.Is(err, client.ErrNotFound) {
				r.endWatch() // this guest's member has ended the idle watch
				err = nil
			}
		}
	}
	return nil, r.ts.mesh.OrClosed(r.ts.explainMissing(ctx, r.table, err))
}

func (r *tableReader) endWatch() {
	if r.watch != nil {
		_ = r.watch.Close() // never fails
		r.watch = nil
	}
}

// page returns the next available events. It may return events together with an error.
func (r *tableReader) page(ctx context.Context) (events [][]byte, err error) {
	for pause, misses := time.Duration(0), 0; ; {
		if !r.checked {
			if err := r.checkKept(ctx); err != nil {
				return nil, err
			}
			r.checked = true
		}
		keys, err := r.ts.keys.List(ctx, r.table+tablefmt.EventsKey, tablefmt.BatchesFrom(r.table, r.next), readPage)
		if err != nil {
			return nil, fmt.Errorf("read %q: %w", r.table, err)
		}
		if len(keys) == 0 {
			if more, err := r.atEnd(ctx); err != nil || !more {
				return nil, err
			}
			if misses++; misses == maxMisses {
				return nil, damaged(r.table, "its events from %d on are missing", r.next)
			}
			continue
		}
		if events, err = r.batches(ctx, keys); err != nil || len(events) > 0 {
			return events, err
		}
		// The first batch was merged, moved or deleted meanwhile. List again, with a pause from the second retry on.
		if !mesh.Sleep(ctx, pause) {
			return nil, ctx.Err()
		}
		pause, r.checked = followPause, false
	}
}

// checkKept moves position 0 to the oldest event. It returns an error if any other position has expired.
func (r *tableReader) checkKept(ctx context.Context) error {
	kept, _, err := r.ts.tableKept(ctx, r.table)
	if err == nil && r.next > 0 && r.next < kept.First {
		err = r.gone(kept.First)
	}
	r.next = max(r.next, kept.First)
	return err
}

// atEnd finds out why there is no batch at r.next: the events have expired, or are yet to come. more is true if the head says
// that they exist.
func (r *tableReader) atEnd(ctx context.Context) (more bool, err error) {
	head, _, err := r.ts.tableHead(ctx, r.table)
	if err != nil {
		return false, err
	}
	if err := r.checkKept(ctx); err != nil {
		return false, err
	}
	if r.next > head.Next {
		return false, &client.Error{
			Code: client.CodeUsage, Message: fmt.Sprintf("read %q: there is no position %d yet: the next event will have %d", r.table, r.next, head.Next),
			Fix: fmt.Sprintf("peer table read %s --from %d", r.table, head.Next),
		}
	}
	return r.next < head.Next, nil
}

func (r *tableReader) gone(first int64) error {
	return &client.Error{
		Code: client.CodeEventsGone, Message: fmt.Sprintf("read %q: the events from %d on are not kept any more; the first one that is has %d", r.table, r.next, first),
		Fix: fmt.Sprintf("peer table read %s --from %d", r.table, first),
	}
}

// batches returns up to a page of events from the given batches. It stops at a batch that is gone.
func (r *tableReader) batches(ctx context.Context, keys []string) (events [][]byte, err error) {
	size := 0
	for together := range slices.Chunk(keys, readAhead) {
		values, errs := make([][]byte, len(together)), make([]error, len(together))
		var all sync.WaitGroup
		for i, key := range together {
			all.Go(func() { values[i], errs[i] = r.ts.getBatch(ctx, r.table, key) })
		}
		all.Wait()
		for i, key := range together {
			b, err := parseBatchKey(r.table, key)
			switch {
			case err != nil:
				return events, err
			case errors.Is(errs[i], client.ErrNotFound) || size >= maxPageBytes:
				return events, nil
			case errs[i] != nil:
				return events, errs[i]
			case b.First() > r.next:
				return events, r.gone(b.First())
			}
			more, err := batchEvents(r.table, b, values[i])
			if err != nil {
				return events, err
			}
			more = more[r.next-b.First():]
			for _, e := range more {
				size += len(e) + 1
			}
			events, r.next = append(events, more...), b.Next()
		}
		if size >= pageBytes {
			break
		}
	}
	return events, nil
}

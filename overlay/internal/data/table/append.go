package table

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/tablefmt"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

const (
	// appendTimeout is how long an append waits for a quorum if its context has no deadline.
	appendTimeout = 20 * time.Second
	// maxAppending bounds the appends to a table that wait at one peer.
	maxAppending = 1 << 14
	// maxAppenders is the number of appenders at which a peer drops the idle ones.
	maxAppenders = 256
	// maxGroupSenders bounds the appends with a sender in one transaction, since each may change another key.
	maxGroupSenders = 64
	// maxGather bounds how long a transaction waits for further appends.
	maxGather = 3 * time.Millisecond
)

// Append appends events to a table. When it succeeds, a majority of the replicas has them on disk, and all readers see them in
// the same order. Internal retries add no duplicates. Concurrent appends share a transaction.
//
// [client.ErrUnknownOutcome] means that no answer came in time. Repeat the append with the same sender and number, and the
// events count once.
func (ts *Tables) Append(ctx context.Context, s client.AppendSpec) (client.AppendResult, error) {
	events, err := checkAppend(s)
	if err != nil {
		return client.AppendResult{}, err
	}
	if _, ok := ctx.Deadline(); !ok {
		bounded, cancel := rpc.WithPatience(ctx, appendTimeout)
		defer cancel()
		ctx = bounded
	}
	var r client.AppendResult
	a, p := ts.appender(s.Table), newAppending(ctx, s, events)
	if err = a.queue(p); err == nil {
		r, err = a.await(p)
	}
	if err != nil {
		ts.counters.appendFailures.Add(1)
		return r, err
	}
	ts.counters.appends.Add(1)
	if !r.Repeated {
		ts.counters.events.Add(r.Next - r.First)
	}
	return r, nil
}

// appender returns the appender of a table.
func (ts *Tables) appender(table string) *appender {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	a := ts.appenders[table]
	if a == nil {
		if len(ts.appenders) >= maxAppenders {
			maps.DeleteFunc(ts.appenders, func(_ string, a *appender) bool {
				a.mu.Lock()
				defer a.mu.Unlock()
				return !a.busy
			})
		}
		a = &appender{ts: ts, table: table, gathered: make(chan struct{}, 1)}
		ts.appenders[table] = a
	}
	return a
}

// checkAppend validates an append, and returns each event as one line.
func checkAppend(s client.AppendSpec) ([][]byte, error) {
	if err := CheckName(s.Table); err != nil {
		return nil, err
	}
	bad := func(code client.ErrorCode, fix, format string, args ...any) error {
		return &client.Error{Code: code, Message: fmt.Sprintf("append to %q: ", s.Table) + fmt.Sprintf(format, args...), Fix: fix}
	}
	switch {
	case len(s.Events) == 0:
		return nil, bad(client.CodeUsage, "", "there are no events")
	case len(s.Sender) > maxSender || !utf8.ValidString(s.Sender):
		return nil, bad(client.CodeUsage, "", "the name of the sender must be text of at most %d bytes", maxSender)
	case s.Sender != "" && s.Number == 0:
		return nil, bad(client.CodeUsage, "", "a sender numbers its appends from 1 on")
	case s.Counted && s.Number < uint64(len(s.Events)):
		return nil, bad(client.CodeUsage, "", "%d events, and the sender has counted %d", len(s.Events), s.Number)
	}
	events, size := slices.Clone(s.Events), 0
	for i, e := range events {
		if why := client.EventFault(e); why != "" {
			return nil, bad(client.CodeUsage, "", "event %d %s: %.60q", i+1, why, e)
		}
		if bytes.ContainsAny(e, "\r\n") { // JSON allows them only between tokens
			var line bytes.Buffer
			_ = json.Compact(&line, e) // EventFault has parsed it
			events[i] = line.Bytes()
		}
		if size += len(events[i]) + 1; len(events[i]) > maxTableEvent {
			return nil, bad(client.CodeValueTooLarge, "put it under a key, and the key into the event", "event %d has %d bytes, and the limit is %d", i+1, len(e), maxTableEvent)
		}
	}
	if size > maxAppend {
		return nil, bad(client.CodeValueTooLarge, "append fewer at a time", "events of %d bytes, and one append takes %d", size, maxAppend)
	}
	return events, nil
}

// appender runs this peer's appends to one table, as a group commit. Its goroutine ends when no append waits.
type appender struct {
	ts    *Tables
	table string

	mu       sync.Mutex
	waiting  []*appending
	busy     bool          // the goroutine runs
	trouble  error         // the error of the last attempt, while the group is retried
	full     bool          // the last group left appends waiting
	expected int           // the queue's length once the last group's callers have appended again
	gathered chan struct{} // signalled when the queue has that length

	compacting atomic.Bool // a compaction that an append has begun is under way

	// Only the goroutine uses the rest. It caches the table's state at one version of the head.
	known     bool // the cache is valid
	head      tablefmt.Head
	version   string             // "": there is no table yet
	slots     map[string]senders // by key; loaded on demand
	compacted time.Time          // when the last compaction began
	route     route
}

// appending is an append under way.
type appending struct {
	ctx    context.Context //nolint:containedctx // of the caller, who waits for it
	spec   client.AppendSpec
	events [][]byte
	passed bool          // forwarded by another peer, so it is not forwarded again
	done   chan struct{} // closed when result and err are set
	result client.AppendResult
	err    error
}

func (p *appending) end(r client.AppendResult, err error) {
	p.result, p.err = r, err
	close(p.done)
}

// newAppending returns an unqueued append. The events come from checkAppend.
func newAppending(ctx context.Context, s client.AppendSpec, events [][]byte) *appending {
	return &appending{ctx: ctx, spec: s, events: events, done: make(chan struct{})}
}

// queue hands appends to the goroutine.
func (a *appender) queue(list ...*appending) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.waiting) >= maxAppending {
		return &client.Error{Code: client.CodeOverloaded, Message: fmt.Sprintf("append to %q: %d appends wait at this peer", a.table, maxAppending), Fix: "append several events at once"}
	}
	if a.busy = a.busy || a.ts.mesh.Group.Start(a.run); !a.busy {
		return client.ErrClosed
	}
	if a.waiting = append(a.waiting, list...); len(a.waiting) >= a.expected {
		mesh.Signal(a.gathered)
	}
	return nil
}

// await waits for the result of an append that was queued, or until its context ends.
func (a *appender) await(p *appending) (client.AppendResult, error) {
	ctx := p.ctx
	select {
	case <-p.done:
		return p.result, p.err
	case <-ctx.Done():
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	select {
	case <-p.done:
		return p.result, p.err
	default:
	}
	if i := slices.Index(a.waiting, p); i >= 0 {
		a.waiting = slices.Delete(a.waiting, i, i+1)
		return client.AppendResult{}, fmt.Errorf("append to %q: nothing was appended: %w", a.table, ctx.Err())
	}
	return client.AppendResult{}, a.unknown(errors.Join(a.trouble, ctx.Err()))
}

func (a *appender) unknown(err error) error {
	return &client.Error{
		Code: client.CodeUnknownOutcome, Message: fmt.Sprintf("append to %q: no answer in time, so the events may be there or not (%s)", a.table, strings.ReplaceAll(err.Error(), "\n", "; ")),
		Fix: "append them again with the same sender and number: then they count once", Err: err,
	}
}

// run commits groups until the queue is empty.
func (a *appender) run() {
	for group := a.nextGroup(); len(group) > 0; group = a.nextGroup() {
		began := time.Now()
		if !a.forward(group) {
			a.commit(group)
		}
		a.gather(time.Since(began))
	}
}

// nextGroup takes as many queued appends as fit into a transaction. If it returns none, the goroutine must end.
func (a *appender) nextGroup() []*appending {
	a.mu.Lock()
	defer a.mu.Unlock()
	size, named, n := 0, 0, 0
	for _, p := range a.waiting {
		for _, e := range p.events {
			size += len(e) + 1
		}
		if p.spec.Sender != "" {
			named++
		}
		if n > 0 && (size > maxAppend || named > maxGroupSenders) {
			break
		}
		n++
	}
	group := slices.Clone(a.waiting[:n])
	a.waiting = slices.Delete(a.waiting, 0, n)
	a.trouble = nil
	a.busy, a.full, a.expected = n > 0, len(a.waiting) > 0, math.MaxInt
	return group
}

// answer is called just before a group's callers get their results. It expects each to append again at once.
func (a *appender) answer(group []*appending) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.expected = len(a.waiting) + len(group)
}

// gather waits briefly for the callers that were just answered. Otherwise the first to return would get a transaction of its
// own, and delay the others. took is how long the last group took. A lone caller never waits.
func (a *appender) gather(took time.Duration) {
	a.mu.Lock()
	select {
	case <-a.gathered:
	default:
	}
	enough := a.full || a.expected <= 1 || len(a.waiting) >= a.expected
	a.mu.Unlock()
	if enough {
		return
	}
	select {
	case <-a.gathered:
	case <-time.After(min(took/2, maxGather)):
	}
}

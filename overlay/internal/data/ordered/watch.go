package ordered

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store/mvcc"
)

// Watch follows the keys under a prefix of an ordered namespace. It delivers each change once and in order, and those of one
// transaction together. It implements control.Watch.
//
// It reads by itself until it has caught up, and then joins the namespace's tail.
type Watch struct {
	logs       *Logs
	ns, prefix string
	from       *follower
	events     []client.Event // that were not returned yet
	news       chan struct{}  // signalled when the tail has queued events

	// The lock of Logs.tails guards these.
	next int64          // the first unread revision; tail.next overrides it while joined
	tail *tail          // nil: it reads by itself
	told []client.Event // queued by the tail
	last int64          // revision of the newest event in told
	err  error          // why the tail has ended
}

// cursorMark begins a cursor. The revision at which to resume follows it.
const cursorMark = "rev-"

// Watch starts a watch. Its cursor is a revision, so a watch that resumes there misses nothing.
func (lg *Logs) Watch(ctx context.Context, spec client.WatchSpec) (*Watch, error) {
	ns, prefix, _ := strings.Cut(spec.Prefix, "/")
	if spec.Registers {
		return nil, &client.Error{
			Code: client.CodeWrongClass, Message: fmt.Sprintf("watch %q: an ordered namespace has no registers", spec.Prefix),
			Fix: "watch its keys",
		}
	}
	w := &Watch{logs: lg, ns: ns, prefix: prefix, news: make(chan struct{}, 1)}
	from := int64(0)
	if spec.Cursor != "" {
		rest, ok := strings.CutPrefix(spec.Cursor, cursorMark)
		at, err := strconv.ParseInt(rest, 10, 64)
		if !ok || err != nil || at < 1 {
			return nil, &client.Error{
				Code: client.CodeUsage, Message: fmt.Sprintf("watch %q: %.40q is not a cursor of an ordered namespace", spec.Prefix, spec.Cursor),
				Fix: "if it is from before the namespace became ordered, remove the cursor or its file, and start with --existing",
			}
		}
		from = at
	} else {
		s, err := lg.Status(ctx, ns)
		if err != nil {
			return nil, clientError("watch", spec.Prefix, err)
		}
		from = s.Revision + 1
		if spec.Existing {
			if err := w.readExisting(ctx, lg, s.Revision); err != nil {
				return nil, clientError("watch", spec.Prefix, err)
			}
		}
	}
	return w, w.begin(ctx, from)
}

// begin starts the watch at revision next.
func (w *Watch) begin(ctx context.Context, next int64) error {
	f, err := w.logs.Follow(ctx, w.ns, next)
	if err != nil {
		return err
	}
	w.from, w.next = f.(*follower), next // Follow returns no other type
	return nil
}

// readExisting queues a put event for each key that exists at a revision.
func (w *Watch) readExisting(ctx context.Context, lg *Logs, revision int64) error {
	r := mvcc.Range{Key: []byte{0}, End: []byte{0}, Revision: revision, KeysOnly: true}
	if w.prefix != "" {
		r.Key, r.End = []byte(w.prefix), prefixEnd(w.prefix)
	}
	for {
		page, err := lg.Range(ctx, w.ns, r, false)
		if err != nil {
			return err
		}
		for _, kv := range page.KVs {
			w.events = append(w.events, eventOf(w.ns, &mvcc.Event{KV: kv}))
		}
		if !page.More {
			return nil
		}
		r.Key = append(page.KVs[len(page.KVs)-1].Key, 0)
	}
}

// Next implements control.Watch.
func (w *Watch) Next(ctx context.Context) (client.Event, error) {
	list, err := w.Take(ctx, 1)
	if err != nil {
		return client.Event{}, err
	}
	return list[0], nil
}

// Take implements control.Watch.
func (w *Watch) Take(ctx context.Context, limit int) ([]client.Event, error) {
	for len(w.events) == 0 {
		if err := w.more(ctx); err != nil {
			return nil, clientError("watch", w.ns+"/"+w.prefix, err)
		}
	}
	n := min(max(limit, 1), len(w.events))
	out := w.events[:n:n]
	w.events = w.events[n:]
	return out, nil
}

// more waits for changes. It may return without events, since the changes need not match the prefix.
func (w *Watch) more(ctx context.Context) error {
	t := &w.logs.tails
	t.mu.Lock()
	if len(w.told) > 0 {
		w.events, w.told = w.told, nil
		t.mu.Unlock()
		return nil
	}
	err, joined := w.err, w.tail != nil
	w.err = nil
	w.from.from = w.next
	t.mu.Unlock()
	if err != nil {
		return err
	}
	if joined || t.join(w.logs, w) {
		select {
		case <-w.news:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		case <-w.Ended():
			return client.ErrClosed
		}
	}
	events, upTo, err := w.from.Next(ctx)
	if err != nil {
		return err
	}
	for i := range events {
		if strings.HasPrefix(string(events[i].KV.Key), w.prefix) {
			w.events = append(w.events, eventOf(w.ns, &events[i]))
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	w.next = upTo + 1
	return nil
}

func (w *Watch) wake() { mesh.Signal(w.news) }

func eventOf(ns string, e *mvcc.Event) client.Event {
	kind := client.EventPut
	if e.Deleted {
		kind = client.EventDelete
	}
	key := ns + "/" + string(e.KV.Key)
	return client.Event{Kind: kind, Key: key, KeyBase64: wire.Key(key).Base64(), Version: strconv.FormatInt(e.KV.Mod, 10)}
}

// Cursor implements control.Watch. In the middle of a transaction it is that transaction's revision, so a resumed watch sees
// all of it.
func (w *Watch) Cursor() string {
	t := &w.logs.tails
	t.mu.Lock()
	next, waiting := w.next, w.events
	if len(waiting) == 0 {
		waiting = w.told
	}
	if w.tail != nil {
		next = max(next, w.tail.next)
	}
	t.mu.Unlock()
	if len(waiting) > 0 {
		if v, err := strconv.ParseInt(waiting[0].Version, 10, 64); err == nil {
			next = v
		}
	}
	return cursorMark + strconv.FormatInt(next, 10)
}

// Ended implements control.Watch.
func (w *Watch) Ended() <-chan struct{} { return w.from.ctx.Done() }

// Close implements control.Watch.
func (w *Watch) Close() error {
	t := &w.logs.tails
	t.mu.Lock()
	t.leave(w, 0)
	t.mu.Unlock()
	return w.from.Close()
}

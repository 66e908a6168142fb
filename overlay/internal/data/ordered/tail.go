package ordered

import (
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store/mvcc"
)

const (
	// maxQueued bounds the events queued for a watch. A slower watch leaves the tail, and catches up by itself.
	maxQueued = 1000
	// keepRecent is how many changes a tail keeps for watches that are about to join. Without them a watch of a busy namespace
	// might never catch up.
	keepRecent = 1000
)

// tails fans out the newest changes of each watched namespace. All its watches share one follower. So a change is fetched once,
// and costs time only for the watches whose prefix it matches.
//
// A watch reads older changes by itself, and joins the tail when it has caught up. If it falls behind, it leaves again.
type tails struct {
	mu   sync.Mutex
	list map[string]*tail // by namespace
}

// tail is one namespace and the watches that have joined it. tails.mu guards it.
type tail struct {
	next    int64                          // the first revision not yet delivered
	first   int64                          // recent has all changes from this revision on
	recent  []change                       // the newest ones, for watches that are about to join
	watches map[string]map[*Watch]struct{} // by their prefixes
	lengths map[int]int                    // number of prefixes of each length; tell looks a key up at each length
	stop    context.CancelFunc
}

// change is an event with its revision.
type change struct {
	client.Event
	revision int64
}

// join subscribes w to all changes from w.next on. It returns false if the tail no longer has that revision. Then w must read
// by itself.
func (t *tails) join(lg *Logs, w *Watch) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	at := t.list[w.ns]
	if at == nil {
		at = &tail{next: w.next, first: w.next, watches: make(map[string]map[*Watch]struct{}), lengths: make(map[int]int)}
		var ctx context.Context
		ctx, at.stop = context.WithCancel(lg.mesh.Ctx)
		f := &follower{logs: lg, ns: w.ns, shard: w.from.shard, from: w.next, ctx: ctx, cancel: at.stop}
		if !lg.mesh.Group.Start(func() { t.read(at, f) }) {
			at.stop()
			return false
		}
		if t.list == nil {
			t.list = make(map[string]*tail)
		}
		t.list[w.ns] = at
	}
	if w.next < at.first {
		return false
	}
	for _, c := range at.recent {
		if c.revision >= w.next && strings.HasPrefix(c.Key[len(w.ns)+1:], w.prefix) {
			w.told, w.last = append(w.told, c.Event), c.revision
		}
	}
	if w.next = max(w.next, at.next); len(w.told) > 0 {
		w.wake()
	}
	same := at.watches[w.prefix]
	if same == nil {
		same = make(map[*Watch]struct{})
		at.watches[w.prefix] = same
		at.lengths[len(w.prefix)]++
	}
	same[w] = struct{}{}
	w.tail = at
	return true
}

// leave unsubscribes w, which continues by itself at revision next. A tail without watches ends. The caller holds t.mu.
func (t *tails) leave(w *Watch, next int64) {
	at := w.tail
	if at == nil {
		return
	}
	w.tail, w.next = nil, max(w.next, next)
	same := at.watches[w.prefix]
	if delete(same, w); len(same) > 0 {
		return
	}
	delete(at.watches, w.prefix)
	if at.lengths[len(w.prefix)]--; at.lengths[len(w.prefix)] == 0 {
		delete(at.lengths, len(w.prefix))
	}
	if len(at.watches) == 0 && t.list[w.ns] == at {
		delete(t.list, w.ns)
		at.stop()
	}
}

// read delivers the changes from f until the last watch has left, or f fails. Each watch then gets the error.
func (t *tails) read(at *tail, f *follower) {
	defer f.cancel()
	for {
		events, upTo, err := f.Next(f.ctx)
		t.mu.Lock()
		if err != nil {
			for _, same := range at.watches {
				for w := range same {
					w.err = err
					t.leave(w, at.next)
					w.wake()
				}
			}
			if t.list[f.ns] == at { // no watch has joined yet
				delete(t.list, f.ns)
			}
			t.mu.Unlock()
			return
		}
		t.tell(at, f.ns, events)
		at.next = upTo + 1
		t.mu.Unlock()
	}
}

// tell queues events at the watches whose prefix they match.
func (t *tails) tell(at *tail, ns string, events []mvcc.Event) {
	for i := range events {
		c := change{eventOf(ns, &events[i]), events[i].KV.Mod}
		at.recent = append(at.recent, c)
		key := c.Key[len(ns)+1:]
		for length := range at.lengths {
			if len(key) < length {
				continue
			}
			for w := range at.watches[key[:length]] {
				switch {
				case c.revision < w.next:
				case len(w.told) >= maxQueued && c.revision != w.last: // a revision is never split
					t.leave(w, c.revision)
				default:
					w.told, w.last = append(w.told, c.Event), c.revision
					w.wake()
				}
			}
		}
	}
	if drop := len(at.recent) - keepRecent; drop > keepRecent {
		for drop < len(at.recent) && at.recent[drop].revision == at.recent[drop-1].revision {
			drop++
		}
		at.first = at.recent[drop-1].revision + 1
		at.recent = slices.Clone(at.recent[drop:])
	}
}

package ordered

import (
	"bytes"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/mvcc"
)

// maxTurns bounds the lock waiters that one member tracks for a shard.
const maxTurns = 16 << 10

// turns wakes the waiters of locks. A lock's queue is a list of keys, in order of creation. Each waiter waits for the deletion
// of the key just before its own. So a release wakes one waiter, and not all.
type turns struct {
	mu    sync.Mutex
	keys  map[string][]chan struct{} // the waiters for the deletion of each key
	locks map[string]int             // number of waiters of each lock, by lockOf
	count int                        // of all channels
}

// lockOf returns the name of a key's lock, with the trailing slash.
func lockOf(key []byte) []byte { return key[:bytes.LastIndexByte(key, '/')+1] }

// isQueue reports whether a key's lock has waiters.
func (t *turns) isQueue(key []byte) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.count > 0 && t.locks[string(lockOf(key))] > 0
}

// wait returns a channel that is signalled when a key is deleted, or nil if too many wait. The same key in another namespace
// signals it too, so the caller must check again.
func (t *turns) wait(key []byte) chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.count >= maxTurns {
		return nil
	}
	if t.keys == nil {
		t.keys, t.locks = make(map[string][]chan struct{}), make(map[string]int)
	}
	c := make(chan struct{}, 1)
	t.set(key, append(t.keys[string(key)], c))
	return c
}

// forget cancels a wait.
func (t *turns) forget(key []byte, c chan struct{}) {
	t.mu.Lock()
	defer t.mu.Unlock()
	list := t.keys[string(key)]
	for i := range list {
		if list[i] == c {
			t.set(key, append(list[:i:i], list[i+1:]...))
			return
		}
	}
}

func (t *turns) set(key []byte, list []chan struct{}) {
	more, lock := len(list)-len(t.keys[string(key)]), string(lockOf(key))
	t.count += more
	if t.locks[lock] += more; t.locks[lock] == 0 {
		delete(t.locks, lock)
	}
	if len(list) == 0 {
		delete(t.keys, string(key))
	} else {
		t.keys[string(key)] = list
	}
}

// told wakes the waiters for the keys that an entry has deleted.
func (t *turns) told(events []mvcc.Event) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for i := range events {
		if t.count == 0 {
			return
		}
		if key := events[i].KV.Key; events[i].Deleted {
			for _, c := range t.keys[string(key)] {
				c <- struct{}{}
			}
			t.set(key, nil)
		}
	}
}

// wakeAll makes all waiters check again.
func (t *turns) wakeAll() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, list := range t.keys {
		for _, c := range list {
			c <- struct{}{}
		}
	}
	t.keys, t.locks, t.count = nil, nil, 0
}

// turn returns true when a waiter is first in a lock's queue. It returns false after followWait at most, and the caller asks
// again. create is the create revision of the waiter's key.
func (lg *Logs) turn(ctx context.Context, ns string, key []byte, create int64) (held bool, err error) {
	id, err := lg.kv.OrderedShard(ctx, ns)
	if err != nil {
		return false, err
	}
	c, err := lg.kv.ConfigOf(ctx, id)
	if err != nil {
		return false, err
	}
	body := append(appendNumbers(appendName(nil, ns), create), key...)
	lg.mu.Lock()
	at, known := lg.leaders[id] // any member can answer, but the leader learns first what is committed
	lg.mu.Unlock()
	tried := make(map[store.Voter]bool)
	for why := errMoved; ; {
		if !known || !c.IsVoter(at) || tried[at] {
			if at, known = lg.untried(c, tried); !known {
				return false, why
			}
		}
		told, err := lg.poll(ctx, at, id, c, wire.LogRequest{Op: wire.LogTurn, Body: body})
		switch {
		case err == nil && len(told) == 1:
			return told[0] != 0, nil
		case errors.Is(err, mvcc.ErrTokenLost) || ctx.Err() != nil:
			return false, errors.Join(err, ctx.Err())
		}
		tried[at], why = true, err
		if newer := lg.replica.Shards.Config(id); newer.Epoch > c.Epoch {
			c = newer
		}
	}
}

// serveTurn answers a waiter with 1 when it holds the lock, or with 0 after a timeout.
//
// Any member can answer. Earlier waiters come earlier in the log, so once a member has applied the waiter's own entry, nobody
// can appear before it.
func (g *group) serveTurn(ctx context.Context, body []byte) wire.LogReply {
	ns, rest, err := cutName(body)
	if err != nil {
		return refused(mvcc.ErrBadCommand)
	}
	var create int64
	key, err := cutNumbers(rest, &create)
	if err != nil || bytes.IndexByte(key, '/') < 0 {
		return refused(mvcc.ErrBadCommand)
	}
	end := time.Now().Add(followWait)
	for {
		before, gone, err := g.before(ns, key, create)
		if err != nil {
			return g.failed(err)
		}
		if before == nil {
			return wire.LogReply{Body: []byte{1}}
		}
		if g.await(ctx, gone, end) {
			continue
		}
		g.turns.forget(before, gone)
		if ctx.Err() != nil {
			return wire.LogReply{Status: wire.LogElsewhere}
		}
		return wire.LogReply{Body: []byte{0}}
	}
}

// before returns the key just before a waiter's in a lock's queue, and a channel that signals its deletion. The key is nil if
// the waiter is first. While this member lags, before returns the waiter's own key, and a channel that signals any change.
func (g *group) before(ns string, key []byte, create int64) (before []byte, gone chan struct{}, err error) {
	g.state.RLock()
	defer g.state.RUnlock()
	if g.differs() {
		return nil, nil, errMoved
	}
	if g.machine == nil || g.machine.Busy(ns) {
		return key, g.news, nil
	}
	if s, _ := g.machine.Status(ns); s.Revision < create {
		return key, g.news, nil
	}
	own, err := g.machine.Range(ns, mvcc.Range{Key: key, KeysOnly: true})
	if err == nil && (len(own.KVs) == 0 || own.KVs[0].Create != create) {
		err = mvcc.ErrTokenLost
	}
	if err != nil {
		return nil, nil, err
	}
	r := waiters(key[:bytes.LastIndexByte(key, '/')])
	r.MaxCreate, r.Descend, r.KeysOnly = create-1, true, true
	page, err := g.machine.Range(ns, r)
	if err != nil || len(page.KVs) == 0 {
		return nil, nil, err
	}
	before = page.KVs[0].Key
	return before, g.turns.wait(before), nil // the read lock keeps the key from being deleted first
}

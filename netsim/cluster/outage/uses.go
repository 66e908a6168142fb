package outage

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/chorus-net/chorus/internal/acked"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
)

const (
	sharers  = 3                     // callers that share a counter, a lock or a queue
	lockTTL  = 2 * time.Second       // after which the lock of a dead holder passes on
	lockHeld = 50 * time.Millisecond // for which a caller keeps the lock
)

// use is something that callers at several peers share.
type use interface {
	// step uses it once. The error is client.ErrConflict if somebody else was faster.
	step(ctx context.Context, at *overlay.Node) error
	// wrong counts what must not have happened, once all callers have ended, and describes the first.
	wrong(ctx context.Context, at *overlay.Node) (n int, first string, err error)
}

// sharer is a caller that uses such a thing. Its own goroutine uses it.
type sharer struct {
	r   *run
	at  int // number of the peer
	use use
	got Use
}

// share returns what a way can do of the three, and adds callers for each. The peer that is killed has a replica of each.
func (r *run) share(way int) (uses []use) {
	w := r.Ways[way]
	s := w.swapper()
	if s == nil {
		return nil // the last write wins, so that additions would be lost
	}
	name := func(what string) string { return r.find(w, fmt.Sprintf("%d/%s", way, what), Killed) }
	uses = []use{&counter{swapper: s, key: name("counter")}}
	if w.Kind == Register {
		uses = append(uses, &lock{take: takeRegister, name: name("lock")})
	} else {
		uses = append(uses, &lock{take: takeLock, name: name("lock")}, &queue{prefix: name("queue") + "/"})
	}
	for _, u := range uses {
		for i := range sharers {
			r.sharers = append(r.sharers, &sharer{r: r, at: (r.victim(CutOff) + i) % r.Peers, use: u})
		}
	}
	return uses
}

// run uses it until ctx ends.
func (s *sharer) run(ctx context.Context) {
	for sleep(ctx, retry) == nil {
		if s.r.stands(s.at) {
			continue
		}
		call, cancel := context.WithTimeout(context.WithoutCancel(ctx), max(s.r.callTime, 2*lockTTL))
		err := s.use.step(call, s.r.ring.Nodes()[s.at])
		cancel()
		switch {
		case err == nil:
			s.got.Done++
		case errors.Is(err, client.ErrConflict):
			s.got.Conflicts++
		default:
			s.got.Failed++
		}
	}
}

// counter is a number that callers add 1 to.
type counter struct {
	swapper
	key string

	mu          sync.Mutex
	made, maybe int // additions that were acknowledged, and those that were not
}

func (c *counter) step(ctx context.Context, at *overlay.Node) error {
	now, err := c.read(ctx, at, c.key)
	if err != nil {
		return err
	}
	n, _ := strconv.Atoi(now.value) // "" is 0
	err = c.swap(ctx, at, c.key, now.version, strconv.Itoa(n+1))
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil {
		c.made++
	} else if !errors.Is(err, client.ErrConflict) {
		c.maybe++
	}
	return err
}

func (c *counter) wrong(ctx context.Context, at *overlay.Node) (int, string, error) {
	now, err := c.read(ctx, at, c.key)
	n, _ := strconv.Atoi(now.value)
	if wrong := acked.Number(n, c.made, c.made+c.maybe); wrong != nil {
		return max(c.made-n, n-c.made-c.maybe), fmt.Sprintf("%s: %v", c.key, wrong), err
	}
	return 0, "", err
}

// lock is a lock that callers hold in turns.
type lock struct {
	name string
	take func(ctx context.Context, at *overlay.Node, name string) (held, error)

	mu    sync.Mutex
	spans []span
}

// span is when a caller could be sure that it held the lock.
type span struct {
	from, to time.Time
	at       string // its peer
}

// held is a lock that a caller holds.
type held interface {
	Until() time.Time // before this time it does not pass on
	Unlock(ctx context.Context) error
}

func (l *lock) step(ctx context.Context, at *overlay.Node) error {
	h, err := l.take(ctx, at, l.name)
	if err != nil {
		return err
	}
	s := span{from: time.Now(), at: at.Name()}
	time.Sleep(lockHeld)
	if s.to = time.Now(); s.to.After(h.Until()) {
		s.to = h.Until()
	}
	l.mu.Lock()
	l.spans = append(l.spans, s)
	l.mu.Unlock()
	return h.Unlock(ctx)
}

func (l *lock) wrong(context.Context, *overlay.Node) (n int, first string, _ error) {
	slices.SortFunc(l.spans, func(a, b span) int { return a.from.Compare(b.from) })
	var last span // the one that ends last so far
	for _, s := range l.spans {
		if !s.to.After(s.from) {
			continue // the caller was told after its time, so it never held the lock
		}
		if last.to.After(s.from) {
			if n++; n == 1 {
				first = fmt.Sprintf("%s was held at %s until %s, and at %s from %s on",
					l.name, last.at, last.to.Format(time.StampMicro), s.at, s.from.Format(time.StampMicro))
			}
		}
		if s.to.After(last.to) {
			last = s
		}
	}
	return n, first, nil
}

// takeLock takes a lock of an ordered namespace.
func takeLock(ctx context.Context, at *overlay.Node, name string) (held, error) {
	l, err := at.Lock(ctx, name, client.WithTTL(lockTTL))
	if err != nil {
		return nil, err
	}
	return l, nil
}

// heldRegister is a register that a caller set, which passes for a lock until it expires.
type heldRegister struct {
	at    *overlay.Node
	now   client.Register
	until time.Time
}

// takeRegister takes such a lock if nobody holds it.
func takeRegister(ctx context.Context, at *overlay.Node, name string) (held, error) {
	until := time.Now().Add(lockTTL)
	now, err := at.SetRegister(ctx, name, 0, nil, client.WithTTL(lockTTL))
	if err != nil {
		return nil, err
	}
	return heldRegister{at, now, until}, nil
}

func (h heldRegister) Until() time.Time { return h.until }

func (h heldRegister) Unlock(ctx context.Context) error {
	return h.at.DeleteRegister(ctx, h.now.Key, h.now.Version)
}

// queue is a queue in an ordered namespace. Its items are keys, the first of which is the next.
type queue struct {
	prefix string

	mu       sync.Mutex
	last     int
	put, got map[string]int  // how often items were acknowledged
	maybe    map[string]bool // taking them out was not acknowledged
}

// step puts an item in, and takes one out.
func (q *queue) step(ctx context.Context, at *overlay.Node) error {
	q.mu.Lock()
	q.last++
	item := fmt.Sprintf("%s%09d", q.prefix, q.last)
	q.mu.Unlock()
	if err := change(ctx, at, client.Condition{Key: item, Missing: true}, client.Step{Do: "put", Key: item, Value: []byte("x")}); err != nil {
		return err
	}
	q.note(&q.put, item)
	next, err := at.List(ctx, q.prefix, "", 1)
	if err != nil || len(next) == 0 {
		return err
	}
	err = change(ctx, at, client.Condition{Key: next[0], Exists: true}, client.Step{Do: "delete", Key: next[0]})
	switch {
	case err == nil:
		q.note(&q.got, next[0])
	case !errors.Is(err, client.ErrConflict):
		q.mu.Lock()
		defer q.mu.Unlock()
		if q.maybe == nil {
			q.maybe = make(map[string]bool)
		}
		q.maybe[next[0]] = true
	}
	return err
}

// note counts an item.
func (q *queue) note(in *map[string]int, item string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if *in == nil {
		*in = make(map[string]int)
	}
	(*in)[item]++
}

func (q *queue) wrong(ctx context.Context, at *overlay.Node) (n int, first string, err error) {
	const page = 1000
	left := make(map[string]bool)
	for after, more := "", true; more; {
		keys, err := at.List(ctx, q.prefix, after, page)
		if err != nil {
			return 0, "", err
		}
		for _, key := range keys {
			left[key], after = true, key
		}
		more = len(keys) == page
	}
	for item := range q.put {
		if wrong := acked.Removed(acked.Removal{Acked: q.got[item], Unsure: q.maybe[item], Present: left[item]}); wrong != nil {
			if n++; n == 1 {
				first = fmt.Sprintf("%s: %v", item, wrong)
			}
		}
	}
	return n, first, nil
}

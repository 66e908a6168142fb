package kv

import (
	"context"
	"sync"

	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// keyQueues makes callers who update the same register at this peer wait for each other. Side by side,
// they would only interrupt each other's attempts. It also remembers ballots, so that the next attempt
// begins above them.
type keyQueues struct {
	mu      sync.Mutex
	queues  map[string]*keyQueue
	ballots mesh.Cache[string, store.CASBallot] // the highest ballot met, by register
}

// maxBallots bounds the registers whose ballots are remembered.
const maxBallots = 4096

// noteBallot remembers a ballot of a register, unless a higher one is known.
func (t *keyQueues) noteBallot(key string, b store.CASBallot) {
	if known, _ := t.ballots.Get(key); known.Compare(b) < 0 {
		t.ballots.Put(key, b, maxBallots)
	}
}

// keyQueue is the queue of one register.
type keyQueue struct {
	turn    chan struct{} // full while a caller has the turn
	callers int           // the one with the turn, and those that wait
}

// wait returns when it is the caller's turn, which ends when the caller calls done.
func (t *keyQueues) wait(ctx context.Context, key string) (done func(), err error) {
	t.mu.Lock()
	l := t.queues[key]
	if l == nil {
		if t.queues == nil {
			t.queues = make(map[string]*keyQueue)
		}
		l = &keyQueue{turn: make(chan struct{}, 1)}
		t.queues[key] = l
	}
	l.callers++
	t.mu.Unlock()
	leave := func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		if l.callers--; l.callers == 0 {
			delete(t.queues, key)
		}
	}
	select {
	case l.turn <- struct{}{}:
		return func() { <-l.turn; leave() }, nil
	case <-ctx.Done():
		leave()
		return nil, ctx.Err()
	}
}

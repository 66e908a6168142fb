package replica

import (
	"context"
	"sync"
	"time"

	"github.com/chorus-net/chorus/store"
)

// promises delays competing prepares of a register, so that the peer which holds a promise has time
// to have its change accepted.
//
// Without a delay two peers that change one register can interrupt each other for ever: each
// prepare voids the promise of the other (duelling proposers). Here a prepare with a higher ballot
// waits until the change of the holder is accepted, or for promiseTime at the most. Nothing relies
// on the delay: Paxos is safe without it.
type promises struct {
	mu   sync.Mutex
	list map[string]*promise // by the register's key
}

// promise is what this replica promised last to a proposer of one register.
type promise struct {
	ballot store.CASBallot
	over   chan struct{} // closed when the change was accepted, or its time is up
}

const (
	promiseTime = 100 * time.Millisecond // how long others wait for the holder of a promise
	maxPromises = 4096                   // registers at a time; prepares of further ones are not delayed
)

// waitTurn returns when a prepare may be answered. The caller then answers, and calls done with
// whether the answer was a promise.
func (l *promises) waitTurn(ctx context.Context, key string, b store.CASBallot) (done func(promised bool)) {
	late := time.NewTimer(promiseTime)
	defer late.Stop()
	for {
		l.mu.Lock()
		held := l.list[key]
		// Nobody else holds a promise, so this prepare holds the next one. Its time begins with the answer.
		if held == nil && len(l.list) < maxPromises {
			if l.list == nil {
				l.list = make(map[string]*promise)
			}
			mine := &promise{ballot: b, over: make(chan struct{})}
			l.list[key] = mine
			l.mu.Unlock()
			return func(promised bool) {
				if promised {
					time.AfterFunc(promiseTime, func() { l.end(key, mine) })
				} else {
					l.end(key, mine)
				}
			}
		}
		l.mu.Unlock()
		if held == nil || b.Compare(held.ballot) <= 0 { // its ballot is too low: it is refused at once
			return func(bool) {}
		}
		select {
		case <-held.over:
		case <-late.C:
			return func(bool) {}
		case <-ctx.Done():
			return func(bool) {}
		}
	}
}

// accepted lets the next proposer go on, after a change with a ballot was accepted.
func (l *promises) accepted(key string, b store.CASBallot) {
	l.mu.Lock()
	held := l.list[key]
	l.mu.Unlock()
	if held != nil && held.ballot.Compare(b) <= 0 {
		l.end(key, held)
	}
}

// end removes a promise, unless another one has taken its place.
func (l *promises) end(key string, p *promise) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.list[key] == p {
		delete(l.list, key)
		close(p.over)
	}
}

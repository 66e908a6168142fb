package kv

import (
	"errors"
	"sync"
	"sync/atomic"

	"github.com/chorus-net/chorus/chord"
)

// maxBehind bounds the bytes of large writes that one peer has not answered although their operations have ended.
const maxBehind = 32 << 20

// errBehind refuses a large write to a peer that is behind by more than maxBehind.
var errBehind = errors.New("the peer is behind with earlier large writes")

// backlogs knows the large writes that each peer has not answered. Any goroutine may call it.
//
// A write is done when a quorum has it, and its caller goes on with the next one. The call to a slower replica keeps the
// record in memory until it is answered or times out. With a silent replica, that would be all that is written in ten seconds.
// So a replica that is too far behind is left out, and repair brings it those records later. Writes whose callers still wait
// do not count: these callers have the records anyway.
type backlogs struct {
	mu sync.Mutex
	of map[chord.PeerID]*backlog
}

// backlog has the writes that one peer has not answered.
type backlog struct {
	writes map[*unanswered]struct{}
	bytes  int
}

// unanswered is one of them.
type unanswered struct {
	bytes int
	ended *atomic.Bool // whether its operation has
}

// add notes a write of so many bytes to a peer, or refuses it. The caller calls answered when its call has returned.
func (all *backlogs) add(to chord.PeerID, bytes int, ended *atomic.Bool) (answered func(), err error) {
	all.mu.Lock()
	defer all.mu.Unlock()
	b := all.of[to]
	if b == nil {
		if all.of == nil {
			all.of = make(map[chord.PeerID]*backlog)
		}
		b = &backlog{writes: make(map[*unanswered]struct{})}
		all.of[to] = b
	}
	if b.bytes > maxBehind && b.behind() > maxBehind {
		return nil, errBehind
	}
	w := &unanswered{bytes, ended}
	b.writes[w] = struct{}{}
	b.bytes += bytes
	return func() {
		all.mu.Lock()
		defer all.mu.Unlock()
		delete(b.writes, w)
		if b.bytes -= bytes; len(b.writes) == 0 {
			delete(all.of, to)
		}
	}, nil
}

// behind returns the bytes of the writes whose operations have ended.
func (b *backlog) behind() (bytes int) {
	for w := range b.writes {
		if w.ended.Load() {
			bytes += w.bytes
		}
	}
	return bytes
}

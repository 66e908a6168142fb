package zookeeper

import (
	"context"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chorus-net/chorus/internal/port"
	"github.com/chorus-net/chorus/store/mvcc"
)

const (
	// requestCopies is about how often the bytes of a request are in memory while it is carried out, and answerCopies those of
	// the keys that an answer is made of.
	requestCopies, answerCopies = 4, 3
	// itemOverhead is about how many bytes a key or an event takes beside its text.
	itemOverhead = 48
	// partMemory is about how many bytes one part of a multi takes until it is answered: its plan, and the result.
	partMemory = 2 << 10
)

// memory is a connection's claim on the budget of the peer (see package port). Requests, answers and events share one claim. With
// two, an answer could wait for the requests that are queued behind it.
type memory struct {
	claim *port.Claim
	// admitted is set once the client is let in. Strangers claim nothing, or they could make others wait.
	admitted atomic.Bool
	serving  int // bytes that are claimed until the present requests are answered

	mu     sync.Mutex
	frames map[*byte]struct{} // the queued requests that are claimed, by their first bytes
}

// claimMemory gives the connection its claim, and returns the function that ends it.
func (c *conn) claimMemory() (end func()) {
	m, known := &c.memory, c.known
	m.claim, m.frames = c.server.guard.Claim(c.server.Budget, c.net.RemoteAddr(), c.end), map[*byte]struct{}{}
	c.out.Reset(m.claim.Writer(c.net))
	c.known = func() {
		m.admitted.Store(true)
		known()
	}
	return m.claim.End
}

// readRequest is readFrame, and first waits for the memory of a large request.
func (c *conn) readRequest(in io.Reader) ([]byte, error) {
	n, err := readLength(in)
	if err != nil {
		return nil, err
	}
	m := &c.memory
	claimed := requestCopies*n > port.Small && m.admitted.Load()
	if claimed {
		if err := m.claim.Grow(c.ctx, requestCopies*n); err != nil {
			return nil, err
		}
		_ = c.net.SetReadDeadline(time.Now().Add(c.session.timeout)) // the wait was not the client's silence
	}
	frame := make([]byte, n)
	if claimed {
		m.mu.Lock()
		m.frames[&frame[0]] = struct{}{}
		m.mu.Unlock()
	}
	return frame, m.claim.ReadFull(in, frame)
}

// took records that a request is being served.
func (m *memory) took(frame []byte) {
	if requestCopies*len(frame) <= port.Small {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, claimed := m.frames[&frame[0]]; claimed {
		delete(m.frames, &frame[0])
		m.serving += requestCopies * len(frame)
	}
}

// claimParts waits for the memory of a long multi, whose plan is many times larger than the request.
func (m *memory) claimParts(ctx context.Context, parts int) error {
	size := parts * partMemory
	if size <= port.Small {
		return nil
	}
	err := m.claim.Grow(ctx, size)
	if err == nil {
		m.serving += size
	}
	return err
}

// answered gives back the memory of the requests that were taken, and of their answers.
func (m *memory) answered() {
	m.claim.Add(-m.serving)
	m.serving = 0
}

// memory returns about how many bytes a queued event takes.
func (n *notice) memory() int { return itemOverhead + len(n.path) }

// read returns a page of a range, and claims the memory for what an answer makes of it. It does not keep the page while it waits
// for that. A small answer never waits, whatever else its connection has claimed.
func (v *view) read(ctx context.Context, r mvcc.Range) (mvcc.RangeResult, error) {
	res, err := v.page(ctx, r)
	m := v.memory
	if m == nil || err != nil {
		return res, err
	}
	size := 0
	for i := range res.KVs {
		size += answerCopies * (len(res.KVs[i].Key) + len(res.KVs[i].Value) + itemOverhead)
	}
	switch {
	case m.serving+size <= port.Small:
		m.claim.Add(size)
	case !m.claim.TryGrow(size):
		if err := m.claim.Grow(ctx, size); err != nil {
			return mvcc.RangeResult{}, err
		}
		res, err = v.page(ctx, r)
	}
	m.serving += size
	return res, err
}

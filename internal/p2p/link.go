package p2p

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
)

// link is what the host knows of its connection to a peer. Host.mu guards all fields that are not atomic.
type link struct {
	id     peer.ID
	budget *rpc.Budget // how much the peer may ask for
	stream *stream     // the stream for new calls; nil: there is none
	dial   *dial       // the attempt to open one; nil: there is none

	failures int       // failed attempts in a row
	retryAt  time.Time // no new attempt before this time
	lastErr  error     // why the last attempt failed
	refused  bool      // since the last stream, the peer's machine has said that no process listens
	heard    time.Time // when the last byte came over a stream that was dropped

	rtt    atomic.Int64 // smoothed round trip in nanoseconds; 0: unknown
	best   atomic.Int64 // the shortest round trip in nanoseconds; 0: unknown
	used   atomic.Int64 // when this host last used it, in Unix nanoseconds; see lastUse
	silent atomic.Int32 // calls in a row that ran into their deadline without a byte from the peer

	counted [2]packets // by the last two calls of CountPackets, the older one first
}

// stream is an open stream for calls.
type stream struct {
	link   *link
	conn   *rpc.Conn
	opener peer.ID // the peer that has opened it
	opened time.Time
	remote ma.Multiaddr // the address at its other end
}

// dial is an attempt to open a stream. stream and err are set when done is closed.
type dial struct {
	done   chan struct{}
	stream *stream
	err    error
}

const (
	// doubleWindow is the time within which a second stream may come from a simultaneous dial of the other
	// side. If it comes later, its opener has lost the first one.
	doubleWindow = 5 * time.Second
	// firstBackoff is the pause after a failed attempt. It doubles with each further one, up to maxBackoff.
	// That is short, so that a peer which comes back is soon found.
	firstBackoff = 100 * time.Millisecond
	maxBackoff   = time.Second
	// A stream is taken for dead if silentCalls calls in a row ran into their deadline, and nothing came
	// from the other side for the time silence.
	silentCalls = 3
	silence     = 2 * time.Second
	// StallTime is for how long after its last byte a silent peer counts as stalled. A line that was away for half of it has
	// time to connect again.
	StallTime = 40 * time.Second
	// overslept is the time after its deadline at which a call may end. If it ends later, this process was
	// paused.
	overslept = 500 * time.Millisecond
)

// Call calls a peer, over the present stream or a new one. The errors are those of rpc.Conn.Call, and
// rpc.ErrUnreachable if no stream can be opened. If the connection was lost during the call, the peer may
// have carried it out.
func (h *Host) Call(ctx context.Context, id chord.PeerID, hdr rpc.Header, payload []byte) ([]byte, error) {
	return h.CallAppend(ctx, nil, id, hdr, payload)
}

// CallAppend is Call, with the reply appended to dst.
func (h *Host) CallAppend(ctx context.Context, dst []byte, id chord.PeerID, hdr rpc.Header, payload []byte) ([]byte, error) {
	s, err := h.streamTo(ctx, peer.ID(id), hdr.Deadline)
	if err != nil {
		return dst, fmt.Errorf("call %s: %w", FormatPeerID(id), err)
	}
	start := time.Now()
	reply, err := s.conn.CallAppend(ctx, dst, hdr, payload)
	if err != nil {
		h.suspect(s, err, start, lateness(ctx, hdr))
		return dst, fmt.Errorf("call %s: %w", FormatPeerID(id), err)
	}
	s.link.answered(start, time.Now(), len(payload) > rpc.LargePayload)
	return reply, nil
}

// Cast sends a request without an answer to a peer. It waits only if a stream must be opened first.
func (h *Host) Cast(ctx context.Context, id chord.PeerID, hdr rpc.Header, payload []byte) error {
	s, err := h.streamTo(ctx, peer.ID(id), hdr.Deadline)
	if err == nil {
		s.link.used.Store(time.Now().UnixNano())
		err = s.conn.Cast(ctx, hdr, payload)
		if err != nil && s.conn.Err() != nil {
			h.drop(s)
		}
	}
	if err != nil {
		return fmt.Errorf("cast to %s: %w", FormatPeerID(id), err)
	}
	return nil
}

// Connected reports whether there is a stream to the peer.
func (h *Host) Connected(id chord.PeerID) bool {
	h.mu.RLock()
	defer h.mu.RUnlock()
	l := h.links[peer.ID(id)]
	return l != nil && l.stream != nil
}

// RTT returns the smoothed round trip of calls to a peer, 0 if there was none. It contains the time that
// handlers take, but follows the fast ones.
func (h *Host) RTT(id chord.PeerID) time.Duration {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if l := h.links[peer.ID(id)]; l != nil {
		return time.Duration(l.rtt.Load())
	}
	return 0
}

// BestRTT returns the shortest round trip of a call to a peer since it was first seen, 0 if there was none. Unlike RTT it
// does not grow while one of the two is busy.
func (h *Host) BestRTT(id chord.PeerID) time.Duration {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if l := h.links[peer.ID(id)]; l != nil {
		return time.Duration(l.best.Load())
	}
	return 0
}

// answered notes a successful call. The average follows a faster call quickly and a slower one slowly. So
// it shows the network and not slow handlers. A large request may have waited for the line, and does not count.
func (l *link) answered(start, now time.Time, large bool) {
	l.used.Store(now.UnixNano())
	sample, old := int64(now.Sub(start)), l.rtt.Load()
	switch {
	case old == 0:
		l.rtt.Store(sample)
	case sample < old:
		l.rtt.Store(old - (old-sample)/4)
	case !large:
		l.rtt.Store(old + (sample-old)/32)
	}
	if best := l.best.Load(); best == 0 || sample < best {
		l.best.Store(sample) // if two calls end at once, either may count
	}
	if l.silent.Load() != 0 {
		l.silent.Store(0)
	}
}

// lastUse returns when something was last sent to the peer or came from it. The caller holds the lock of the
// host.
func (l *link) lastUse() time.Time {
	at := time.Unix(0, l.used.Load())
	if l.stream != nil {
		if heard := l.stream.conn.Heard(); heard.After(at) {
			return heard
		}
	}
	return at
}

// lateness returns how long ago the deadline of a call was.
func lateness(ctx context.Context, hdr rpc.Header) time.Duration {
	end, ok := rpc.Deadline(ctx)
	if !hdr.Deadline.IsZero() && (!ok || hdr.Deadline.Before(end)) {
		end, ok = hdr.Deadline, true
	}
	if !ok {
		return 0
	}
	return time.Since(end)
}

// suspect decides after a failed call whether to give up the stream. A call that has ended long after its
// deadline proves nothing: this process was paused, and the answer may be waiting to be read. Nor does silence
// while large frames are on their way over a slow connection: the peer may not have got the question yet. If it
// takes no bytes at all, package rpc ends the connection.
func (h *Host) suspect(s *stream, err error, start time.Time, late time.Duration) {
	if s.conn.Err() != nil {
		h.drop(s)
		return
	}
	if !errors.Is(err, context.DeadlineExceeded) || late > overslept || s.conn.Heard().After(start) || time.Since(s.conn.Heard()) < silence || s.conn.Unsent() {
		return
	}
	if s.link.silent.Add(1) >= silentCalls {
		s.link.silent.Store(0)
		h.drop(s)
		// The connection below the stream is dead too, and would be used for the next stream.
		h.spawn(func() {
			_ = h.host.Network().ClosePeer(s.link.id)
			s.conn.Abort()
		})
	}
}

// streamTo returns the stream to a peer. If there is none, it opens one.
func (h *Host) streamTo(ctx context.Context, id peer.ID, deadline time.Time) (*stream, error) {
	// Nearly all calls find a stream here, under a lock that they share.
	h.mu.RLock()
	l := h.links[id]
	if l != nil && l.stream != nil && !h.closed {
		s := l.stream
		h.mu.RUnlock()
		return s, nil
	}
	h.mu.RUnlock()

	if !deadline.IsZero() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline)
		defer cancel()
	}
	d, err := h.startDial(id)
	if err != nil {
		return nil, err
	}
	select {
	case <-d.done:
		return d.stream, d.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// startDial starts an attempt to open a stream to a peer, or returns the one that is under way.
func (h *Host) startDial(id peer.ID) (*dial, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case h.closed:
		return nil, rpc.ErrClosed
	case id == h.host.ID():
		return nil, &rpc.Error{Code: rpc.CodeUnreachable, Message: "a peer does not call itself"}
	case id.Validate() != nil:
		return nil, &rpc.Error{Code: rpc.CodeUnreachable, Message: "no such peer"}
	}
	l := h.link(id)
	switch {
	case l.stream != nil: // a stream was opened in the meantime
		d := &dial{done: make(chan struct{}), stream: l.stream}
		close(d.done)
		return d, nil
	case l.dial != nil:
		return l.dial, nil
	case time.Now().Before(l.retryAt): // the last attempt failed a moment ago
		return nil, l.lastErr
	}
	d := &dial{done: make(chan struct{})}
	l.dial = d
	h.wg.Go(func() { h.open(l, d) })
	return d, nil
}

// link returns the link of a peer, and makes one if there is none. If there are too many, the one that was
// unused for longest makes room. The caller holds the lock.
func (h *Host) link(id peer.ID) *link {
	if l := h.links[id]; l != nil {
		return l
	}
	if len(h.links) >= 4*h.cfg.MaxPeers {
		var oldest *link
		for _, l := range h.links {
			if l.stream == nil && l.dial == nil && (oldest == nil || l.used.Load() < oldest.used.Load()) {
				oldest = l
			}
		}
		if oldest != nil {
			delete(h.links, oldest.id)
		}
	}
	l := &link{id: id, budget: rpc.NewBudget(h.cfg.MaxCalls, h.cfg.MaxBytes)}
	l.used.Store(time.Now().UnixNano())
	h.links[id] = l
	return l
}

// budgetOf returns the budget that bounds what a peer may ask for.
func (h *Host) budgetOf(id peer.ID) *rpc.Budget {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.link(id).budget
}

// streamOpened charges the budget of a peer for a stream that it opens. It blocks if the peer opens too
// many.
func (h *Host) streamOpened(id peer.ID) { h.budgetOf(id).Take(h.ctx, streamFrames, 0) }

// open makes the attempt d to open a stream.
func (h *Host) open(l *link, d *dial) {
	ctx, cancel := context.WithTimeout(h.ctx, h.cfg.DialTimeout)
	defer cancel()
	start := time.Now()
	s, err := h.newStream(ctx, l.id)
	if err == nil {
		h.adopt(l.id, s, h.host.ID())
		return
	}
	refused := errors.Is(err, errRefused) || errors.Is(err, syscall.ECONNREFUSED)
	err = h.dialError(l.id, start, err)
	h.mu.Lock()
	defer h.mu.Unlock()
	if l.dial != d {
		return // the peer has opened a stream in the meantime
	}
	l.retryAt = time.Now().Add(min(firstBackoff<<min(l.failures, 10), maxBackoff))
	l.failures++
	l.lastErr, l.refused = err, l.refused || refused
	l.settle(nil, err)
}

// settle finishes the attempt that is under way, if there is one. The caller holds the lock.
func (l *link) settle(s *stream, err error) {
	if d := l.dial; d != nil {
		l.dial = nil
		d.stream, d.err = s, err
		close(d.done)
	}
}

// accept takes a stream that another peer has opened.
func (h *Host) accept(s network.Stream) {
	h.adopt(s.Conn().RemotePeer(), s, s.Conn().RemotePeer())
}

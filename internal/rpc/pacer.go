package rpc

import (
	"cmp"
	"time"
)

const (
	// queueTarget is how long pieces should wait on their way, in buffers and routers. Small frames wait as long behind them.
	queueTarget = 60 * time.Millisecond
	// The bounds of the window, and its first size, in bytes.
	minWindow   = 4 << 10
	firstWindow = 16 << 10
	maxWindow   = 8 << 20
	// piecesPerWindow says how large a piece is.
	piecesPerWindow = 8
	minPiece        = 1 << 10
	// maxGain bounds the factor by which the window grows within a round trip.
	maxGain = 8
	// For probeTime of each probePeriod half of the window is used, so that queues drain and the bare delay shows. The periods
	// follow the wall clock, so all connections that share a line do that together.
	probePeriod = 5 * time.Second
	probeTime   = 300 * time.Millisecond
	// A window halves for each forgetTime without use, since the line may have changed.
	forgetTime = 10 * time.Second
)

// pacer decides how many bytes of large frames may be on their way: enough to fill the line, and so few that they wait for
// queueTarget only. Like LEDBAT (RFC 6817) it goes by the delay in one direction, so that traffic in the other one does not
// count. It does no I/O, and the lock of its Conn guards it.
type pacer struct {
	window  int     // bytes
	flying  int     // bytes in sent
	unasked int     // bytes of whole frames since the last piece, whose acknowledgement will cover them
	sent    []piece // not acknowledged yet, the oldest first
	acked   uint64  // pieces

	trip   time.Duration // the round trip without queues; 0: unknown
	base   time.Duration // the delay to the other side without queues, plus the difference of the two clocks
	probed int64         // the last period in which base was measured anew
	last   time.Time     // when the last acknowledgement came
	full   time.Time     // when a piece last showed that the line is full
	used   time.Time     // when there was last something to send
}

// piece is what a pacer remembers of a piece.
type piece struct {
	at     time.Time
	bytes  int
	flying int   // bytes on their way, with this piece
	probe  int64 // the period in whose probe it was sent; 0: in none
}

// probeAt returns the number of the period if a probe is under way, and else 0.
func probeAt(now time.Time) int64 {
	if n := now.UnixNano(); n%int64(probePeriod) < int64(probeTime) {
		return n / int64(probePeriod)
	}
	return 0
}

// pieceSize returns the size of the next piece, in bytes.
func (p *pacer) pieceSize(now time.Time) int {
	if idle := now.Sub(p.used); idle >= forgetTime {
		p.window = max(p.window>>min(idle/forgetTime, 30), firstWindow)
		p.unasked = 0
	}
	p.used = now
	return max(p.window/piecesPerWindow, minPiece)
}

// fits reports whether n more bytes may be sent now.
func (p *pacer) fits(n int, now time.Time) bool {
	if probeAt(now) != 0 {
		return p.flying+n <= p.window/2
	}
	return p.flying+n <= p.window
}

// spares reports whether a frame of n bytes may go whole, without an acknowledgement of its own, and if so counts it. On a
// fast line most frames may.
func (p *pacer) spares(n int, now time.Time) bool {
	if size := p.pieceSize(now); p.unasked+n > 2*size || !p.fits(p.unasked+n, now) {
		return false
	}
	p.unasked += n
	return true
}

// send notes that a piece of n bytes is sent.
func (p *pacer) send(n int, now time.Time) {
	n, p.unasked = n+p.unasked, 0
	p.flying += n
	p.sent = append(p.sent, piece{at: now, bytes: n, flying: p.flying, probe: probeAt(now)})
}

// acknowledge notes that count pieces have arrived in all. The last of them did so at arrived, by the other side's clock. It
// reports false if that is no news, or more than was sent.
func (p *pacer) acknowledge(count uint64, arrived, now time.Time) bool {
	if count <= p.acked || count-p.acked > uint64(len(p.sent)) {
		return false
	}
	var s piece
	for ; p.acked < count; p.acked++ {
		s, p.sent = p.sent[0], p.sent[1:]
		p.flying -= s.bytes
	}
	trip := max(now.Sub(s.at), time.Microsecond)
	queue := p.queueing(s, arrived.Sub(s.at), trip, now)
	// The line carried s.flying within trip. It is to carry as much within a trip that has the target in place of the queue.
	gain := float64(max(trip-queue, 0)+queueTarget) / float64(trip)
	if queue > queueTarget/2 {
		p.full = now
	} else if now.Sub(p.full) > probeTime+2*trip { // longer than a probe keeps the queue empty
		gain = max(gain, 2)
	}
	// The small addend lets connections that share a line approach equal shares.
	switch want := int(float64(s.flying)*min(gain, maxGain)) + minPiece/2; {
	case want > p.window:
		p.window = min(want, maxWindow)
	case queue > queueTarget && s.probe == 0:
		p.window = max(want, p.window-s.bytes/2, minWindow)
	}
	return true
}

// queueing returns how long a piece has waited in queues. delay is its time to the other side, by two clocks that need not agree.
func (p *pacer) queueing(s piece, delay, trip time.Duration, now time.Time) time.Duration {
	switch {
	case s.probe != 0 && s.probe != p.probed: // the route may have changed, or the traffic of others
		p.probed, p.base, p.trip = s.probe, delay, trip
	case s.at.Sub(p.last) >= time.Second: // the clocks have drifted since
		p.base = delay - max(trip-cmp.Or(p.trip, trip), 0)
	}
	p.base, p.trip, p.last = min(p.base, delay), min(cmp.Or(p.trip, trip), trip), now
	return delay - p.base
}

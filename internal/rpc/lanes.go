package rpc

import (
	"bytes"
	"slices"
	"time"

	"github.com/chorus-net/chorus/internal/wire/pb"
)

// How large frames are sent.
//
// A large frame does not go into the queue of the connection, where small frames would wait behind it. It waits in a lane. The
// lanes take turns to put a piece of their first frame into the queue, as far as the pacer allows.
const (
	// LargePayload is the size in bytes above which a payload makes a large frame.
	LargePayload = 16 << 10
	// bulkPayload is the size from which on a request or a reply takes laneBulk, so that it does not hold up shorter ones.
	bulkPayload = 128 << 10

	laneCalls = 0
	laneBulk  = 1
	laneCasts = 2 // and the next one
	lanes     = 4

	// tellEvery is the least time between two reports of progress within this process, and noticeEvery between two to the
	// other side.
	tellEvery   = 100 * time.Millisecond
	noticeEvery = Grace / 4
)

// sendMode says how a connection sends large frames.
type sendMode uint8

const (
	modeUnknown sendMode = iota // they wait for the other side's hello
	modePieces
	modeWhole // on a control socket, to a peer that knows no pieces, and while the connection is being closed
)

// outbound is a frame in a lane.
type outbound struct {
	kind     pb.Kind
	call     uint64
	method   uint32
	shard    uint32
	head     []byte    // the frame up to its payload; nil once a piece was sent
	rest     []byte    // what is left of the payload; of a request it is the caller's memory
	held     int       // bytes of rest that count towards Conn.held
	progress Progress  // of a cast; nil: nobody wants to know
	noticed  time.Time // of a reply: when the caller was last told that it is coming
}

func isAnswer(kind pb.Kind) bool { return kind == pb.Kind_KIND_REPLY || kind == pb.Kind_KIND_ERROR }

// laneFor returns the lane for a frame that consists of outEnv and n bytes, or -1 if it goes into the queue. The caller holds the
// lock.
func (c *Conn) laneFor(n int) int {
	env := &c.outEnv
	if c.mode == modeWhole || n <= LargePayload && (c.waiting == 0 || env.Kind != pb.Kind_KIND_CAST) {
		return -1
	}
	if c.mode == modePieces && c.waiting == 0 && c.pacer.spares(n, time.Now()) {
		return -1
	}
	if env.Kind != pb.Kind_KIND_CAST {
		if n < bulkPayload {
			return laneCalls
		}
		return laneBulk
	}
	// Casts of one method share a lane. A small one stays behind those for its shard, and passes all others.
	for i := laneCasts; i < lanes; i++ {
		if slices.ContainsFunc(c.lanes[i], func(o *outbound) bool { return o.method == env.Method && (n > LargePayload || o.shard == env.Shard) }) {
			return i
		}
	}
	switch {
	case n <= LargePayload:
		return -1
	case len(c.lanes[laneCasts]) == 0:
		return laneCasts
	}
	return laneCasts + 1
}

// enterLane puts a frame that consists of outEnv and the payload into a lane. The caller holds the lock.
func (c *Conn) enterLane(lane int, payload []byte, progress Progress) {
	env, now := &c.outEnv, time.Now()
	o := &outbound{kind: env.Kind, call: env.Call, method: env.Method, shard: env.Shard, head: appendHead(nil, env, len(payload)), rest: payload, progress: progress}
	if isAnswer(o.kind) && (c.waiting > 0 || len(payload) > c.pacer.pieceSize(now)) {
		c.notice(o.call, &o.noticed, now) // before the caller asks another peer for the same
	}
	c.lanes[lane] = append(c.lanes[lane], o)
	c.waiting++
	c.pump(now)
	// The caller of a request waits, and takes the frame out of its lane if it stops waiting. All others reuse their memory.
	if o.kind != pb.Kind_KIND_REQUEST {
		o.rest = bytes.Clone(o.rest)
		c.hold(o, len(o.rest))
	}
}

// hold sets how many bytes of a frame count as held. The caller holds the lock.
func (c *Conn) hold(o *outbound, n int) {
	c.held += n - o.held
	if isAnswer(o.kind) {
		c.cfg.Budget.replies.Add(int64(n - o.held))
	}
	o.held = n
}

// pump moves pieces from the lanes into the queue, as many as may be sent now. The caller holds the lock, and sees to it that the
// queue is written.
func (c *Conn) pump(now time.Time) {
	for c.waiting > 0 && c.mode != modeUnknown && c.usable() == nil {
		for len(c.lanes[c.turn]) == 0 {
			c.turn = (c.turn + 1) % lanes
		}
		o := c.lanes[c.turn][0]
		n := len(o.rest)
		if c.mode == modePieces {
			c.watch()
			// The bound of the queue holds even if the other side acknowledges what it has not read.
			if n = min(n, c.pacer.pieceSize(now)); !c.pacer.fits(n, now) || c.queued > c.cfg.MaxQueue/2 {
				return
			}
		}
		// TLS and yamux hand on a write only when all of it has arrived. Pieces that shared one would be acknowledged together, and
		// the line would stand still meanwhile.
		if last := len(c.queue) - 1; c.mode == modePieces && last >= 0 && len(*c.queue[last])+n > c.pacer.pieceSize(now) {
			c.addChunk(frameOverhead + len(o.head) + n)
		}
		chunk := c.openChunk(frameOverhead + len(o.head) + n)
		before := len(*chunk)
		if c.mode == modePieces || o.head == nil {
			*chunk = appendPieceHead(*chunk, c.turn, len(o.head)+n)
			c.pacer.send(n, now)
		}
		*chunk = append(append(*chunk, o.head...), o.rest[:n]...)
		c.count(o.kind, len(*chunk)-before)
		o.head, o.rest = nil, o.rest[n:]
		c.hold(o, min(o.held, len(o.rest)))
		if len(o.rest) == 0 {
			c.leaveLane(c.turn, 0)
		}
		c.turn = (c.turn + 1) % lanes
	}
}

// leaveLane takes frame i out of a lane. The caller holds the lock.
func (c *Conn) leaveLane(lane, i int) {
	c.hold(c.lanes[lane][i], 0)
	c.lanes[lane] = slices.Delete(c.lanes[lane], i, i+1)
	c.waiting--
}

// withdraw drops what is left of the request or the answer of a call, and reports whether anything was. The caller holds the lock.
func (c *Conn) withdraw(call uint64, answer bool) bool {
	for lane := 0; c.waiting > 0 && lane < laneCasts; lane++ {
		i := slices.IndexFunc(c.lanes[lane], func(o *outbound) bool { return o.call == call && isAnswer(o.kind) == answer })
		if i < 0 {
			continue
		}
		if c.lanes[lane][i].head == nil && c.usable() == nil { // the other side has its first pieces
			chunk := c.openChunk(frameOverhead)
			*chunk = appendPieceHead(*chunk, lane, 0)
			c.queued += frameOverhead
			c.startFlush()
		}
		c.leaveLane(lane, i)
		c.space.Broadcast()
		return true
	}
	return false
}

// dropLanes drops all frames that wait in lanes. The caller holds the lock.
func (c *Conn) dropLanes() {
	for lane := range c.lanes {
		for len(c.lanes[lane]) > 0 {
			c.leaveLane(lane, len(c.lanes[lane])-1)
		}
	}
}

// setMode decides how large frames are sent from now on, and sends what has waited for that. The caller holds the lock.
func (c *Conn) setMode(m sendMode) {
	if c.mode != modeWhole {
		c.mode = m
		c.pump(time.Now())
		c.startFlush()
	}
}

// acknowledged handles an acknowledgement: it sends further pieces, and tells those who wait for frames in the lanes that these
// move. It reports false if the acknowledgement makes no sense.
func (c *Conn) acknowledged(env *pb.Envelope) bool {
	now := time.Now()
	c.mu.Lock()
	if c.pacer.acked == 0 && c.cfg.RoundTrip != nil {
		c.pacer.trip = c.cfg.RoundTrip()
	}
	if !c.pacer.acknowledge(env.Call, c.began.Add(time.Duration(env.Epoch)*time.Microsecond), now) {
		c.mu.Unlock()
		return false
	}
	c.still = 0
	var casts []Progress
	if now.Sub(c.told) >= tellEvery {
		c.told, casts = now, c.tell(now)
	}
	c.pump(now)
	c.startFlush()
	c.mu.Unlock()
	for _, p := range casts {
		p.Moved()
	}
	return true
}

// tell reports progress to the callers of all requests and answers in the lanes. It returns who is to be told for the casts. The
// caller holds the lock.
func (c *Conn) tell(now time.Time) (casts []Progress) {
	for _, lane := range c.lanes {
		for _, o := range lane {
			switch {
			case o.kind == pb.Kind_KIND_REQUEST:
				c.renew(o.call, now)
			case isAnswer(o.kind):
				c.notice(o.call, &o.noticed, now)
			case o.progress != nil && !slices.Contains(casts, o.progress):
				casts = append(casts, o.progress)
			}
		}
	}
	return casts
}

// notice tells the other side that its call makes progress, unless it was told at last, a moment ago. The caller holds the lock.
func (c *Conn) notice(call uint64, last *time.Time, now time.Time) {
	if now.Sub(*last) >= noticeEvery {
		*last = now
		c.signal(&pb.Envelope{Kind: pb.Kind_KIND_PROGRESS, Call: call})
	}
}

// signal queues a frame without a payload, unless the other side has left far too much unread. The caller holds the lock.
func (c *Conn) signal(env *pb.Envelope) {
	if c.usable() == nil && c.queued < 2*c.cfg.MaxQueue {
		c.enqueueFrame(env, nil)
	}
}

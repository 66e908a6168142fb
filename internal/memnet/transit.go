package memnet

import (
	"bytes"
	"time"
)

const (
	// farWindow is how many bytes may be on a path with lines, or unread at its end. Linux lets a window grow about that far.
	farWindow = 6 << 20
	// queueTime is how much a send buffer holds beyond a round trip. It stands for the queue of a router, too.
	queueTime = 200 * time.Millisecond
	// segmentTime is how long a connection has a line before the next one gets its turn.
	segmentTime = 4 * time.Millisecond
	packet      = 1400
)

// transit holds the bytes of a pipe that were written and have not arrived. The pipe's lock guards it.
type transit struct {
	path    path
	unsent  bytes.Buffer
	sending bool      // a segment occupies the lines
	flying  []segment // in the order of arrival
	flown   int       // bytes in flying
}

type segment struct {
	due  time.Time
	data []byte
}

func (t *transit) underWay() int { return t.unsent.Len() + t.flown }

// take accepts as much of b as there is room for, under the lock.
func (p *pipe) take(b []byte) int {
	if len(p.path) == 0 && p.underWay() == 0 {
		n := max(min(window-p.buf.Len(), len(b)), 0)
		p.buf.Write(b[:n])
		return n
	}
	buffer := p.path.bytesIn(2*p.path.sum().Delay+queueTime, 64<<10, 2*window)
	taken := 0
	for taken < len(b) && p.unsent.Len() < buffer {
		n := min(buffer-p.unsent.Len(), len(b)-taken)
		p.unsent.Write(b[taken : taken+n])
		taken += n
		p.send()
	}
	return taken
}

// send puts the next segment on the lines, under the lock. When that has been sent, it goes on.
func (p *pipe) send() {
	size := min(p.unsent.Len(), farWindow-p.flown-p.buf.Len())
	if size <= 0 || p.sending || p.cut || p.readerGone {
		return
	}
	data := bytes.Clone(p.unsent.Next(min(size, p.path.bytesIn(segmentTime, packet, farWindow))))
	now := time.Now()
	sent := now
	for _, l := range p.path {
		sent = later(sent, l.carry(now, len(data)))
	}
	due := sent.Add(p.path.sum().Delay)
	if len(p.flying) > 0 { // the delay may have become shorter
		due = later(due, p.flying[len(p.flying)-1].due)
	}
	p.flying, p.flown = append(p.flying, segment{due, data}), p.flown+len(data)
	time.AfterFunc(due.Sub(now), p.arrive)
	if p.sending = sent.After(now); p.sending {
		time.AfterFunc(sent.Sub(now), p.sendNext)
	}
}

func (p *pipe) sendNext() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sending = false
	p.send()
	p.change()
}

// arrive hands the segments that are due to the reader.
func (p *pipe) arrive() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for now := time.Now(); len(p.flying) > 0 && !p.flying[0].due.After(now); p.flying = p.flying[1:] {
		p.buf.Write(p.flying[0].data)
		p.flown -= len(p.flying[0].data)
		p.flying[0] = segment{}
	}
	p.change()
}

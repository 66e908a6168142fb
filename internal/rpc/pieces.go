package rpc

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/chorus-net/chorus/internal/wire/pb"
)

// inbound is a frame of which some pieces have arrived.
type inbound struct {
	body  []byte
	size  int // of the whole body; 0: no frame is arriving in this lane
	began time.Time
}

// readPiece takes in the body of a frame of formatPiece, and handles the frame that it completes.
func (c *Conn) readPiece(piece []byte, owned bool) error {
	if len(piece) < 2 || piece[1] >= lanes {
		return fmt.Errorf("%w: a piece without a lane", errFrame)
	}
	lane, data, now := piece[1], piece[2:], time.Now()
	in := &c.arriving[lane]
	if len(data) == 0 { // the sender has withdrawn the frame
		c.account(len(in.body))
		*in = inbound{}
		c.expect(lane, time.Time{})
		return nil
	}
	if in.size == 0 {
		if len(data) <= lengthBytes {
			return fmt.Errorf("%w: a first piece of %d bytes", errFrame, len(data))
		}
		in.size, in.began, data = int(binary.BigEndian.Uint32(data)), now, data[lengthBytes:]
	}
	have := len(in.body) + len(data)
	if have > in.size || in.size > c.cfg.MaxFrame {
		return fmt.Errorf("%w: pieces of %d bytes for a frame of %d, bound is %d", errFrame, have, in.size, c.cfg.MaxFrame)
	}
	body := data
	if len(data) < in.size {
		if have > cap(in.body) { // memory grows with the bytes that have come, as in readLarge
			in.body = append(make([]byte, 0, min(in.size, max(8*have, firstLarge))), in.body...)
		}
		in.body = append(in.body, data...)
		body, owned = in.body, true
	}
	c.arrived++
	c.mu.Lock()
	c.signal(&pb.Envelope{Kind: pb.Kind_KIND_ACK, Call: c.arrived, Epoch: uint64(now.Sub(c.began) / time.Microsecond)})
	c.mu.Unlock()
	if have < in.size {
		c.pieced.Store(int64(now.Sub(c.began)))
		// Lanes and connections share a line, so a frame in pieces may be slower than a whole one.
		c.expect(lane, in.began.Add(2*c.cfg.WriteTimeout+8*TravelTime(have)))
		if len(piece) < minPiece { // only a last piece has a reason to be so small
			c.account(len(piece))
		}
		return nil
	}
	*in = inbound{}
	c.expect(lane, time.Time{})
	return c.handleFrame(body, owned)
}

// expect sets the time by which the next piece of a lane must arrive. Zero means that none is expected.
func (c *Conn) expect(lane byte, by time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.due[lane] = by; !by.IsZero() {
		c.watch()
	}
}

// inTransit reports whether pieces are on their way in either direction, or wait for that. The caller holds the lock.
func (c *Conn) inTransit() bool {
	return c.waiting > 0 || c.pacer.flying > 0 || c.due != [lanes]time.Time{}
}

// watchChecks is how often checkPieces runs within WriteTimeout.
const watchChecks = 10

// watch makes sure that checkPieces runs. The caller holds the lock.
func (c *Conn) watch() {
	if c.watchdog == nil && c.err == nil {
		c.watchdog = time.AfterFunc(c.cfg.WriteTimeout/watchChecks, c.checkPieces)
	}
}

// checkPieces ends the connection if pieces have stopped moving. It counts its own runs and not the time, which goes on while
// this process is paused.
func (c *Conn) checkPieces() {
	now := time.Now()
	c.mu.Lock()
	why := ""
	if c.still++; c.pacer.flying == 0 {
		c.still = 0
	} else if c.still > watchChecks {
		why = "the other side takes no bytes"
	}
	for _, by := range c.due {
		if !by.IsZero() && now.After(by) {
			why = "a frame comes too slowly"
		}
	}
	c.watchdog = nil
	c.pump(now) // in case a full queue has held it up
	c.startFlush()
	if c.inTransit() {
		c.watch()
	}
	c.mu.Unlock()
	if why != "" {
		c.fail(&Error{Code: CodeConnLost, Message: why})
	}
}

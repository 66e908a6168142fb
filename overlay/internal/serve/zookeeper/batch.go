package zookeeper

import (
	"encoding/binary"
	"errors"
	"time"

	"github.com/chorus-net/chorus/store/mvcc"
)

const (
	// maxBatch bounds the pipelined writes that become one transaction, and maxBatchBytes their size.
	maxBatch      = 24
	maxBatchBytes = 1 << 20
	// maxUnderWay bounds a connection's batches in flight.
	maxUnderWay = 4
	// headStart is how long the next batch waits for the answer to the previous one. Transactions that are sent together may be
	// reordered, and must then be sent again.
	headStart = time.Millisecond
)

// batch holds pipelined writes, which a client has sent without waiting for answers. They must take effect in order. They
// become one transaction if possible, and otherwise run one by one.
//
// If more writes wait, further batches are sent before the first is answered, and may be reordered on their way. So each
// transaction puts its batch's number into a key of the session, and requires that key to hold the previous number. A batch
// that arrives too early fails, and is sent again.
type batch struct {
	requests []request
	counted  bool   // it has sequential nodes, whose numbers depend on earlier writes
	number   []byte // the value for the session's key; nil if no batch may follow until this one is answered
	after    []byte // the previous batch's number, if that was still in flight; else nil

	done     chan struct{} // closed when there are results; nil if the batch was not sent as one transaction
	results  []done
	revision int64
	err      error
}

// link makes the batch's transaction t depend on the previous batch, and lets the next one depend on it.
func (b *batch) link(t *mvcc.Txn, session int64) {
	key := orderKey(session)
	if b.after != nil {
		t.If = append(t.If, mvcc.Compare{Key: key, Target: mvcc.TargetValue, Value: b.after})
	}
	if b.number != nil {
		t.Then = append(t.Then, mvcc.Op{Put: &mvcc.Put{Key: key, Value: b.number, Lease: session}})
	}
}

// writes answers a write, and the writes that follow it in the queue. next is a request that was taken from the queue, and that
// the caller must answer.
func (c *conn) writes(frame []byte) (next []byte, err error) {
	var sent []*batch // not answered yet, in order
	for {
		b, next := c.gather(frame)
		if b.counted {
			if err := c.finish(&sent, 0); err != nil {
				return nil, err
			}
		}
		if err := firstOf(c.flush(), c.renew()); err != nil { // finished answers need not wait for these writes
			return nil, err
		}
		c.begin(b, sent)
		sent = append(sent, b)
		// Start the next batch before this one is answered, if it would be full.
		more := func() bool { return next == nil && b.number != nil && len(c.frames) >= c.batch }
		if more() && b.done != nil {
			select {
			case <-b.done:
			case <-time.After(headStart):
			}
		}
		for len(sent) > 0 && (!more() || len(sent) >= maxUnderWay || sent[0].isDone()) {
			if err := c.finish(&sent, len(sent)-1); err != nil {
				return nil, err
			}
		}
		if len(sent) == 0 {
			return next, nil
		}
		frame = <-c.frames // does not block
		c.took(frame)
		op := (&decoder{b: frame}).header().op
		if !isWrite(op) {
			return frame, c.finish(&sent, 0)
		}
		c.countRequest(op)
	}
}

// gather makes a batch of a write and the queued writes after it. It stops at a request that is not a write, is malformed, or
// repeats a path of the batch, and returns that as next. Sequential nodes may repeat a path, since their numbers differ.
// A setACL stays alone, so that each event has one list to be judged by.
func (c *conn) gather(frame []byte) (b *batch, next []byte) {
	r := parseWrite(frame)
	b = &batch{requests: []request{r}, counted: r.write.sequential}
	if r.op == opSetACL {
		return b, nil
	}
	size, paths := len(frame), map[string]bool{r.write.path: true}
	for r.err == nil && len(b.requests) < c.batch {
		select {
		case frame = <-c.frames:
		default:
			return b, nil
		}
		if frame == nil { // there will be no more
			return b, nil
		}
		c.took(frame)
		r = parseWrite(frame)
		size += len(frame)
		if !isWrite(r.op) || r.op == opCheck || r.op == opSetACL || r.err != nil || paths[r.write.path] && !r.write.sequential || size > maxBatchBytes {
			return b, frame
		}
		c.countRequest(r.op)
		paths[r.write.path] = true
		b.requests, b.counted = append(b.requests, r), b.counted || r.write.sequential
	}
	if r.err == nil && !b.counted {
		c.batches++
		b.number = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, c.session.at), c.batches)
	}
	return b, nil
}

// begin sends a batch as one transaction, linked to the batches before. It leaves a single write to answerBatch.
func (c *conn) begin(b *batch, before []*batch) {
	if len(b.requests) == 1 {
		return
	}
	if len(before) > 0 {
		b.after = before[len(before)-1].number
	}
	b.done = make(chan struct{})
	c.server.running.Go(func() {
		defer close(b.done)
		defer c.server.Panics.Catch("zookeeper", &b.err)
		b.results, b.revision, b.err = c.try(c.ctx, b.writes(), true, b)
	})
}

// isDone reports whether there are results.
func (b *batch) isDone() bool {
	select {
	case <-b.done:
		return true
	default:
		return false
	}
}

func (b *batch) writes() []write {
	ws := make([]write, len(b.requests))
	for i := range b.requests {
		ws[i] = b.requests[i].write
	}
	return ws
}

// finish answers the oldest batches, until only left remain.
func (c *conn) finish(sent *[]*batch, left int) error {
	for len(*sent) > left {
		b := (*sent)[0]
		*sent = (*sent)[1:]
		if err := c.answerBatch(b); err != nil {
			return err
		}
	}
	return nil
}

// answerBatch waits for a batch, and answers its writes. If the transaction failed, it runs them one by one, so that each gets
// its own result.
func (c *conn) answerBatch(b *batch) error {
	if b.done != nil {
		<-b.done
		if b.after != nil && errors.Is(b.err, errContended) { // perhaps only because the previous batch failed
			b.after, b.number = nil, nil
			b.results, b.revision, b.err = c.try(c.ctx, b.writes(), true, b)
		}
		if b.err == nil {
			b.err = c.settle(b.revision)
		}
		if b.err == nil {
			c.batch = min(2*c.batch, maxBatch)
			for i := range b.requests {
				if err := c.answerWrite(&b.requests[i], &b.results[i], b.revision, nil); err != nil {
					return err
				}
			}
			return nil
		}
		var known code
		if !errors.Is(b.err, errContended) && !errors.As(b.err, &known) { // the outcome is unknown
			return b.err
		}
		c.batch = max(c.batch/2, 2)
	}
	for i := range b.requests {
		if err := c.writeAlone(&b.requests[i]); err != nil {
			return err
		}
	}
	return nil
}

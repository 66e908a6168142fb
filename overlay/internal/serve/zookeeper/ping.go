package zookeeper

import (
	"errors"
	"time"

	"github.com/chorus-net/chorus/store/mvcc"
)

// heard is called for each request that was read. It passes a ping to keepAlive, and then returns true. For other requests it wakes
// keepAlive only if run is late with the renewal.
func (c *conn) heard(frame []byte) (ping bool) {
	d := decoder{b: frame}
	if ping = d.header() == (header{xidPing, opPing}) && d.err == nil; ping {
		c.pings.Add(1)
	}
	if ping || c.sinceRenewal() > 2*c.session.timeout/renewals {
		select {
		case c.alive <- struct{}{}:
		default:
		}
	}
	return ping
}

// keepAlive renews the session and answers pings until the connection ends, so that neither waits for a long request.
//
// An answer makes the client trust its session for another timeout, so it follows the renewal. A client at a peer that is cut off
// gets none, and moves on before its session can expire.
func (c *conn) keepAlive() (err error) {
	defer c.server.Panics.Catch("zookeeper", &err)
	for err == nil {
		select {
		case <-c.alive:
		case <-c.ctx.Done():
			return c.ctx.Err()
		}
		pings, began := c.pings.Swap(0), time.Now()
		for err = c.renew(); pings > 0 && err == nil; pings-- {
			err = c.answerPing(began)
		}
	}
	return err
}

// answerPing repeats the zxid of the last answer, so the client learns of no change before its event.
func (c *conn) answerPing(began time.Time) error {
	c.sending.Lock()
	defer c.sending.Unlock()
	c.countReceived(opPing)
	c.countSent(xidPing, c.answered, began)
	var e encoder
	e.int(xidPing)
	e.long(c.answered)
	e.int(int32(codeOK))
	return firstOf(c.put(e.b), c.out.Flush())
}

func (c *conn) sinceRenewal() time.Duration {
	return time.Since(c.opened) - time.Duration(c.renewed.Load())
}

// renew renews the session's lease if that is due, see renewals. Each request calls it, from any goroutine.
func (c *conn) renew() error {
	if c.sinceRenewal() < c.session.timeout/renewals {
		return nil
	}
	began := time.Since(c.opened)
	if _, err := c.server.Service.Renew(c.ctx, c.server.Namespace, c.session.id); err != nil {
		if errors.Is(err, mvcc.ErrLeaseNotFound) {
			return errExpired
		}
		return err
	}
	c.renewed.Store(int64(began))
	return nil
}

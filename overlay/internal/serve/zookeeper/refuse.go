package zookeeper

import (
	"io"
	"time"
)

// refuse answers a client that cannot authenticate. ZooKeeper's handshake has no error, and a client whose connection is just
// closed retries for ever. So it gets a session that is not stored, and its requests fail with NoAuth.
func (c *conn) refuse(first []byte, in io.Reader) error {
	h, err := decodeHello(first)
	if err != nil || h.id != 0 {
		return err // a client must not believe that its real session is kept alive here
	}
	c.session = session{id: int64(random()>>1) | 1, timeout: min(max(h.timeout, minTimeout), maxTimeout)}
	if err := c.greet(h.hasReadOnly); err != nil {
		return err
	}
	for { // until Server.strangers closes the connection
		_ = c.net.SetReadDeadline(time.Now().Add(c.session.timeout))
		frame, err := readFrame(in)
		if err != nil {
			return err
		}
		d := decoder{b: frame}
		request, result := d.header(), codeNoAuth
		c.countRequest(request.op)
		switch request.op {
		case opPing, opClose:
			result = codeOK
		case opAuth:
			result = codeAuthFailed
		default:
		}
		if err := firstOf(d.err, c.reply(request.xid, 0, result, nil), c.flush()); err != nil || request.op == opClose {
			return err
		}
	}
}

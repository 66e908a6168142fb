package zookeeper

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/chorus-net/chorus/store/mvcc"
)

// header is what each request begins with.
type header struct {
	xid int32 // the answer has the same
	op  opcode
}

func (d *decoder) header() header { return header{d.int(), opcode(d.int())} }

// serve answers a request. next is one that it has taken from the queue and not answered. An error ends the connection.
func (c *conn) serve(frame []byte) (next []byte, err error) {
	d := decoder{b: frame}
	h := d.header()
	c.countRequest(h.op)
	if d.err != nil {
		return nil, d.err
	}
	if h.op == opSASL {
		return nil, c.refuseSASL(h.xid)
	}
	if !c.allowed && h.op != opAuth && h.op != opPing && h.op != opClose {
		return nil, c.reply(h.xid, c.seen, codeNoAuth, nil)
	}
	if isWrite(h.op) && h.op != opCheck {
		return c.writes(frame)
	}
	var e encoder
	revision, err := c.answer(h.op, &d, &e)
	if errors.Is(err, errMalformed) || err == nil && d.err != nil {
		err = codeMarshalling
	}
	if errors.Is(err, errLongAnswer) {
		c.warn("read is refused", err, "read fewer nodes at once, or spread the children over several parents")
	}
	if err := c.reply(h.xid, max(revision, c.seen), err, e.b); err != nil {
		return nil, err
	}
	switch {
	case h.op == opClose:
		return nil, errClosed
	case errors.Is(err, codeAuthFailed):
		return nil, err
	}
	return nil, nil
}

var errClosed = errors.New("closed by the client")

// answer carries out a request that changes no node, or several at once, and returns the revision that the answer shows.
func (c *conn) answer(op opcode, d *decoder, e *encoder) (int64, error) {
	switch op {
	case opPing:
		return 0, nil
	case opAuth:
		return 0, c.authenticate(d)
	case opClose:
		return c.close()
	case opMulti:
		return c.multi(d, e)
	case opMultiRead:
		return c.multiRead(d, e)
	case opSync:
		path := d.string()
		if err := firstOf(d.err, checkPath(path, false)); err != nil {
			return 0, err
		}
		e.string(path)
		status, err := c.server.Service.Status(c.ctx, c.server.Namespace)
		return status.Revision, err
	case opSetWatches, opSetWatches2:
		return c.setWatches(d, op == opSetWatches2)
	case opAddWatch:
		return c.addWatch(d, e)
	case opCheckWatches, opRemoveWatches:
		return 0, c.removeWatches(d, op == opRemoveWatches)
	case opGetEphemerals:
		return c.ephemerals(d, e)
	case opWhoAmI:
		c.who.whoAmI(e)
		return 0, nil
	default:
		return c.read(op, d, e)
	}
}

// close ends the session, and with it its ephemeral nodes.
func (c *conn) close() (int64, error) {
	res, err := c.server.Service.Do(c.ctx, mvcc.Command{Namespace: c.server.Namespace, Revoke: c.session.id})
	if errors.Is(res.Err, mvcc.ErrLeaseNotFound) {
		res.Err = nil
	}
	return res.Revision, errors.Join(err, res.Err)
}

// abandon ends the session of a client that never authenticated, unless the session has moved to another connection. It deletes
// the session's key first, so that nobody can resume it, and then revokes the lease.
func (c *conn) abandon() {
	res, err := c.server.Service.Do(c.ctx, mvcc.Command{Namespace: c.server.Namespace, Txn: &mvcc.Txn{
		If:   []mvcc.Compare{c.session.isHere()},
		Then: []mvcc.Op{{Delete: &mvcc.Delete{Key: sessionKey(c.session.id)}}},
	}})
	if err == nil && res.Err == nil && res.Succeeded {
		_, _ = c.close()
	}
}

// ephemerals answers with the session's ephemeral nodes.
func (c *conn) ephemerals(d *decoder, e *encoder) (int64, error) {
	prefix := d.string() // it need not be a path
	if d.err != nil {
		return 0, d.err
	}
	_, _, keys, err := c.server.Service.TimeToLive(c.ctx, c.server.Namespace, c.session.id)
	if errors.Is(err, mvcc.ErrLeaseNotFound) {
		return 0, codeSessionExpired
	}
	var paths []string
	for _, key := range keys {
		if path := nodePath(key); path != "" && strings.HasPrefix(path, prefix) {
			paths = append(paths, path)
		}
	}
	e.strings(paths)
	return 0, err
}

// look calls fn with a view that is no older than what the client has seen, and returns its revision. It first sends all events
// through that revision.
//
// If kinds is not 0, it adds those watches of path at that revision. It removes them if fn returns an error other than kept,
// which lets exists watch a missing node.
func (c *conn) look(path string, kinds watchKind, kept error, fn func(v *view) error) (int64, error) {
	var added watchKind
	for {
		// Without watches, any replica that is new enough will do. With them, the view is at the feed's revision.
		v := view{server: c.server, who: &c.who, local: c.net.LocalAddr(), least: c.seen, memory: &c.memory}
		if kinds != 0 || c.watches() {
			var refused error
			told, err := c.server.feed.at(c.ctx, c.seen, func() {
				if kinds != 0 {
					var more watchKind
					more, refused = c.watch(path, kinds)
					added |= more
				}
			})
			if err := firstOf(err, refused, c.tell(told)); err != nil {
				return told, err
			}
			v.revision = told
		}
		err := fn(&v)
		if errors.Is(err, mvcc.ErrCompacted) && sleep(c.ctx, 10*time.Millisecond) {
			continue // the feed lags far behind
		}
		if err != nil && added != 0 && !errors.Is(err, kept) {
			_, _ = c.server.feed.at(c.ctx, 0, func() { c.unwatch(path, added) })
		}
		return v.revision, err
	}
}

// watches reports whether the client has watches or queued events.
func (c *conn) watches() bool {
	c.server.feed.mu.Lock()
	defer c.server.feed.mu.Unlock()
	return len(c.watched) > 0 || len(c.notices) > 0
}

// read answers a request for what is known of a node.
func (c *conn) read(op opcode, d *decoder, e *encoder) (int64, error) {
	path := d.string()
	var kinds watchKind
	var kept error
	switch op {
	case opExists:
		kinds, kept = watchData, codeNoNode
	case opGetData:
		kinds = watchData
	case opGetChildren, opGetChildren2:
		kinds = watchChildren
	case opGetACL, opGetAllChildrenNumber:
	default:
		return 0, codeUnimplemented
	}
	if kinds != 0 && !d.bool() {
		kinds = 0
	}
	if err := firstOf(d.err, checkPath(path, false)); err != nil {
		return 0, err
	}
	return c.look(path, kinds, kept, func(v *view) error {
		e.b = e.b[:0]
		return v.answer(c.ctx, op, path, e)
	})
}

// answer writes the answer to a request for what is known of a node.
func (v *view) answer(ctx context.Context, op opcode, path string, e *encoder) error {
	if op == opGetAllChildrenNumber {
		n, _, err := v.node(ctx, path)
		if err == nil {
			_, err = v.permit(ctx, op, path, &n)
		}
		if err != nil {
			return err
		}
		count, err := v.descendants(ctx, path)
		e.int(int32(count))
		return err
	}
	n, s, err := v.stat(ctx, path)
	if err != nil {
		return err
	}
	list, err := v.permit(ctx, op, path, &n)
	if err != nil {
		return err
	}
	switch op {
	case opGetData:
		e.buffer(n.data)
	case opGetACL:
		e.accessList(list...)
	case opGetChildren, opGetChildren2:
		var names []string
		if s.children > 0 {
			names, err = v.children(ctx, path)
		}
		e.strings(names)
	default:
	}
	if op != opGetChildren {
		e.stat(&s)
	}
	return err
}

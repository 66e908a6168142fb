package ordered

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/mvcc/service"
	"github.com/chorus-net/chorus/store/raftlog"
)

const (
	// leaseKeyBytes is the size beyond which a reply with keys of a lease ends. The caller then asks for more.
	leaseKeyBytes = 512 << 10
	// olderLeases is the number of leases at which a leader of an earlier release cuts their list.
	olderLeases = 64 << 10
)

// TimeToLive implements service.Service. Many keys take several reads. A key that joins or leaves the lease meanwhile may be
// listed or not.
func (lg *Logs) TimeToLive(ctx context.Context, ns string, lease int64) (l mvcc.Lease, remaining int64, keys [][]byte, err error) {
	page, err := lg.request(ctx, "lease of", ns, wire.LogLease, appendNumbers(nil, lease))
	if err != nil {
		return l, 0, nil, err
	}
	var granted int64
	b, err := cutNumbers(page, &l.TTL, &remaining, &granted)
	for err == nil {
		for key := []byte(nil); len(b) > 0 && err == nil; keys = append(keys, key) {
			key, b, err = cutItem(b)
		}
		if err != nil || len(page) <= leaseKeyBytes || !service.NeedsAllKeys(ctx) || mvcc.After(keys[len(keys)-1]) == nil {
			break
		}
		page, err = lg.request(ctx, "lease of", ns, wire.LogLeaseKeys, append(appendNumbers(nil, lease), mvcc.After(keys[len(keys)-1])...))
		b = page
	}
	if errors.Is(err, mvcc.ErrBadCommand) { // the code of an unknown request
		err = lg.olderLeader(ctx, ns, fmt.Sprintf("more than %d keys of a lease", len(keys)))
	}
	if err != nil {
		return l, 0, nil, err
	}
	l.ID, l.Granted, l.Keys = lease, uint64(granted), len(keys)
	return l, remaining, keys, nil
}

// Leases implements service.Service.
func (lg *Logs) Leases(ctx context.Context, ns string) (ids []int64, err error) {
	b, err := lg.request(ctx, "leases of", ns, wire.LogLeases, nil)
	for err == nil && len(b) > 0 {
		var id int64
		if b, err = cutNumbers(b, &id); err == nil {
			ids = append(ids, id)
		}
	}
	if err != nil || len(ids) != olderLeases {
		return ids, err
	}
	// Only a leader that lists all leases knows this request.
	switch _, err = lg.request(ctx, "leases of", ns, wire.LogLeaseKeys, appendNumbers(nil, 0)); {
	case errors.Is(err, mvcc.ErrLeaseNotFound):
		return ids, nil
	case errors.Is(err, mvcc.ErrBadCommand):
		err = lg.olderLeader(ctx, ns, fmt.Sprintf("more than %d leases", olderLeases))
	}
	return nil, err
}

// leaseIDs answers Leases. The IDs of mvcc.MaxLeases fit into a reply. The caller holds the lock of the state.
func (g *group) leaseIDs(ns string) wire.LogReply {
	var body []byte
	g.machine.Leases(func(of string, l mvcc.Lease) bool {
		if of == ns {
			body = appendNumbers(body, l.ID)
		}
		return of <= ns
	})
	return wire.LogReply{Body: body}
}

// leaseOf returns the lease that a request names. ok is false if the request is malformed.
func leaseOf(req *wire.LogRequest) (key leaseKey, ok bool) {
	ns, rest, err := cutName(req.Body)
	if err != nil || len(rest) != 8 {
		return key, false
	}
	return leaseKey{ns, int64(binary.BigEndian.Uint64(rest))}, true
}

// ofLease renews a lease, or reports its remaining time. The caller has confirmed that this member leads.
func (g *group) ofLease(ctx context.Context, req *wire.LogRequest) (wire.LogReply, error) {
	key, ok := leaseOf(req)
	if !ok {
		return refused(mvcc.ErrBadCommand), nil
	}
	type found struct {
		ttl, left int64
		noticed   chan answer // answers when the renewal's notice is applied; nil: none is needed
		err       error
	}
	to := make(chan found, 1)
	g.do(func() {
		g.timers.Lock()
		defer g.timers.Unlock()
		c := g.leases.clocks[key]
		switch {
		case g.log == nil || !g.log.Leads():
			to <- found{err: errMoved}
		case !g.leases.known:
			to <- found{err: raftlog.ErrBusy}
		case c == nil || !g.hasLease(c):
			to <- found{err: mvcc.ErrLeaseNotFound}
		case req.Op == wire.LogRenew && c.ending:
			to <- found{err: raftlog.ErrBusy} // its expiry is in the log, so retry until that is applied
		default:
			var noticed chan answer
			if req.Op == wire.LogRenew {
				noticed = g.renew(c)
			}
			left := max(int64(time.Until(c.ends)/time.Second), 0) + c.beyond
			if c.ending {
				left = 0
			}
			to <- found{ttl: int64(c.ttl/time.Second) + c.beyond, left: left, noticed: noticed}
		}
	})
	var f found
	select {
	case f = <-to:
	case <-ctx.Done():
		return wire.LogReply{}, ctx.Err()
	}
	if f.noticed != nil {
		select {
		case a := <-f.noticed:
			f.err = a.err
		case <-ctx.Done():
			f.err = ctx.Err()
		}
	}
	if errors.Is(f.err, mvcc.ErrLeaseNotFound) {
		return refused(f.err), nil
	} else if f.err != nil {
		return wire.LogReply{}, f.err
	}
	body := appendNumbers(nil, f.ttl, f.left)
	if req.Op == wire.LogLease {
		return g.withKeys(ctx, body, key)
	}
	return wire.LogReply{Body: body}, nil
}

// withKeys appends the index of a lease's grant, and its first keys, to a reply.
func (g *group) withKeys(ctx context.Context, body []byte, key leaseKey) (wire.LogReply, error) {
	if err := g.lockIdle(ctx, key.namespace); err != nil {
		return wire.LogReply{}, err
	}
	defer g.state.RUnlock()
	l, err := g.machine.Lease(key.namespace, key.id)
	if err != nil {
		return refused(err), nil
	}
	return g.appendLeaseKeys(appendNumbers(body, int64(l.Granted)), key, nil), nil
}

// leaseKeys answers LogLeaseKeys, whose body is the lease and the key at which to begin. The caller holds the lock of the state.
func (g *group) leaseKeys(ns string, body []byte) wire.LogReply {
	key := leaseKey{namespace: ns}
	from, err := cutNumbers(body, &key.id)
	if err != nil {
		return refused(mvcc.ErrBadCommand)
	}
	return g.appendLeaseKeys(nil, key, from)
}

// appendLeaseKeys returns a reply of body and the keys of a lease from a key on. It exceeds leaseKeyBytes if there are more.
func (g *group) appendLeaseKeys(body []byte, key leaseKey, from []byte) wire.LogReply {
	keys, err := g.machine.LeaseKeysFrom(key.namespace, key.id, from, leaseKeyBytes)
	if err != nil {
		return g.failed(err)
	}
	for _, k := range keys {
		body = appendItem(body, k)
	}
	return wire.LogReply{Body: body}
}

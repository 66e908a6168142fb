package ordered

import (
	"context"
	"encoding/binary"
	"errors"

	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/store/mvcc"
)

// request sends op to the leader of a namespace's log. The body is the namespace's name, followed by rest.
func (lg *Logs) request(ctx context.Context, verb, ns string, op wire.LogOp, rest []byte) ([]byte, error) {
	id, err := lg.kv.OrderedShard(ctx, ns)
	if err != nil {
		return nil, err
	}
	out, refused, err := lg.ask(ctx, verb, ns, id, op, append(appendName(nil, ns), rest...))
	return out, errors.Join(err, refused)
}

// Range implements service.Service.
func (lg *Logs) Range(ctx context.Context, ns string, r mvcc.Range, serializable bool) (mvcc.RangeResult, error) {
	op := wire.LogRange
	if serializable {
		op = wire.LogLocal
	}
	b, err := lg.request(ctx, "read", ns, op, r.AppendTo(nil))
	if err != nil {
		return mvcc.RangeResult{}, err
	}
	return mvcc.DecodeRangeResult(b)
}

// Status implements service.Service.
func (lg *Logs) Status(ctx context.Context, ns string) (s mvcc.Status, err error) {
	b, err := lg.request(ctx, "status of", ns, wire.LogStatus, nil)
	if err == nil {
		_, err = cutNumbers(b, &s.Revision, &s.Compacted, &s.Keys, &s.Bytes)
	}
	return s, err
}

// Renew implements service.Service.
func (lg *Logs) Renew(ctx context.Context, ns string, lease int64) (ttl int64, err error) {
	b, err := lg.request(ctx, "renew a lease of", ns, wire.LogRenew, appendNumbers(nil, lease))
	if err == nil {
		_, err = cutNumbers(b, &ttl)
	}
	return ttl, err
}

// TimeToLive implements service.Service.
func (lg *Logs) TimeToLive(ctx context.Context, ns string, lease int64) (l mvcc.Lease, remaining int64, keys [][]byte, err error) {
	b, err := lg.request(ctx, "lease of", ns, wire.LogLease, appendNumbers(nil, lease))
	if err != nil {
		return l, 0, nil, err
	}
	var granted int64
	if b, err = cutNumbers(b, &l.TTL, &remaining, &granted); err != nil {
		return l, 0, nil, err
	}
	for len(b) > 0 {
		n, k := binary.Uvarint(b)
		if k <= 0 || n > uint64(len(b)-k) {
			return l, 0, nil, errors.New("malformed keys of a lease")
		}
		keys = append(keys, b[k:k+int(n)])
		b = b[k+int(n):]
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
	return ids, err
}

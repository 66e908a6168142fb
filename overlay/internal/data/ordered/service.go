package ordered

import (
	"context"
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

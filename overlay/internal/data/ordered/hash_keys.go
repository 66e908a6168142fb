package ordered

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/raftlog"
)

// HashKeys hashes the keys of a namespace at a revision (0: the replica's current one). It uses this peer's replica if there is one
// that answers, or else the nearest, and also returns that replica's first and last revision. The replica waits a moment if it has not
// reached the revision least. No leader is needed.
func (lg *Logs) HashKeys(ctx context.Context, ns string, revision, least int64) (h mvcc.Hash, s mvcc.Status, err error) {
	id, err := lg.kv.OrderedShard(ctx, ns)
	if err != nil {
		return h, s, err
	}
	c, err := lg.kv.ConfigOf(ctx, id)
	if err != nil {
		return h, s, err
	}
	for _, v := range lg.nearest(c) {
		b, why := lg.askHash(ctx, v, id, opKeys, ns, revision, least)
		var high, low int64
		if why == nil {
			_, why = cutNumbers(b, &high, &low, &s.Compacted, &s.Revision)
		}
		switch at := cmp.Or(revision, s.Revision); {
		case why != nil:
			err = errors.Join(err, fmt.Errorf("%s: %s", lg.mesh.DisplayName(v.Peer), whyLeftOut(why)))
		case at < s.Compacted:
			return h, s, mvcc.ErrCompacted
		case at > s.Revision:
			return h, s, mvcc.ErrFutureRevision
		default:
			return mvcc.Hash{uint64(high), uint64(low)}, s, nil
		}
	}
	return h, s, mesh.QuorumLost("hash", ns, "no replica has answered ("+err.Error()+")")
}

// serveKeys answers HashKeys with the hash, and the first and last revision. The hash is 0 if the revision is not between these.
func (g *group) serveKeys(ctx context.Context, ns string, b []byte) ([]byte, error) {
	var revision, least int64
	if _, err := cutNumbers(b, &revision, &least); err != nil {
		return nil, err
	}
	select {
	case g.logs.hashing <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	// The hash goes on if the caller gives up, and keeps its turn until it ends.
	defer func() { <-g.logs.hashing }()
	life, h := g.logs.mesh.Ctx, &hashing{done: make(chan struct{})}
	var s mvcc.Status
	for until := time.Now().Add(catchUpTime + g.trip()); ; {
		err := g.inLoop(life, func() error {
			if s, _ = g.machine.Status(ns); g.machine.Busy(ns) || s.Revision < least && time.Now().Before(until) {
				return raftlog.ErrBusy
			}
			if err := g.beginHash(h, func() (*mvcc.Hasher, error) { return g.machine.KeyHasher(ns, revision) }); err != nil {
				g.fail(err)
			}
			return nil
		})
		if err == nil {
			break
		}
		if !errors.Is(err, raftlog.ErrBusy) || !mesh.Sleep(ctx, busyPause) {
			return nil, err
		}
	}
	select {
	case <-h.done:
	case <-life.Done():
		return nil, life.Err()
	}
	if h.err != nil && !mvcc.IsRefusal(h.err) {
		return nil, h.err
	}
	return appendNumbers(nil, int64(h.sum[0]), int64(h.sum[1]), s.Compacted, s.Revision), nil
}

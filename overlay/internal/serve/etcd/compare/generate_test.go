package compare

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// generator makes calls about few keys and revisions, so that they meet.
type generator struct {
	*rand.Rand
	revision, compacted int64
	nests               bool // the transaction being made has others in it
}

func (g *generator) oneIn(n int) bool { return g.IntN(n) == 0 }

func (g *generator) key() []byte {
	switch g.IntN(40) {
	case 0:
		return nil
	case 1:
		return []byte{0}
	}
	return []byte([]string{"a", "aa", "ab", "b", "b/1", "b/2", "b/3", "c", "d\xff", "e"}[g.IntN(10)])
}

func (g *generator) end() []byte {
	switch g.IntN(6) {
	case 0, 1, 2:
		return nil
	case 3:
		return []byte{0}
	}
	return g.key()
}

func (g *generator) value() []byte {
	if g.oneIn(50) {
		return []byte(strings.Repeat("long", 200))
	}
	return fmt.Appendf(nil, "%d", g.IntN(5))
}

func (g *generator) at() int64 {
	switch g.IntN(8) {
	case 0:
		return g.revision + 1 + g.Int64N(2)
	case 1, 2:
		return 1 + g.Int64N(g.revision)
	case 3:
		return g.compacted
	}
	return 0
}

func (g *generator) lease() int64 {
	if g.oneIn(4) {
		return 1 + g.Int64N(6)
	}
	return 0
}

func (g *generator) put() *pb.PutRequest {
	r := &pb.PutRequest{
		Key: g.key(), Value: g.value(), Lease: g.lease(), PrevKv: g.oneIn(3), IgnoreValue: g.oneIn(10), IgnoreLease: g.oneIn(10),
	}
	if r.IgnoreValue && !g.oneIn(5) {
		r.Value = nil
	}
	return r
}

func (g *generator) delete() *pb.DeleteRangeRequest {
	r := &pb.DeleteRangeRequest{Key: g.key(), RangeEnd: g.end(), PrevKv: g.oneIn(2)}
	if len(r.RangeEnd) == 1 && r.RangeEnd[0] == 0 && !g.oneIn(4) {
		r.RangeEnd = nil // do not delete all so often
	}
	return r
}

func (g *generator) read() *pb.RangeRequest {
	r := &pb.RangeRequest{
		Key: g.key(), RangeEnd: g.end(), Revision: g.at(), KeysOnly: g.oneIn(5), CountOnly: g.oneIn(8), Serializable: g.oneIn(4),
	}
	if g.oneIn(3) {
		r.Limit = g.Int64N(6) - 1
	}
	if g.oneIn(2) {
		r.SortTarget, r.SortOrder = pb.RangeRequest_SortTarget(g.IntN(5)), pb.RangeRequest_SortOrder(1+g.IntN(2))
	}
	if g.oneIn(30) {
		r.SortTarget = 5
	}
	for _, bound := range []*int64{&r.MinModRevision, &r.MaxModRevision, &r.MinCreateRevision, &r.MaxCreateRevision} {
		if g.oneIn(8) {
			*bound = 1 + g.Int64N(g.revision)
		}
	}
	return r
}

func (g *generator) compare() *pb.Compare {
	c := &pb.Compare{Key: g.key(), RangeEnd: g.end(), Target: pb.Compare_CompareTarget(g.IntN(5)), Result: pb.Compare_CompareResult(g.IntN(4))}
	near := g.revision - g.Int64N(min(g.revision, 8))
	switch c.Target {
	case pb.Compare_VERSION:
		c.TargetUnion = &pb.Compare_Version{Version: g.Int64N(4)}
	case pb.Compare_CREATE:
		c.TargetUnion = &pb.Compare_CreateRevision{CreateRevision: near * g.Int64N(2)}
	case pb.Compare_MOD:
		c.TargetUnion = &pb.Compare_ModRevision{ModRevision: near}
	case pb.Compare_VALUE:
		c.TargetUnion = &pb.Compare_Value{Value: g.value()}
	case pb.Compare_LEASE:
		c.TargetUnion = &pb.Compare_Lease{Lease: g.lease()}
	}
	if g.oneIn(20) {
		c.TargetUnion = nil
	}
	return c
}

// txn makes a transaction. In one with others in it, deletes keep to the keys under b, and puts to the others: there
// etcd lets some operations meet on a key that are refused here as duplicates. It panics at one that deletes a key and
// then puts it with its old value.
func (g *generator) txn(depth int) *pb.TxnRequest {
	r := &pb.TxnRequest{}
	for range g.IntN(3) {
		r.Compare = append(r.Compare, g.compare())
	}
	for _, list := range []*[]*pb.RequestOp{&r.Success, &r.Failure} {
		for range g.IntN(4) {
			*list = append(*list, g.op(depth))
		}
	}
	return r
}

func (g *generator) op(depth int) *pb.RequestOp {
	switch n := g.IntN(10); {
	case n < 4:
		r := g.put()
		if g.nests && len(r.Key) > 0 && r.Key[0] == 'b' {
			r.Key = []byte("c")
		}
		return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: r}}
	case n < 6:
		r := g.delete()
		if len(r.RangeEnd) == 1 && r.RangeEnd[0] == 0 {
			r.RangeEnd = []byte("z") // a put beside an open range is refused as a duplicate here alone
		}
		if g.nests {
			r.Key, r.RangeEnd = fmt.Appendf(nil, "b/%d", g.IntN(4)), []byte("b0")
		}
		return &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: r}}
	case n < 8 || !g.nests || depth == 0:
		return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: g.read()}}
	}
	return &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: g.txn(depth - 1)}}
}

func (g *generator) call(t *testing.T, p *pair) {
	t.Helper()
	var h *pb.ResponseHeader
	switch n := g.IntN(100); {
	case n < 25:
		h = both(t, p, "put", g.put(), func(c *grpc.ClientConn, ctx context.Context, r *pb.PutRequest) (*pb.PutResponse, error) {
			return pb.NewKVClient(c).Put(ctx, r)
		}).GetHeader()
	case n < 30:
		h = both(t, p, "delete", g.delete(), func(c *grpc.ClientConn, ctx context.Context, r *pb.DeleteRangeRequest) (*pb.DeleteRangeResponse, error) {
			return pb.NewKVClient(c).DeleteRange(ctx, r)
		}).GetHeader()
	case n < 55:
		h = both(t, p, "range", g.read(), func(c *grpc.ClientConn, ctx context.Context, r *pb.RangeRequest) (*pb.RangeResponse, error) {
			return pb.NewKVClient(c).Range(ctx, r)
		}).GetHeader()
	case n < 90:
		g.nests = g.oneIn(2)
		h = both(t, p, "txn", g.txn(2), func(c *grpc.ClientConn, ctx context.Context, r *pb.TxnRequest) (*pb.TxnResponse, error) {
			return pb.NewKVClient(c).Txn(ctx, r)
		}).GetHeader()
	case n < 91:
		r := &pb.CompactionRequest{Revision: max(1, g.revision-g.Int64N(40)), Physical: true}
		if g.oneIn(4) {
			r.Revision = g.revision + g.Int64N(3)
		}
		h = both(t, p, "compact", r, func(c *grpc.ClientConn, ctx context.Context, r *pb.CompactionRequest) (*pb.CompactionResponse, error) {
			return pb.NewKVClient(c).Compact(ctx, r)
		}).GetHeader()
		if h != nil {
			g.compacted = r.Revision
		}
	default:
		h = g.leaseCall(t, p)
	}
	g.revision = max(g.revision, h.GetRevision())
}

func (g *generator) leaseCall(t *testing.T, p *pair) *pb.ResponseHeader {
	t.Helper()
	id := g.Int64N(7)
	switch g.IntN(5) {
	case 0, 1:
		r := &pb.LeaseGrantRequest{ID: 1 + id%6, TTL: 600 + g.Int64N(10)}
		if g.oneIn(10) {
			r.TTL = 9_000_000_001
		}
		return both(t, p, "grant", r, func(c *grpc.ClientConn, ctx context.Context, r *pb.LeaseGrantRequest) (*pb.LeaseGrantResponse, error) {
			return pb.NewLeaseClient(c).LeaseGrant(ctx, r)
		}).GetHeader()
	case 2:
		return both(t, p, "revoke", &pb.LeaseRevokeRequest{ID: id}, func(c *grpc.ClientConn, ctx context.Context, r *pb.LeaseRevokeRequest) (*pb.LeaseRevokeResponse, error) {
			return pb.NewLeaseClient(c).LeaseRevoke(ctx, r)
		}).GetHeader()
	case 3:
		return both(t, p, "time to live", &pb.LeaseTimeToLiveRequest{ID: id, Keys: true}, func(c *grpc.ClientConn, ctx context.Context, r *pb.LeaseTimeToLiveRequest) (*pb.LeaseTimeToLiveResponse, error) {
			res, err := pb.NewLeaseClient(c).LeaseTimeToLive(ctx, r)
			if err == nil && res.TTL > 0 {
				res.TTL = 1 // time goes on between the calls
				slices.SortFunc(res.Keys, slices.Compare)
			}
			return res, err
		}).GetHeader()
	}
	return both(t, p, "keep alive", &pb.LeaseKeepAliveRequest{ID: id}, func(c *grpc.ClientConn, ctx context.Context, r *pb.LeaseKeepAliveRequest) (*pb.LeaseKeepAliveResponse, error) {
		stream, err := pb.NewLeaseClient(c).LeaseKeepAlive(ctx)
		if err != nil {
			return nil, err
		}
		defer stream.CloseSend()
		if err := stream.Send(r); err != nil {
			return nil, err
		}
		return stream.Recv()
	}).GetHeader()
}

// watchAll compares what watches from past revisions are told.
func (g *generator) watchAll(t *testing.T, p *pair) {
	t.Helper()
	for range 50 {
		r := &pb.WatchCreateRequest{
			Key: g.key(), RangeEnd: g.end(), StartRevision: max(1, g.revision-g.Int64N(60)), PrevKv: g.oneIn(2), ProgressNotify: g.oneIn(2),
		}
		if g.oneIn(10) {
			r.StartRevision = max(1, g.compacted-1)
		}
		if g.oneIn(3) {
			r.Filters = []pb.WatchCreateRequest_FilterType{pb.WatchCreateRequest_FilterType(g.IntN(2))}
		}
		both(t, p, "watch", r, g.watch)
	}
}

// watch returns all events up to the present revision in one response, as servers divide them as they like.
func (g *generator) watch(c *grpc.ClientConn, ctx context.Context, r *pb.WatchCreateRequest) (*pb.WatchResponse, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := pb.NewWatchClient(c).Watch(ctx)
	if err != nil {
		return nil, err
	}
	err = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: r}})
	if err != nil {
		return nil, err
	}
	// While a watch is behind, etcd does not answer a request for progress, nor later.
	go func() {
		for ctx.Err() == nil {
			if stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}}) != nil {
				return
			}
			time.Sleep(10 * time.Millisecond)
		}
	}()
	all := &pb.WatchResponse{}
	for {
		res, err := stream.Recv()
		if err != nil {
			return nil, err
		}
		switch {
		case res.Canceled:
			res.Events = append(all.Events, res.Events...)
			return res, nil
		case res.WatchId == -1 && res.Header.Revision >= g.revision:
			return all, nil
		}
		all.Events = append(all.Events, res.Events...)
	}
}

package compare

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/chorus-net/chorus/internal/dev/seeded"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/store/mvcc"
)

func (g *generator) sendPut(t *testing.T, p *pair, r *pb.PutRequest) *pb.PutResponse {
	t.Helper()
	res := both(t, p, "put", r, func(c *grpc.ClientConn, ctx context.Context, r *pb.PutRequest) (*pb.PutResponse, error) {
		return pb.NewKVClient(c).Put(ctx, r)
	})
	g.revision = max(g.revision, res.GetHeader().GetRevision())
	return res
}

func (g *generator) sendTxn(t *testing.T, p *pair, ops ...*pb.RequestOp) *pb.TxnResponse {
	t.Helper()
	res := both(t, p, "txn", &pb.TxnRequest{Success: ops}, func(c *grpc.ClientConn, ctx context.Context, r *pb.TxnRequest) (*pb.TxnResponse, error) {
		return pb.NewKVClient(c).Txn(ctx, r)
	})
	g.revision = max(g.revision, res.GetHeader().GetRevision())
	return res
}

func putOp(key string, value []byte, lease int64) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(key), Value: value, Lease: lease}}}
}

func txnOp(ops ...*pb.RequestOp) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: &pb.TxnRequest{Success: ops}}}
}

// Requests at the limits, and just beyond, have the same answers.
func TestSizes(t *testing.T) {
	tier.Real(t)
	p, g := start(t), &generator{Rand: seeded.Rand(t), revision: 1}
	// etcd's entry has an ID whose first 16 bits come from the member's ID. Ours is the limit of a member whose ID takes 9 bytes.
	// This one may have a byte more or less of room, or two more.
	status, err := pb.NewMaintenanceClient(p.etcds).Status(t.Context(), &pb.StatusRequest{})
	if err != nil {
		t.Fatal(err)
	}
	id := protowire.SizeVarint(status.Header.MemberId<<48 | 1<<47)
	largest := mvcc.MaxCommand - 4 - 4 // of a request; without the ID, the header's tags and length, and the request's
	taken, refused := largest-max(id, 9), largest-min(id, 9)+1
	filler := bytes.Repeat([]byte("x"), 3<<20)
	for _, size := range []int{taken - 1 - g.IntN(600<<10), taken, refused, refused + 1 + g.IntN(400<<10), 2<<20 + 1} {
		put := &pb.PutRequest{Key: fmt.Append(nil, "k", g.IntN(2)), Value: filler[:size], PrevKv: true}
		put.Value = filler[:2*size-proto.Size(put)]
		if res := g.sendPut(t, p, put); (res != nil) != (size <= taken) {
			t.Errorf("a put of %d bytes is taken: %t", size, res != nil)
		}
		ops := []*pb.RequestOp{putOp("a", filler[:g.IntN(100<<10)], 0), putOp("b", filler[:size/2], 0)}
		ops[1] = putOp("b", filler[:size/2+size-proto.Size(&pb.TxnRequest{Success: ops})], 0)
		g.sendTxn(t, p, ops...)
	}
	for _, more := range []int{0, 1} {
		outer := 1 + g.IntN(mvcc.MaxOps-1)
		var flat, nested []*pb.RequestOp
		for i := range mvcc.MaxOps + more {
			flat = append(flat, putOp(fmt.Sprint("flat/", i), nil, 0))
		}
		for i := range outer {
			var inner []*pb.RequestOp
			for k := range mvcc.MaxOps - outer + more {
				inner = append(inner, putOp(fmt.Sprint("nested/", i, "/", k), nil, 0))
			}
			nested = append(nested, txnOp(inner...))
		}
		deep := putOp("deep", nil, 0)
		for range mvcc.MaxOps - 1 + more {
			deep = txnOp(deep)
		}
		g.sendTxn(t, p, flat...)
		g.sendTxn(t, p, nested...)
		g.sendTxn(t, p, deep)
	}
}

// Answers of more than a page are the same: ranges and deletes in transactions, the keys of a lease, and the previous versions of events.
func TestLongAnswers(t *testing.T) {
	tier.Real(t)
	p, g := start(t), &generator{Rand: seeded.Rand(t), revision: 1}
	both(t, p, "grant", &pb.LeaseGrantRequest{ID: 1, TTL: 600}, func(c *grpc.ClientConn, ctx context.Context, r *pb.LeaseGrantRequest) (*pb.LeaseGrantResponse, error) {
		return pb.NewLeaseClient(c).LeaseGrant(ctx, r)
	})
	const keys = 64 * 64 // more than one step of a deletion removes
	key := func(i int) string { return fmt.Sprintf("k/%0100d", i) }
	for from := 0; from < keys; from += keys / 8 {
		var lists []*pb.RequestOp
		for list := range 8 {
			var ops []*pb.RequestOp
			for i := from + 64*list; len(ops) < 64; i++ {
				ops = append(ops, putOp(key(i), bytes.Repeat([]byte{byte('a' + i%26)}, 1000+g.IntN(500)), 1))
			}
			lists = append(lists, txnOp(ops...))
		}
		g.sendTxn(t, p, lists...)
	}
	both(t, p, "time to live", &pb.LeaseTimeToLiveRequest{ID: 1, Keys: true}, func(c *grpc.ClientConn, ctx context.Context, r *pb.LeaseTimeToLiveRequest) (*pb.LeaseTimeToLiveResponse, error) {
		res, err := pb.NewLeaseClient(c).LeaseTimeToLive(ctx, r)
		if err == nil {
			res.TTL = 1
			slices.SortFunc(res.Keys, slices.Compare)
		}
		return res, err
	})
	read := func(r *pb.RangeRequest) *pb.RequestOp {
		r.Key, r.RangeEnd = []byte("k/"), []byte("k0")
		return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: r}}
	}
	g.sendTxn(t, p,
		putOp(key(g.IntN(10)), []byte("first"), 0),
		read(&pb.RangeRequest{Limit: 900 + g.Int64N(200), SortOrder: pb.RangeRequest_DESCEND}),
		&pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{
			Key: []byte(key(10 + g.IntN(10))), RangeEnd: []byte(key(keys - 10 - g.IntN(10))), PrevKv: true,
		}}},
		read(&pb.RangeRequest{}),
		putOp(key(keys-1-g.IntN(10)), []byte("last"), 0),
		read(&pb.RangeRequest{CountOnly: true}),
	)
	both(t, p, "watch", &pb.WatchCreateRequest{Key: []byte("k/"), RangeEnd: []byte("k0"), StartRevision: g.revision, PrevKv: true}, g.watch)
}

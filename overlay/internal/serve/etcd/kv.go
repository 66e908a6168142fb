package etcd

import (
	"cmp"
	"context"
	"errors"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/chorus-net/chorus/store/mvcc"
)

// kvServer is etcd's service for keys. range.go has its reads.
type kvServer struct {
	*Server
	pb.UnsafeKVServer
}

var _ pb.KVServer = kvServer{}

func (s kvServer) Put(ctx context.Context, r *pb.PutRequest) (*pb.PutResponse, error) {
	if err := cmp.Or(checkPut(r), checkSize(r)); err != nil {
		return nil, err
	}
	res, err := s.change(ctx, mvcc.Op{Put: putOf(r)})
	if err != nil {
		return nil, err
	}
	return putResponse(s.header(res.Revision), &res.Responses[0]), nil
}

func (s kvServer) DeleteRange(ctx context.Context, r *pb.DeleteRangeRequest) (*pb.DeleteRangeResponse, error) {
	if err := cmp.Or(checkDelete(r), checkSize(r)); err != nil {
		return nil, err
	}
	d := deleteOf(r)
	if err := s.checkPrev(ctx, d); err != nil {
		return nil, reply(err)
	}
	res, err := s.change(ctx, mvcc.Op{Delete: d})
	if err != nil {
		return nil, err
	}
	return deleteResponse(s.header(res.Revision), &res.Responses[0]), nil
}

// checkPrev refuses a delete whose answer would be too large for this peer, while the keys are still there. It reads them to find
// out, since an estimate could refuse one that fits.
func (s *Server) checkPrev(ctx context.Context, d *mvcc.Delete) error {
	if !d.Prev || len(d.End) == 0 {
		return nil
	}
	claim, r := callOf(ctx).claim, mvcc.Range{Key: d.Key, End: d.End}
	before := claim.Size()
	defer func() { claim.Add(before - claim.Size()) }()
	page, err := s.first(ctx, r, false, func(res *mvcc.RangeResult) int { return pageMemory(&r, res) })
	if err != nil {
		return err
	}
	size := 0
	_, err = s.pages(ctx, r, page, true, func(kvs []mvcc.KV) error {
		for i := range kvs {
			size += len(kvs[i].Key) + len(kvs[i].Value) + mvcc.KeyOverhead // as the namespace counts an answer
		}
		if size > s.Budget.Largest {
			return status.Errorf(codes.ResourceExhausted, "nothing was deleted, since the response needs more than %d MiB of the peer's memory: "+
				"delete without prev_kv, or in smaller ranges, or raise --memory", s.Budget.Largest>>20)
		}
		return nil
	})
	if errors.Is(err, mvcc.ErrCompacted) { // that is no reason to refuse the delete
		return nil
	}
	return err
}

func (s kvServer) Txn(ctx context.Context, r *pb.TxnRequest) (*pb.TxnResponse, error) {
	if err := checkTxn(r, mvcc.MaxOps); err != nil {
		return nil, err
	}
	c := mvcc.Command{Txn: txnOf(r)}
	if err := checkSize(r); err != nil && !isReadOnly(r) {
		if c.Namespace, c.Large = s.Namespace, true; errors.Is(c.Check(), mvcc.ErrDuplicateKey) { // etcd finds that first
			err = rpctypes.ErrGRPCDuplicateKey
		}
		return nil, err
	}
	res, err := s.do(ctx, c)
	if err != nil {
		return nil, err
	}
	requests := branch(r, res.Succeeded)
	return &pb.TxnResponse{
		Header: s.header(res.Revision), Succeeded: res.Succeeded,
		Responses: newAnswers(res.Revision, res.Responses, requests).list(res.Responses, requests),
	}, nil
}

func (s kvServer) Compact(ctx context.Context, r *pb.CompactionRequest) (*pb.CompactionResponse, error) {
	if r.Revision <= 0 {
		return nil, rpctypes.ErrGRPCCompacted
	}
	res, err := s.do(ctx, mvcc.Command{Compact: r.Revision})
	if err != nil {
		return nil, err
	}
	return &pb.CompactionResponse{Header: s.header(res.Revision)}, nil
}

// change carries out one operation.
func (s *Server) change(ctx context.Context, op mvcc.Op) (mvcc.Result, error) {
	return s.do(ctx, mvcc.Command{Txn: &mvcc.Txn{Then: []mvcc.Op{op}}})
}

// do carries out a command. The error is a gRPC status.
func (s *Server) do(ctx context.Context, c mvcc.Command) (mvcc.Result, error) {
	c.Namespace = s.Namespace
	if err := s.expect(ctx, c.Txn); err != nil {
		return mvcc.Result{}, reply(err)
	}
	res, err := s.Service.Do(ctx, c)
	if err == nil {
		err = res.Err
	}
	if err != nil {
		return mvcc.Result{}, reply(err)
	}
	s.changed(ctx, res.Revision)
	return res, nil
}

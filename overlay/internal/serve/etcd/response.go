package etcd

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/chorus-net/chorus/store/mvcc"
)

func keyValue(kv *mvcc.KV) *mvccpb.KeyValue {
	return &mvccpb.KeyValue{
		Key: kv.Key, Value: kv.Value, CreateRevision: kv.Create, ModRevision: kv.Mod, Version: kv.Version, Lease: kv.Lease,
	}
}

func keyValues(kvs []mvcc.KV) []*mvccpb.KeyValue {
	if len(kvs) == 0 {
		return nil
	}
	all := make([]*mvccpb.KeyValue, len(kvs))
	for i := range kvs {
		all[i] = keyValue(&kvs[i])
	}
	return all
}

func rangeResponse(r *pb.RangeRequest, res *mvcc.RangeResult) *pb.RangeResponse {
	kvs := keyValues(res.KVs)
	if r.KeysOnly && r.SortTarget != pb.RangeRequest_VALUE {
		for _, kv := range kvs {
			kv.Lease = 0 // as in etcd
		}
	}
	return &pb.RangeResponse{Header: &pb.ResponseHeader{Revision: res.Revision}, Kvs: kvs, More: res.More, Count: res.Count}
}

func eventOf(deleted bool, kv *mvcc.KV) *mvccpb.Event {
	if deleted {
		return &mvccpb.Event{Type: mvccpb.Event_DELETE, Kv: keyValue(kv)}
	}
	return &mvccpb.Event{Kv: keyValue(kv)}
}

// answers translates the responses of a transaction. As in etcd, each header has the revision before the transaction, or the
// next one from its first change on.
type answers struct {
	before int64 // the revision before the transaction
	wrote  bool  // an earlier response has changed a key
}

// newAnswers derives the revision before a transaction from the one after it.
func newAnswers(revision int64, responses []mvcc.Response, requests []*pb.RequestOp) *answers {
	if changes(responses, requests) {
		revision--
	}
	return &answers{before: revision}
}

// changes reports whether the operations that were carried out changed anything.
func changes(responses []mvcc.Response, requests []*pb.RequestOp) bool {
	for i := range responses {
		switch r := requests[i].Request.(type) {
		case *pb.RequestOp_RequestPut:
			return true
		case *pb.RequestOp_RequestDeleteRange:
			if responses[i].Deleted > 0 {
				return true
			}
		case *pb.RequestOp_RequestTxn:
			if t := responses[i].Txn; changes(t.Responses, branch(r.RequestTxn, t.Succeeded)) {
				return true
			}
		}
	}
	return false
}

// branch returns the list of operations that was carried out.
func branch(r *pb.TxnRequest, succeeded bool) []*pb.RequestOp {
	if succeeded {
		return r.Success
	}
	return r.Failure
}

func (a *answers) header() *pb.ResponseHeader {
	if a.wrote {
		return &pb.ResponseHeader{Revision: a.before + 1}
	}
	return &pb.ResponseHeader{Revision: a.before}
}

func (a *answers) list(responses []mvcc.Response, requests []*pb.RequestOp) []*pb.ResponseOp {
	all := make([]*pb.ResponseOp, len(responses))
	for i := range responses {
		all[i] = a.one(&responses[i], requests[i])
	}
	return all
}

func (a *answers) one(r *mvcc.Response, request *pb.RequestOp) *pb.ResponseOp {
	switch q := request.Request.(type) {
	case *pb.RequestOp_RequestPut:
		a.wrote = true
		return &pb.ResponseOp{Response: &pb.ResponseOp_ResponsePut{ResponsePut: putResponse(a.header(), r)}}
	case *pb.RequestOp_RequestDeleteRange:
		a.wrote = a.wrote || r.Deleted > 0
		return &pb.ResponseOp{Response: &pb.ResponseOp_ResponseDeleteRange{ResponseDeleteRange: deleteResponse(a.header(), r)}}
	case *pb.RequestOp_RequestTxn:
		return &pb.ResponseOp{Response: &pb.ResponseOp_ResponseTxn{ResponseTxn: &pb.TxnResponse{
			Header: &pb.ResponseHeader{}, Succeeded: r.Txn.Succeeded,
			Responses: a.list(r.Txn.Responses, branch(q.RequestTxn, r.Txn.Succeeded)),
		}}}
	default:
		found := rangeResponse(request.GetRequestRange(), r.Range)
		found.Header = a.header()
		return &pb.ResponseOp{Response: &pb.ResponseOp_ResponseRange{ResponseRange: found}}
	}
}

func putResponse(h *pb.ResponseHeader, r *mvcc.Response) *pb.PutResponse {
	put := &pb.PutResponse{Header: h}
	if len(r.Prev) > 0 {
		put.PrevKv = keyValue(&r.Prev[0])
	}
	return put
}

func deleteResponse(h *pb.ResponseHeader, r *mvcc.Response) *pb.DeleteRangeResponse {
	return &pb.DeleteRangeResponse{Header: h, Deleted: r.Deleted, PrevKvs: keyValues(r.Prev)}
}

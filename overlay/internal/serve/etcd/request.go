package etcd

import (
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/chorus-net/chorus/store/mvcc"
)

// The check functions report what etcd refuses, in its order, so that a request with two faults gets the same error.

func checkRange(r *pb.RangeRequest) error {
	if len(r.GetKey()) == 0 {
		return rpctypes.ErrGRPCEmptyKey
	}
	_, order := pb.RangeRequest_SortOrder_name[int32(r.SortOrder)]
	_, target := pb.RangeRequest_SortTarget_name[int32(r.SortTarget)]
	if !order || !target {
		return rpctypes.ErrGRPCInvalidSortOption
	}
	return nil
}

func checkPut(r *pb.PutRequest) error {
	switch {
	case len(r.GetKey()) == 0:
		return rpctypes.ErrGRPCEmptyKey
	case r.IgnoreValue && len(r.Value) > 0:
		return rpctypes.ErrGRPCValueProvided
	case r.IgnoreLease && r.Lease != 0:
		return rpctypes.ErrGRPCLeaseProvided
	}
	return nil
}

func checkDelete(r *pb.DeleteRangeRequest) error {
	if len(r.GetKey()) == 0 {
		return rpctypes.ErrGRPCEmptyKey
	}
	return nil
}

// entryHead is what etcd adds to a request to make an entry of its log, in bytes, without the tag and length of the request: a header
// with an ID of 9 bytes. That ID depends on the member, so half of etcd's members take a byte less, and a few take more.
const entryHead = 13

// checkSize refuses a write whose entry would exceed etcd's default limit.
func checkSize(r proto.Message) error {
	if entryHead+1+protowire.SizeBytes(proto.Size(r)) > mvcc.MaxCommand {
		return rpctypes.ErrGRPCRequestTooLarge
	}
	return nil
}

// isReadOnly reports whether etcd serves a transaction without an entry, so that only maxMessage bounds it.
func isReadOnly(r *pb.TxnRequest) bool {
	writes := func(op *pb.RequestOp) bool { return op.GetRequestRange() == nil }
	return !slices.ContainsFunc(r.Success, writes) && !slices.ContainsFunc(r.Failure, writes)
}

// checkTxn validates a transaction. A nested one may have as many operations as its parents leave, which also bounds the depth.
func checkTxn(r *pb.TxnRequest, operations int) error {
	operations -= max(len(r.GetCompare()), len(r.GetSuccess()), len(r.GetFailure()))
	if operations < 0 {
		return rpctypes.ErrGRPCTooManyOps
	}
	for _, c := range r.GetCompare() {
		if len(c.GetKey()) == 0 {
			return rpctypes.ErrGRPCEmptyKey
		}
	}
	for _, list := range [2][]*pb.RequestOp{r.GetSuccess(), r.GetFailure()} {
		for _, op := range list {
			if err := checkOp(op, operations); err != nil {
				return err
			}
		}
	}
	return nil
}

func checkOp(op *pb.RequestOp, operations int) error {
	switch r := op.GetRequest().(type) {
	case *pb.RequestOp_RequestRange:
		return checkRange(r.RequestRange)
	case *pb.RequestOp_RequestPut:
		return checkPut(r.RequestPut)
	case *pb.RequestOp_RequestDeleteRange:
		return checkDelete(r.RequestDeleteRange)
	case *pb.RequestOp_RequestTxn:
		return checkTxn(r.RequestTxn, operations)
	}
	return rpctypes.ErrGRPCKeyNotFound
}

// The functions below translate requests that were checked.

// boundsOf returns bounds of at most mvcc.MaxKey bytes that select the same keys of a namespace, which has no longer ones.
func boundsOf(key, end []byte) (from, to []byte) {
	if len(key) > mvcc.MaxKey {
		if key = mvcc.After(key[:mvcc.MaxKey]); key == nil || len(end) == 0 {
			return []byte{1}, []byte{1} // an empty range
		}
	}
	if len(end) > mvcc.MaxKey {
		if end = mvcc.After(end[:mvcc.MaxKey]); end == nil {
			end = []byte{0}
		}
	}
	return key, end
}

func rangeOf(r *pb.RangeRequest) mvcc.Range {
	key, end := boundsOf(r.Key, r.RangeEnd)
	return mvcc.Range{
		Key: key, End: end, Revision: max(r.Revision, 0), Limit: max(r.Limit, 0), KeysOnly: r.KeysOnly, CountOnly: r.CountOnly,
		Sort: mvcc.Sort(r.SortTarget), Descend: r.SortOrder == pb.RangeRequest_DESCEND,
		MinMod: r.MinModRevision, MaxMod: r.MaxModRevision, MinCreate: r.MinCreateRevision, MaxCreate: r.MaxCreateRevision,
	}
}

func putOf(r *pb.PutRequest) *mvcc.Put {
	return &mvcc.Put{
		Key: r.Key, Value: r.Value, Lease: r.Lease, Prev: r.PrevKv, IgnoreValue: r.IgnoreValue, IgnoreLease: r.IgnoreLease,
	}
}

func deleteOf(r *pb.DeleteRangeRequest) *mvcc.Delete {
	key, end := boundsOf(r.Key, r.RangeEnd)
	return &mvcc.Delete{Key: key, End: end, Prev: r.PrevKv}
}

func txnOf(r *pb.TxnRequest) *mvcc.Txn {
	t := &mvcc.Txn{Then: opsOf(r.GetSuccess()), Else: opsOf(r.GetFailure())}
	for _, c := range r.GetCompare() {
		t.If = append(t.If, compareOf(c))
	}
	return t
}

func opsOf(requests []*pb.RequestOp) []mvcc.Op {
	ops := make([]mvcc.Op, len(requests))
	for i, op := range requests {
		switch r := op.Request.(type) {
		case *pb.RequestOp_RequestRange:
			q := rangeOf(r.RequestRange)
			ops[i].Range = &q
		case *pb.RequestOp_RequestPut:
			ops[i].Put = putOf(r.RequestPut)
		case *pb.RequestOp_RequestDeleteRange:
			ops[i].Delete = deleteOf(r.RequestDeleteRange)
		case *pb.RequestOp_RequestTxn:
			ops[i].Txn = txnOf(r.RequestTxn)
		}
	}
	return ops
}

func compareOf(c *pb.Compare) mvcc.Compare {
	key, end := boundsOf(c.Key, c.RangeEnd)
	return mvcc.Compare{
		Key: key, End: end, Number: numberOf(c), Value: c.GetValue(),
		// Unknown numbers stay unknown: the machine refuses them.
		Target: mvcc.Target(min(uint32(c.Target), 255)), Relation: mvcc.Relation(min(uint32(c.Result), 255)),
	}
}

// numberOf returns the constant that belongs to the target. A missing one is 0.
func numberOf(c *pb.Compare) int64 {
	switch c.Target {
	case pb.Compare_VERSION:
		return c.GetVersion()
	case pb.Compare_CREATE:
		return c.GetCreateRevision()
	case pb.Compare_MOD:
		return c.GetModRevision()
	case pb.Compare_LEASE:
		return c.GetLease()
	default:
		return 0
	}
}

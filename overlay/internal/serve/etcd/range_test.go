package etcd

import (
	"math"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/chorus-net/chorus/store/mvcc"
)

// The bound of a response counts no less than what is sent, also where the keys are short.
func TestResponseSize(t *testing.T) {
	res := mvcc.RangeResult{KVs: []mvcc.KV{
		{Key: []byte("k")},
		{Key: []byte("k"), Create: math.MaxInt64, Mod: math.MaxInt64, Version: math.MaxInt64, Lease: math.MinInt64},
		{Key: make([]byte, 1<<14), Value: make([]byte, 1<<21), Mod: 1},
	}}
	for i := range res.KVs {
		kvs := res.KVs[i : i+1]
		sent := proto.Size(&pb.RangeResponse{Kvs: rangeResponse(&pb.RangeRequest{}, &mvcc.RangeResult{KVs: kvs}).Kvs})
		if counted := responseSize(kvs); counted < sent {
			t.Errorf("key %d counts as %d bytes of %d", i, counted, sent)
		}
	}
}

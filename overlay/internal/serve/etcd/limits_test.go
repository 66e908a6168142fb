package etcd

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store/mvcc"
)

// A write may be as large as etcd takes it, and no byte larger.
func TestLargestRequest(t *testing.T) {
	_, c := serveLocal(t)
	const largest = 1_572_840 // with a key of one byte
	value := strings.Repeat("x", largest+1)
	_, err := c.Put(t.Context(), "k", value[:largest])
	check(t, err)
	if _, err := c.Put(t.Context(), "k", value); !errors.Is(err, rpctypes.ErrRequestTooLarge) {
		t.Errorf("one byte more: %v", err)
	}
	res, err := c.Txn(t.Context()).If(clientv3.Compare(clientv3.Value("k"), "<", value+"more")).Then(clientv3.OpGet("k")).Commit()
	if check(t, err); !res.Succeeded || len(res.Responses[0].GetResponseRange().Kvs[0].Value) != largest {
		t.Error("a transaction that only reads does not find the value")
	}
}

// Each list of a transaction has 128 operations, and a nested one what is left of those.
func TestMostOperations(t *testing.T) {
	_, c := serveLocal(t)
	nested := func(outer, inner int) error {
		ops := make([]clientv3.Op, outer)
		for i := range ops {
			puts := make([]clientv3.Op, inner)
			for k := range puts {
				puts[k] = clientv3.OpPut(fmt.Sprint(i, "/", k), "")
			}
			ops[i] = clientv3.OpTxn(nil, puts, nil)
		}
		_, err := c.Txn(t.Context()).Then(ops...).Commit()
		return err
	}
	check(t, nested(32, 96))
	if err := nested(32, 97); !errors.Is(err, rpctypes.ErrTooManyOps) {
		t.Errorf("one operation more: %v", err)
	}
}

// A transaction reads and deletes more than a page, and a watch gets the previous version of each key.
func TestLongAnswers(t *testing.T) {
	_, c := serveLocal(t)
	ctx := t.Context()
	const keys = 60
	value := func(i int) string { return strings.Repeat(fmt.Sprintf("%04d", i), 25<<10) }
	var last int64
	for i := range keys {
		res, err := c.Put(ctx, fmt.Sprintf("p/%02d", i), value(i))
		check(t, err)
		last = res.Header.Revision
	}
	ops := []clientv3.Op{clientv3.OpGet("p/", clientv3.WithPrefix()), clientv3.OpDelete("p/", clientv3.WithRange("p/50"), clientv3.WithPrevKV())}
	for _, i := range []int{58, 52, 56} { // with other keys between them, and out of order
		ops = append(ops, clientv3.OpPut(fmt.Sprintf("p/%02d", i), ""))
	}
	res, err := c.Txn(ctx).Then(ops...).Commit()
	check(t, err)
	if read, deleted := res.Responses[0].GetResponseRange(), res.Responses[1].GetResponseDeleteRange(); len(read.Kvs) != keys || len(deleted.PrevKvs) != 50 {
		t.Errorf("%d keys were read, and %d deleted ones returned", len(read.Kvs), len(deleted.PrevKvs))
	}
	events := (<-c.Watch(ctx, "p/", clientv3.WithPrefix(), clientv3.WithRev(last+1), clientv3.WithPrevKV())).Events
	if len(events) != 53 {
		t.Errorf("%d events", len(events))
	}
	for _, e := range events {
		var i int
		if _, err := fmt.Sscanf(string(e.Kv.Key), "p/%d", &i); err != nil || e.PrevKv == nil || string(e.PrevKv.Value) != value(i) {
			t.Errorf("the event of %s lacks its previous version", e.Kv.Key)
		}
	}
}

// A refusal that names older peers reaches the client with their names, and not as one that it would retry.
func TestOlderPeersAreNamed(t *testing.T) {
	s := status.Convert(reply(&client.Error{Code: client.CodeNotAvailable, Message: "needs a newer release at ada", Err: mvcc.ErrTooLarge}))
	if s.Code() != codes.FailedPrecondition || !strings.Contains(s.Message(), "ada") {
		t.Error(s)
	}
}

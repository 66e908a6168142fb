package etcd

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/chorus-net/chorus/internal/port"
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

// The remedy of an error reaches the client.
func TestRemedyIsNamed(t *testing.T) {
	s := status.Convert(reply(&client.Error{Code: client.CodeValueTooLarge, Message: "too long", Fix: "read in pages"}))
	if s.Code() != codes.ResourceExhausted || s.Message() != "too long: read in pages" {
		t.Error(s)
	}
}

// A delete whose answer would not fit deletes nothing. One that fits is served, though its first keys suggest otherwise.
func TestDeleteTooLargeForThePeer(t *testing.T) {
	s, addr := serve(t, Config{Service: newLocal(t), Budget: port.NewBudget(port.Limits{Size: mib, Largest: mib, Patience: time.Hour})})
	c, ctx := dial(t, clientv3.Config{Endpoints: []string{addr}}), t.Context()
	fill(t, s.Service, 1200, 1)
	fill(t, s.Service, 60, 20_000)
	if _, err := c.Delete(ctx, "k", clientv3.WithPrefix(), clientv3.WithPrevKV()); err == nil || !strings.Contains(err.Error(), "delete without prev_kv") {
		t.Errorf("a delete of 1.2 MB: %v", err)
	}
	res, err := c.Delete(ctx, "k000020", clientv3.WithRange("l"), clientv3.WithPrevKV())
	if check(t, err); len(res.PrevKvs) != 1180 {
		t.Errorf("%d keys were left to delete, want 1180", len(res.PrevKvs))
	}
	awaitUse(t, s.Budget, "all memory to be given back", func(use port.Use) bool { return use.Bytes == 0 })
}

// Only a put is refused for the length of its key. Other calls find what they would find at an etcd with the same keys.
func TestLongBounds(t *testing.T) {
	_, c := serveLocal(t)
	ctx := t.Context()
	longest, last := strings.Repeat("k", mvcc.MaxKey), strings.Repeat("\xff", mvcc.MaxKey)
	keys := []string{"\x01", "a", longest, longest[1:] + "l", last}
	if _, err := c.Put(ctx, longest+"k", ""); !errors.Is(err, rpctypes.ErrRequestTooLarge) {
		t.Errorf("a put of a longer key: %v", err)
	}
	for i, test := range []struct {
		key, end string
		want     int
	}{
		{longest + "k", "", 0},
		{longest + "\x00", "l", 1},
		{longest + "\x00", "\x00", 2},
		{longest + "a", longest + "b", 0},
		{longest, longest + "\x00", 1},
		{"a", last + "x", 4},
		{last + "x", "\x00", 0},
	} {
		var revision int64
		for _, key := range keys {
			res, err := c.Put(ctx, key, "v")
			check(t, err)
			revision = res.Header.Revision
		}
		end := clientv3.WithRange(test.end)
		watch := c.Watch(ctx, test.key, end, clientv3.WithRev(revision+1), clientv3.WithCreatedNotify())
		if res := <-watch; !res.Created || res.Err() != nil {
			t.Fatalf("range %d: the watch is refused: %v", i, res.Err())
		}
		got, err := c.Get(ctx, test.key, end)
		check(t, err)
		absent := clientv3.Compare(clientv3.Version(test.key), "=", 0).WithRange(test.end)
		txn, err := c.Txn(ctx).If(absent).Then(clientv3.OpGet(test.key, end)).Else(clientv3.OpGet(test.key, end)).Commit()
		check(t, err)
		deleted, err := c.Delete(ctx, test.key, end, clientv3.WithPrevKV())
		check(t, err)
		found := []int{len(got.Kvs), len(txn.Responses[0].GetResponseRange().Kvs), len(deleted.PrevKvs)}
		if test.want > 0 {
			found = append(found, len((<-watch).Events))
		}
		if slices.Min(found) != test.want || slices.Max(found) != test.want || txn.Succeeded != (test.want == 0) {
			t.Errorf("range %d: the calls find %v keys, want %d; absent: %t", i, found, test.want, txn.Succeeded)
		}
	}
}

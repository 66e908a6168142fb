package overlay

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store/mvcc"
)

// leftCaller is the context of a caller that is gone as soon as its request has arrived.
type leftCaller struct{ context.Context }

func (leftCaller) Done() <-chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}

// A lease ends also if the peer that asked for it died before it had the answer. When leases have ended, the log rests.
func TestLeaseWithoutCaller(t *testing.T) { virtual(t, testLeaseWithoutCaller) }

func testLeaseWithoutCaller(t *testing.T) {
	n := orderedRing(t, 1)[0]
	ctx := t.Context()
	do := func(c mvcc.Command) mvcc.Result {
		t.Helper()
		c.Namespace = "bank"
		r, err := n.ordered.Do(ctx, c)
		if err != nil || r.Err != nil {
			t.Fatal(err, r.Err)
		}
		return r
	}
	do(mvcc.Command{Grant: &mvcc.Lease{ID: 1, TTL: 1}}) // from now on the leader knows all leases
	id, err := n.kv.OrderedShard(ctx, "bank")
	if err != nil {
		t.Fatal(err)
	}
	put := mvcc.Command{Namespace: "bank", Txn: &mvcc.Txn{
		Leases: []mvcc.Lease{{ID: 2, TTL: 1}},
		Then:   []mvcc.Op{{Put: &mvcc.Put{Key: []byte("door"), Lease: 2}}},
	}}
	req := wire.LogRequest{Op: wire.LogDo, Member: n.mesh.Self.Incarnation, Body: put.AppendTo(nil)}
	h := rpc.Header{Method: wire.MethodLog, Shard: uint32(id), Epoch: n.replica.Shards.Config(id).Epoch}
	if _, err := n.ordered.ServeLog(leftCaller{ctx}, &rpc.Request{Header: h, Payload: wire.AppendLogRequest(nil, &req)}); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "the key is there", func() error {
		_, err := n.Get(ctx, "bank/door")
		return err
	})
	wait.Until(t, "the key ends with its lease", func() error {
		if rec, err := n.Get(ctx, "bank/door"); err == nil {
			return fmt.Errorf("%+v", rec)
		}
		return nil
	})
	before := do(mvcc.Command{Txn: new(mvcc.Txn)})
	time.Sleep(3 * time.Second)
	if after := do(mvcc.Command{Txn: new(mvcc.Txn)}); after.Index != before.Index+1 {
		t.Errorf("%d entries while nothing happened", after.Index-before.Index-1)
	}
}

// A lease ends although the peer that led its log died, and nobody asks for anything but changes.
func TestLeaseWithoutLeader(t *testing.T) { virtual(t, testLeaseWithoutLeader) }

func testLeaseWithoutLeader(t *testing.T) {
	nodes := orderedRing(t, 3)
	ctx, cancel := context.WithTimeout(t.Context(), giveUp)
	defer cancel()
	if _, err := nodes[0].WaitWell(ctx, nil); err != nil {
		t.Fatal(err)
	}
	if _, err := nodes[0].Put(ctx, "bank/door", nil, WithTTL(3*time.Second)); err != nil { // it leads
		t.Fatal(err)
	}
	watch, err := nodes[1].Watch(ctx, client.WatchSpec{Prefix: "bank/", Existing: true})
	if err != nil {
		t.Fatal(err)
	}
	defer watch.Close()
	for e := (client.Event{}); e.Key != "bank/door"; {
		if e, err = watch.Next(ctx); err != nil {
			t.Fatal(err)
		}
	}
	nodes[0].Kill()
	for e := (client.Event{}); e.Key != "bank/door"; {
		if e, err = watch.Next(ctx); err != nil {
			t.Fatal(err)
		}
	}
}

// Leases go on after all peers were started again, although nobody asks for anything.
func TestLeaseAfterRestart(t *testing.T) { virtual(t, testLeaseAfterRestart) }

func testLeaseAfterRestart(t *testing.T) {
	n := orderedRing(t, 1)[0]
	ctx := t.Context()
	if _, err := n.Put(ctx, "bank/door", nil, WithTTL(time.Second)); err != nil {
		t.Fatal(err)
	}
	home := n.cfg
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	home.Create = false
	n = joinTest(t, nil, home)
	time.Sleep(8 * time.Second) // to ask would have the log start, which has to do so by itself
	if _, err := n.Get(ctx, "bank/door"); !errors.Is(err, ErrNotFound) {
		t.Errorf("the key outlives its lease: %v", err)
	}
}

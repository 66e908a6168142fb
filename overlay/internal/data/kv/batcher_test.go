package kv

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/store"
)

// The queue of a peer that answers nothing is bounded, and does not stand in the way of others.
func TestQueueIsBounded(t *testing.T) {
	kv := openStore(t)
	kv.mesh.Group.Close() // nothing is sent
	o := kv.batches
	to := store.Voter{Peer: "b", Incarnation: 1}
	o.queues[to.Peer] = &peerQueue{peer: to.Peer, waiting: new(batch), senders: maxSenders} // who do not come back
	for i := range maxQueued {
		if err := o.send(to, 0, replica.CallOptions{}, []byte("record"), replySlot[store.WriteReply]{}); err != nil {
			t.Fatalf("write %d: %v", i, err)
		}
	}
	if err := o.send(to, 0, replica.CallOptions{}, []byte("record"), replySlot[store.WriteReply]{}); !errors.Is(err, errQueueFull) {
		t.Fatalf("one more: %v", err)
	}
	if err := o.send(store.Voter{Peer: "c"}, 0, replica.CallOptions{}, nil, replySlot[store.WriteReply]{}); !errors.Is(err, client.ErrClosed) {
		t.Fatal("the full queue of one peer stands in the way of another's")
	}
}

// Fences that a peer takes one by one, as those of older releases do, end like those of one call.
func TestFencesOneByOne(t *testing.T) {
	kv := openStore(t)
	var writes []wire.Write
	for _, ns := range []string{"a", "b"} {
		rec := kv.fenceRecord(0, ns, 1)
		writes = append(writes, wire.Write{Epoch: kv.replica.Shards.Config(0).Epoch, Request: store.WriteRequest{
			Target: store.Target{Incarnation: kv.mesh.Self.Incarnation}, Record: encode(&rec),
		}})
	}
	writes[1].Shard = kv.ShardsOfBank(1)[0]
	got := kv.fenceApart(kv.mesh.Self.Peer, writes)
	if got[0].Err != nil || got[0].Reply.Status != store.StatusOK || !errors.Is(got[1].Err, replica.ErrNoShard) {
		t.Errorf("%+v", got)
	}
	for i, ns := range []string{"a", "b"} {
		if _, found, err := kv.replica.Disk.Get(0, replica.FenceNamespace, ns); err != nil || found != (i == 0) {
			t.Errorf("fence of %s: %v, %v", ns, found, err)
		}
	}
}

// Each of several writes in one call has an answer of its own.
func TestWritesApart(t *testing.T) {
	kv := openStore(t)
	record := func(key string) (store.ShardID, []byte) {
		r := store.Record{Key: key, Position: store.Route("", key), Value: []byte("v")}
		if err := kv.Stamp(t.Context(), &r); err != nil {
			t.Fatal(err)
		}
		return store.Shard(r.Position, kv.mesh.Ring.Shards), r.AppendTo(nil)
	}
	write := func(key string) wire.Write {
		shard, b := record(key)
		return wire.Write{
			Shard: shard, Epoch: kv.replica.Shards.Config(shard).Epoch,
			Request: store.WriteRequest{Target: store.Target{Incarnation: kv.mesh.Self.Incarnation}, Record: b},
		}
	}
	good, again := write("a"), write("b")
	damaged, stranger, behind, elsewhere := write("c"), write("d"), write("e"), write("f")
	damaged.Request.Record[len(damaged.Request.Record)-1] ^= 1
	stranger.Request.Incarnation++
	behind.Epoch++
	elsewhere.Shard = store.ShardID((store.MaxBank + 1) * kv.mesh.Ring.Shards)
	got := kv.replica.Server.Writes(t.Context(), []wire.Write{good, damaged, stranger, behind, elsewhere, again})
	for i, want := range []struct {
		status store.Status
		fails  bool
	}{
		{status: store.StatusOK},
		{fails: true},
		{status: store.StatusNotMember},
		{status: store.StatusBehind},
		{fails: true},
		{status: store.StatusOK},
	} {
		if (got[i].Err != nil) != want.fails || got[i].Reply.Status != want.status {
			t.Errorf("write %d: %+v, want %+v", i, got[i], want)
		}
	}
	for _, key := range []string{"a", "b"} {
		if r, err := kv.Get(t.Context(), key); err != nil || string(r.Value) != "v" {
			t.Errorf("get %s: %+v, %v", key, r, err)
		}
	}
	for id := range kv.replica.Shards.All() {
		if g := &kv.replica.Shards.At(id).InFlight; g.Current != 0 || g.Former != 0 {
			t.Errorf("shard %d: writes left over: %+v", id, g)
		}
	}
}

// The queue of a peer goes when it is empty.
func TestEmptyQueuesGo(t *testing.T) {
	kv := openStore(t)
	if err := kv.mesh.Each(t.Context(), 500, func(ctx context.Context, i int) error {
		_, err := kv.Put(ctx, fmt.Sprint(i), nil)
		return err
	}); err != nil {
		t.Fatal(err)
	}
	kv.mesh.Group.Close() // waits for the senders
	if len(kv.batches.queues) != 0 {
		t.Errorf("%d queues", len(kv.batches.queues))
	}
}

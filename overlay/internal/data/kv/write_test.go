package kv

import (
	"errors"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
)

// A key that is put is read, listed and deleted by quorum, here of one.
func TestPutGetDelete(t *testing.T) {
	kv, ctx := openStore(t), t.Context()
	r, err := kv.Put(ctx, "photos/7", []byte("v"))
	if err != nil || r.W != 1 || len(r.Acks) != 1 || !r.Acks[0].Synced {
		t.Fatalf("put: %+v, %v", r, err)
	}
	if rec, err := kv.Get(ctx, "photos/7"); err != nil || string(rec.Value) != "v" || rec.Version != r.Version {
		t.Errorf("get: %+v, %v", rec, err)
	}
	if keys, err := kv.List(ctx, "photos/", "", 0); err != nil || !cmp.Equal(keys, []string{"photos/7"}) {
		t.Errorf("list: %q, %v", keys, err)
	}
	if _, err := kv.Delete(ctx, "photos/7"); err != nil {
		t.Error(err)
	}
	if _, err := kv.Get(ctx, "photos/7"); !errors.Is(err, client.ErrNotFound) {
		t.Errorf("get after the delete: %v", err)
	}
}

// A receipt of a shard that moves tells its voters, of which there are N, from
// those that the shard moves to.
func TestReceiptWhileAShardMoves(t *testing.T) {
	kv, v := openStore(t), voters("a", "b", "c", "d")
	config := store.Config{Epoch: 4, Voters: v[:3], Next: v[2:]}
	var w store.Write
	st := w.Start(config, store.LevelQuorum, store.Version{Clock: 1, Writer: 1})
	for i, synced := range []bool{true, false, true, true} {
		w.Reply(st.Round, i, store.WriteReply{Status: store.StatusOK, Synced: synced})
	}
	id := func(i int) string { return kv.mesh.FormatID(v[i].Peer) }
	got := kv.receipt("k", &w)
	want := client.Receipt{
		Key: "k", Version: w.Version().String(), Hints: []string{}, W: 2, N: 3, Epoch: 4,
		Acks:    []client.Ack{{Peer: id(0), Synced: true}, {Peer: id(1)}, {Peer: id(2), Synced: true}},
		Joining: []client.Ack{{Peer: id(3), Synced: true}},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

package kv

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/store"
)

// countedReads counts the calls to a real replica. Those for batches fail with err, unless that is nil.
type countedReads struct {
	readers
	err            error
	alone, batches int
}

func (c *countedReads) AskRead(ctx context.Context, to store.Voter, id store.ShardID, by replica.CallOptions, ns, key string) (store.ReadReply, error) {
	c.alone++
	return c.readers.AskRead(ctx, to, id, by, ns, key)
}

func (c *countedReads) AskReads(ctx context.Context, to chord.PeerID, reads []wire.Read, progress rpc.Progress) ([]wire.ReadResult, error) {
	if c.batches++; c.err != nil {
		return nil, c.err
	}
	return c.readers.AskReads(ctx, to, reads, progress)
}

// readTogether begins reads of the keys 0 to count-1 before any goroutine of the batcher runs, and returns them when all have ended.
func readTogether(t *testing.T, kv *Store, count int) (reads []*store.Read, why []error) {
	t.Helper()
	var waiting []func(context.Context)
	kv.reads.start = func(run func(context.Context)) bool { waiting = append(waiting, run); return true }
	var running []*execution[store.ReadReply]
	for i := range count {
		key, r := fmt.Sprint(i), new(store.Read)
		shard := store.Shard(store.Route("", key), kv.mesh.Ring.Shards)
		e := &execution[store.ReadReply]{store: kv, op: r, ended: make(chan struct{})}
		e.send = func(to store.Voter, by replica.CallOptions, s replySlot[store.ReadReply]) error {
			return kv.reads.send(keyRead{to: to, shard: shard, by: by, key: key, answer: s})
		}
		r.Believe(replica.MaxClock())
		e.step(func() store.Step { return r.Start(kv.replica.Shards.Config(shard), store.LevelQuorum, "", key, nil) })
		reads, running = append(reads, r), append(running, e)
	}
	for i := 0; i < len(waiting); i++ {
		waiting[i](t.Context())
	}
	for i, e := range running {
		if !e.over.Load() {
			t.Fatalf("read %d has no answer", i)
		}
		why = append(why, e.why)
	}
	if len(kv.reads.open) > 0 {
		t.Errorf("%d batches are still open", len(kv.reads.open))
	}
	return reads, why
}

// Each read gets the record of its own key, by as few calls as the peer and the size of the answer allow.
func TestReadsShareCalls(t *testing.T) {
	for _, tt := range []struct {
		name           string
		count, size    int
		err            error
		alone, batches int // calls for two rounds of reads
	}{
		{name: "one", count: 1, size: 10, alone: 2},
		{name: "many", count: readsPerCall + 2, size: 10, batches: 4},
		{name: "large values", count: 5, size: 100 << 10, alone: 6, batches: 2},
		{name: "earlier release", count: 5, size: 10, err: &rpc.Error{Code: rpc.CodeUnknownMethod}, alone: 10, batches: 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			kv := openStore(t)
			for i := range tt.count {
				if _, err := kv.Put(t.Context(), fmt.Sprint(i), bytes.Repeat([]byte{byte(i)}, tt.size)); err != nil {
					t.Fatal(err)
				}
			}
			calls := &countedReads{readers: kv.replica, err: tt.err}
			kv.reads.replicas = calls
			for range 2 {
				reads, why := readTogether(t, kv, tt.count)
				for i, r := range reads {
					rec, _, err := kv.foundRecord(fmt.Sprint(i), r)
					if err = errors.Join(err, why[i]); err != nil || !bytes.Equal(rec.Value, bytes.Repeat([]byte{byte(i)}, tt.size)) {
						t.Errorf("read %d: %.20q, %v", i, rec.Value, err)
					}
				}
			}
			if calls.alone != tt.alone || calls.batches != tt.batches {
				t.Errorf("%d calls for one read and %d for several, want %d and %d", calls.alone, calls.batches, tt.alone, tt.batches)
			}
		})
	}
}

// If the call of a batch fails, each of its reads hears why.
func TestReadsFailTogether(t *testing.T) {
	kv := openStore(t)
	kv.reads.replicas = &countedReads{err: rpc.ErrBusy}
	_, why := readTogether(t, kv, 3)
	for i, err := range why {
		if !errors.Is(err, rpc.ErrBusy) {
			t.Errorf("read %d: %v", i, err)
		}
	}
}

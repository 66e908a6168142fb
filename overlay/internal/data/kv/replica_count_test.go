package kv

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
)

// A peer whose clock is behind the horizon of a shard can give a namespace replicas of its own.
func TestFenceAboveHorizon(t *testing.T) { bubble.Parallel(t, testFenceAboveHorizon) }

func testFenceAboveHorizon(t *testing.T) {
	kv := openStore(t)
	ahead := store.ClockAt(time.Now().Add(store.DefaultSkew / 2))
	for _, id := range kv.ShardsOfBank(0) {
		if _, err := kv.replica.Shards.Update(t.Context(), id, func(s *store.State) (bool, error) {
			s.Closed = ahead
			return true, nil
		}); err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	if _, err := kv.ChangeNamespace(ctx, client.Namespace{Name: "ns", Replicas: 1}, "n"); err != nil {
		t.Fatal(err)
	}
	if ns, err := kv.Namespace(ctx, "ns"); err != nil || ns.Replicas != 1 {
		t.Errorf("%+v, %v", ns, err)
	}
}

// Callers who make namespaces ordered at the same time wait their turn, although their fences would overflow the queue of a slow
// replica. A caller who gives up meanwhile leaves no attempt behind.
func TestAttemptsTakeTurns(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		kv := openStore(t)
		order := func(ctx context.Context, name string) error {
			_, err := kv.ChangeNamespace(ctx, client.Namespace{Name: name, Class: client.ClassOrdered}, "class")
			return err
		}
		wait.NoError(t, order(t.Context(), "first"))
		serve, slow := kv.fences.serve, make(chan struct{})
		kv.fences.serve = func(ctx context.Context, writes []wire.Write) []wire.WriteResult {
			<-slow
			return serve(ctx, writes)
		}
		var all sync.WaitGroup
		errs := make([]error, (maxQueued+2*MaxBatch)/kv.mesh.Ring.Shards)
		for i := range errs {
			all.Go(func() { errs[i] = order(t.Context(), fmt.Sprint("ns", i)) })
		}
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := order(ctx, "late"); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a caller who cannot wait: %v", err)
		}
		close(slow)
		all.Wait()
		for i, err := range errs {
			wait.NoError(t, err)
			_, err = kv.OrderedShard(t.Context(), fmt.Sprint("ns", i))
			wait.NoError(t, err)
		}
		if has, err := kv.Settings.readReplicas(t.Context(), "late"); err != nil || has.version != 0 {
			t.Errorf("it has left %+v, %v", has, err)
		}
	})
}

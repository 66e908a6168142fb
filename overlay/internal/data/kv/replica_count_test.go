package kv

import (
	"context"
	"testing"
	"time"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
)

// A peer whose clock is behind the horizon of a shard can give a namespace replicas of its own.
func TestFenceAboveHorizon(t *testing.T) {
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

package placement

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/kv"
	"github.com/chorus-net/chorus/overlay/internal/data/ordered"
	"github.com/chorus-net/chorus/overlay/internal/data/repair/repairtest"
	"github.com/chorus-net/chorus/store"
)

// openPlacement returns the part of a peer that is alone in its ring, and votes in all shards.
func openPlacement(t *testing.T) (*Placement, *kv.Store) {
	t.Helper()
	local := repairtest.Open(t)
	local.OpenHost(t)
	keys := kv.New(local.Mesh, local.Replica, local.Repair)
	if err := keys.Open(); err != nil {
		t.Fatal(err)
	}
	pl := New(local.Mesh, local.Replica, local.Repair, keys, ordered.New(local.Mesh, local.Replica, local.Repair, keys))
	if err := pl.Open(); err != nil {
		t.Fatal(err)
	}
	return pl, keys
}

// A tombstone is dropped once it is old enough: the horizon of its shard rises above it.
func TestCollectShard(t *testing.T) {
	pl, keys := openPlacement(t)
	if _, err := keys.Delete(t.Context(), "k"); err != nil {
		t.Fatal(err)
	}
	id := store.Shard(store.Route("", "k"), pl.mesh.Ring.Shards)
	if err := pl.CollectShard(t.Context(), id); err != nil {
		t.Fatal(err)
	}
	if waiting, blockers := pl.GCBlockers(); waiting != 1 || len(blockers) > 0 {
		t.Errorf("a day too early %d records wait, for %+v", waiting, blockers)
	}
	pl.replica.Policy.ReclaimAfter = -time.Minute // the tombstone is a minute older than that
	if err := pl.CollectShard(t.Context(), id); err != nil {
		t.Fatal(err)
	}
	if waiting, _ := pl.GCBlockers(); waiting != 0 || pl.replica.Shards.Config(id).Horizon == 0 {
		t.Errorf("%d records wait, with the horizon at %d", waiting, pl.replica.Shards.Config(id).Horizon)
	}
}

// A shard whose other voters are gone waits for them, until the operator forgets them by force.
func TestForgetByForce(t *testing.T) {
	pl, _ := openPlacement(t)
	id, ctx := store.ShardID(3), t.Context()
	voters := []store.Voter{pl.mesh.Self, {Peer: "a", Incarnation: 1}, {Peer: "b", Incarnation: 1}}
	if _, err := pl.replica.Shards.Learn(ctx, id, store.Config{Epoch: 9, Voters: voters}); err != nil {
		t.Fatal(err)
	}
	pl.Survey = func(context.Context) map[store.ShardID]wire.ShardReport { return nil }
	both := []string{pl.mesh.FormatID("a"), pl.mesh.FormatID("b")}
	if plan, err := pl.PlanForget(ctx, both[0]); err != nil || !plan.Force || len(plan.Waits) != 1 || plan.Waits[0].ID != both[1] {
		t.Errorf("plan for one of two: %+v, %v", plan, err)
	}
	if _, err := pl.ForgetAll(ctx, client.ForgetAllSpec{Peers: both}); !errors.Is(err, client.ErrQuorum) {
		t.Errorf("without force: %v", err)
	}
	list, err := pl.ForgetAll(ctx, client.ForgetAllSpec{Peers: both, Force: true})
	if err != nil || len(list) != 2 || len(list[1].Forced) != 1 || len(list[1].Waits) > 0 {
		t.Fatalf("by force: %+v, %v", list, err)
	}
	if _, advanced := pl.move(ctx, id); !advanced {
		t.Error("the shard gets nowhere")
	}
	if c := pl.replica.Shards.Config(id); len(c.Voters) != 1 || !c.IsVoter(pl.mesh.Self) || c.Forces() != 1 {
		t.Errorf("the shard goes on with %+v", c)
	}
}

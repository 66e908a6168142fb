package overlay

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/store"
)

// giveUp is how long tests wait for what has to happen. It is far more than that takes, as machines may be slow and busy.
const giveUp = 5 * time.Minute

// newestConfig returns the configuration of a shard of the highest epoch that a node
// holds: who has no seat may hold an old one.
func newestConfig(nodes []*Node, id store.ShardID) (c store.Config) {
	for _, n := range nodes {
		if known := n.replica.Shards.Config(id); known.Epoch > c.Epoch {
			c = known
		}
	}
	return c
}

// alike reports whether the ring is these nodes, as each of them sees it, and all
// shards have a number of voters, or what their bank wants, who hold the same records under the same
// configuration and mean to change nothing, while nobody else holds any.
func alike(nodes []*Node, voters int) error {
	for _, n := range nodes {
		if view := n.mesh.View(); view.Len() != len(nodes) {
			return fmt.Errorf("%s sees %d peers of %d", n.Name(), view.Len(), len(nodes))
		}
	}
	ring := voters
	for id := range nodes[0].replica.Shards.All() {
		voters := ring
		if id.Bank(nodes[0].mesh.Ring.Shards) != 0 {
			voters = min(nodes[0].kv.Replicas(id), len(nodes))
		}
		var (
			c      = newestConfig(nodes, id)
			holder *Node
			seats  int
		)
		for _, n := range nodes {
			counts := n.replica.Disk.Counts(id)
			switch {
			case !c.IsMember(n.mesh.Self):
				// A peer keeps what it had for ReplaceAfter at least, which some tests make longer than they wait.
				if counts.Live+counts.Tombstones > 0 && n.replica.Policy.ReplaceAfter < wait.Patience {
					return fmt.Errorf("shard %d: %s has no seat and %d records", id, n.Name(), counts.Live)
				}
				continue
			case !n.replica.Shards.Config(id).Equal(c):
				return fmt.Errorf("shard %d: %s goes by epoch %d, not %d", id, n.Name(), n.replica.Shards.Config(id).Epoch, c.Epoch)
			case !n.placement.AtRest(id):
				return fmt.Errorf("shard %d: %s moves it on from epoch %d", id, n.Name(), c.Epoch)
			case holder == nil:
				holder = n
			case n.replica.Disk.Fingerprint(id) != holder.replica.Disk.Fingerprint(id) || counts != holder.replica.Disk.Counts(id):
				return fmt.Errorf("shard %d: %s and %s differ: %+v, %+v", id, n.Name(), holder.Name(), counts, holder.replica.Disk.Counts(id))
			}
			seats++
		}
		if !c.Stable() || seats != voters || len(c.Voters) != voters {
			return fmt.Errorf("shard %d: %d voters, %d of them here, stable %t", id, len(c.Voters), seats, c.Stable())
		}
	}
	return nil
}

// Replicas become alike without anybody reading: those of a peer that was down
// during writes and deletes, and those of peers that take over from others,
// who drop their copies.
func TestReplicasBecomeAlike(t *testing.T) { virtual(t, testReplicasBecomeAlike) }

func testReplicasBecomeAlike(t *testing.T) {
	cfg := Config{ReplaceAfter: time.Second, RepairEvery: time.Hour}
	home := NewMemory()
	first := joinTest(t, nil, cfg)
	second := joinTest(t, first, cfg)
	cfg.Memory = home
	third := joinTest(t, first, cfg)
	cfg.Memory = nil
	// Where all are there all are to have it: what a busy one missed would wait for a repair.
	write := func(from, to int, w Level) {
		t.Helper()
		for i := from; i < to; i++ {
			err := errors.New("not tried")
			for try := 0; err != nil && try < 12; try++ { // a voter that is replaced meanwhile may not answer
				_, err = first.Put(t.Context(), fmt.Sprintf("k/%d", i), []byte("v"), WithW(w))
			}
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	write(0, 100, All)
	wait.Until(t, "three replicas", func() error { return alike([]*Node{first, second, third}, 3) })

	third.Kill()
	write(50, 150, Quorum)
	for i := range 25 {
		if _, err := first.Delete(t.Context(), fmt.Sprintf("k/%d", i)); err != nil {
			t.Fatal(err)
		}
	}
	third = joinTest(t, second, Config{Memory: home, ReplaceAfter: cfg.ReplaceAfter, RepairEvery: cfg.RepairEvery})
	wait.Until(t, "caught up after a restart", func() error { return alike([]*Node{first, second, third}, 3) })

	nodes := []*Node{first, second, third}
	for range 2 {
		nodes = append(nodes, joinTest(t, second, cfg))
		write(100, 200, All)
		wait.Until(t, fmt.Sprintf("%d peers", len(nodes)), func() error { return alike(nodes, 3) })
	}
	for _, n := range nodes {
		for i := range 200 {
			_, err := n.Get(t.Context(), fmt.Sprintf("k/%d", i))
			if deleted := errors.Is(err, ErrNotFound); deleted != (i < 25) || err != nil && !deleted {
				t.Errorf("get k/%d at %s: %v", i, n.Name(), err)
			}
		}
	}
}

// A record that a read finds missing at a replica is written there.
func TestReadRepairs(t *testing.T) { virtual(t, testReadRepairs) }

func testReadRepairs(t *testing.T) {
	cfg := Config{RepairEvery: time.Hour, ReplaceAfter: time.Hour}
	nodes := trio(t, cfg)
	rec := store.Record{Namespace: "", Key: "lonely", Position: store.Route("", "lonely"), Value: []byte("v")}
	if err := nodes[0].kv.Stamp(t.Context(), &rec); err != nil {
		t.Fatal(err)
	}
	id := store.Shard(rec.Position, 16)
	if _, err := nodes[0].replica.Disk.Apply(t.Context(), id, rec.AppendTo(nil)); err != nil {
		t.Fatal(err)
	}
	if got, err := nodes[1].Get(t.Context(), "lonely", WithR(All)); err != nil || string(got.Value) != "v" {
		t.Fatalf("get: %q, %v", got.Value, err)
	}
	wait.Until(t, "repaired by a read", func() error { return alike(nodes, 3) })
}

// A program that does not lend itself gets advice instead of a WebAssembly job.
func TestSubmitModuleWithoutInit(t *testing.T) { virtual(t, testSubmitModuleWithoutInit) }

func testSubmitModuleWithoutInit(t *testing.T) {
	n := joinTest(t, nil, Config{})
	_, err := n.Submit(t.Context(), JobSpec{Code: Code{Module: []byte("\x00asm\x01\x00\x00\x00")}, Inputs: [][]byte{nil}})
	if codeOf(err) != "not-available" {
		t.Errorf("submit: %v", err)
	}
}

package overlay

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/internal/data/repair"
	"github.com/chorus-net/chorus/store"
)

// A catch-up that was cut off goes on where it was, and sends nothing again.
func TestCatchUpResumes(t *testing.T) { virtual(t, testCatchUpResumes) }

func testCatchUpResumes(t *testing.T) {
	cfg := Config{RepairEvery: time.Hour}
	first := joinTest(t, nil, cfg)
	second := joinTest(t, first, cfg)
	wait.Until(t, "two voters", func() error { return alike([]*Node{first, second}, 2) })

	// Some pages of versions, for their keys are long, and beyond two thirds of them a
	// record that nobody takes.
	const shard, keys, bad = 0, 900, 600
	began := time.Now()
	first.repair.Kick()
	second.repair.Kick()
	(&damageTest{t: t, nodes: []*Node{first, second}}).rest(shard, began) // what else they ask counts, too
	var records [][]byte
	var names []string
	for i := 0; len(records) < keys; i++ {
		r := store.Record{Namespace: "k", Key: fmt.Sprintf("%06d-%s", i, strings.Repeat("k", 900)), Value: []byte("v")}
		r.Version = store.Version{Clock: uint64(time.Now().UnixMilli()) << 16, Writer: 1}
		r.Position = store.Route(r.Namespace, r.Key)
		if store.Shard(r.Position, first.mesh.Ring.Shards) != shard {
			continue
		}
		if len(records) == bad {
			r.Class = store.ClassPaxos
		}
		records, names = append(records, r.AppendTo(nil)), append(names, r.Key)
	}
	if _, err := first.replica.Disk.ApplyMany(t.Context(), shard, records); err != nil {
		t.Fatal(err)
	}

	p, c := second.repair, second.replica.Shards.Config(shard)
	catch := repair.NewProgress(c)
	run := func() (synced bool, meta uint64) {
		catch.Running, catch.Done = true, make(chan struct{})
		before := second.replica.Repairs.Meta.Load()
		p.SyncFromVoters(shard, c, catch)
		return slices.Contains(catch.From, first.mesh.Self), second.replica.Repairs.Meta.Load() - before
	}
	synced, whole := run()
	if synced || catch.Reached[first.mesh.Self] == "" {
		t.Fatalf("synchronised: %t, up to %q: the first run was to be cut off", synced, catch.Reached[first.mesh.Self])
	}
	if _, again := run(); again > whole/2 { // up to the same record
		t.Errorf("cut off again, after %d bytes of metadata: it took %d the first time", again, whole)
	}
	fix := store.Record{Namespace: "k", Key: names[bad], Version: store.Version{Clock: uint64(time.Now().UnixMilli())<<16 + 1, Writer: 1}}
	fix.Position = store.Route(fix.Namespace, fix.Key)
	if _, err := first.replica.Disk.Apply(t.Context(), shard, fix.AppendTo(nil)); err != nil {
		t.Fatal(err)
	}
	synced, _ = run()
	if a, b := first.replica.Disk.Fingerprint(shard), second.replica.Disk.Fingerprint(shard); !synced || a != b {
		t.Errorf("synchronised: %t, fingerprints %v and %v", synced, a, b)
	}
}

// A peer that has its seat back drops what a horizon has settled meanwhile. What it is about
// to drop does not count as held when it catches up.
func TestCatchUpAfterClean(t *testing.T) { virtual(t, testCatchUpAfterClean) }

func testCatchUpAfterClean(t *testing.T) {
	cfg := Config{RepairEvery: time.Hour, ReplaceAfter: time.Minute}
	first := joinTest(t, nil, cfg)
	second := joinTest(t, first, cfg)
	wait.Until(t, "two voters", func() error { return alike([]*Node{first, second}, 2) })
	if _, err := first.Put(t.Context(), "k/0", []byte("v"), WithW(All)); err != nil {
		t.Fatal(err)
	}
	id := store.Shard(store.Route("k", "0"), first.mesh.Ring.Shards)
	c := second.replica.Shards.Config(id)
	back := store.Config{
		Epoch: c.Epoch + 10, Voters: []store.Voter{first.mesh.Self}, Next: []store.Voter{first.mesh.Self, second.mesh.Self},
		Horizon: store.ClockAt(time.Now()), Raised: c.Epoch + 5,
	}
	// A write under way keeps it from dropping them.
	_, _, pass, err := second.replica.Shards.BeginWrite(t.Context(), id, second.mesh.Self.Incarnation, c.Epoch)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := first.replica.Shards.Update(t.Context(), id, func(st *store.State) (bool, error) {
		st.Clean = back.Raised
		return st.Learn(back)
	}); err != nil {
		t.Fatal(err)
	}
	learned := make(chan error, 1)
	go func() { learned <- second.replica.Server.Learn(t.Context(), id, back) }()
	wait.Until(t, "the seat is back", func() error {
		if e := second.replica.Shards.Config(id).Epoch; e != back.Epoch {
			return fmt.Errorf("epoch %d", e)
		}
		return nil
	})
	second.repair.CatchUp(id, back)
	second.repair.Await(t.Context(), id)
	second.replica.Shards.EndWrite(id, pass)
	if err := <-learned; err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "synchronised", func() error {
		if !slices.Contains(second.repair.Synced(id, back), first.mesh.Self) {
			return errors.New("not yet")
		}
		return nil
	})
	if _, found, err := second.replica.Disk.Get(id, "k", "0"); err != nil || !found {
		t.Errorf("after it synchronised: found %t, %v", found, err)
	}
}

package overlay

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/internal/chunk"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
)

// loseRange has the disk of a peer lose the records and promises in a range of all shards.
func loseRange(t *testing.T, n *Node, from, to string) {
	t.Helper()
	for id := range n.replica.Shards.All() {
		d := disk.Doubt{Shard: id, Space: disk.Records, From: from, To: to}
		wait.NoError(t, n.replica.Disk.Suspect(t.Context(), d, disk.Doubt{Shard: id, Space: disk.Promises, From: from, To: to}))
		page := valueOf(n.replica.Disk.Scan(id, disk.Query{}))(t)
		valueOf(n.replica.Disk.RemoveMany(t.Context(), id, slices.DeleteFunc(page.Entries, func(e store.Entry) bool { return !d.Has(e.Key) })))(t)
	}
}

// wantLosses waits until a ring names exactly these losses, as kind and key, and has no other damage.
func wantLosses(t *testing.T, n *Node, want ...string) {
	t.Helper()
	wait.Until(t, "the losses are named", func() error {
		var got []string
		for _, l := range valueOf(n.Lost(t.Context()))(t).Losses {
			got = append(got, fmt.Sprint(l.Kind, " ", l.Key, l.From))
		}
		h := valueOf(n.Health(t.Context()))(t)
		restoring := slices.ContainsFunc(h.Problems, func(c client.Check) bool { return c.Name != "lost" })
		if !slices.Equal(slices.Compact(got), want) || restoring || h.Well != (len(want) == 0) {
			return fmt.Errorf("lost %q; health: %q", got, h.Why)
		}
		return nil
	})
}

// All replicas of all shards lose ranges, and each record has one copy left. Calls wait for the repair, and get right answers.
func TestEveryReplicaDamaged(t *testing.T) { virtual(t, testEveryReplicaDamaged) }

func testEveryReplicaDamaged(t *testing.T) {
	nodes, ctx := trio(t, Config{}), t.Context()
	large := bytes.Repeat([]byte("large"), chunk.Size)
	valueOf(nodes[0].PutStream(ctx, "large", bytes.NewReader(large)))(t)
	for i := range 50 {
		valueOf(nodes[0].Put(ctx, damageKey(i), damageValue(i)))(t)
		valueOf(nodes[0].Count(ctx, damageKey(i), int64(i)))(t)
	}
	wait.Until(t, "three replicas", func() error { return alike(nodes, 3) })
	loseRange(t, nodes[0], "", "k/3")
	loseRange(t, nodes[1], "", "")
	loseRange(t, nodes[2], "k/3", "")
	if keys, err := nodes[1].List(ctx, "k/", "", 0); len(keys) != 50 || err != nil {
		t.Errorf("listed %d keys, %v", len(keys), err)
	}
	for i := range 50 {
		if r, err := nodes[i%3].Get(ctx, damageKey(i), WithR(One)); !bytes.Equal(r.Value, damageValue(i)) {
			t.Errorf("key %d: %q, %v", i, r.Value, err)
		}
		if sum, err := nodes[i%3].Count(ctx, damageKey(i), 1); sum != int64(i+1) {
			t.Errorf("register %d: %d, %v", i, sum, err)
		}
	}
	if got, err := io.ReadAll(valueOf(nodes[1].GetStream(ctx, "large"))(t)); !bytes.Equal(got, large) {
		t.Errorf("the large value has %d bytes, %v", len(got), err)
	}
	wantLosses(t, nodes[0])
	wait.Until(t, "three replicas again", func() error { return alike(nodes, 3) })
}

// A range that all replicas have lost is named, and stops the calls that need it until the loss is accepted.
func TestRangeLostEverywhere(t *testing.T) { virtual(t, testRangeLostEverywhere) }

func testRangeLostEverywhere(t *testing.T) {
	nodes, ctx := trio(t, Config{}), t.Context()
	for _, key := range []string{"a/1", "b/1"} {
		valueOf(nodes[0].Put(ctx, key, []byte("v"), WithW(All)))(t)
	}
	valueOf(nodes[0].Count(ctx, "r", 5))(t)
	wait.Until(t, "three replicas", func() error { return alike(nodes, 3) })
	for _, n := range nodes {
		loseRange(t, n, "_cas/r", "_cas/s")
		loseRange(t, n, "a/", "a0")
	}
	wantLosses(t, nodes[1], "range _cas/r", "range a/")
	began := time.Now()
	_, get := nodes[0].Get(ctx, "a/1")
	_, list := nodes[1].List(ctx, "", "", 0)
	_, count := nodes[2].Count(ctx, "r", 1)
	if !errors.Is(get, ErrDamaged) || !errors.Is(list, ErrDamaged) || !errors.Is(count, ErrDamaged) || time.Since(began) > time.Second {
		t.Errorf("after %v: %v; %v; %v", time.Since(began), get, list, count)
	}
	if keys, err := nodes[0].List(ctx, "b/", "", 0); len(keys) != 1 {
		t.Errorf("other keys: %q, %v", keys, err)
	}
	if l := valueOf(nodes[2].AcceptLoss(ctx))(t); len(l.Losses) != 2*nodes[0].mesh.Ring.Shards {
		t.Errorf("accepted %+v", l)
	}
	wantLosses(t, nodes[0])
	if _, err := nodes[0].Get(ctx, "a/1"); !errors.Is(err, ErrNotFound) {
		t.Errorf("after the loss was accepted: %v", err)
	}
}

// Values that are damaged at all peers that have them are named, also if a peer that was away has none or an older one.
func TestValuesLost(t *testing.T) { virtual(t, testValuesLost) }

func testValuesLost(t *testing.T) {
	configs, ctx := make([]Config, 3), t.Context()
	nodes := ringWith(t, 3, func(i int) Config {
		configs[i] = Config{Home: t.TempDir(), Engine: "badger4", ReplaceAfter: time.Hour}
		return configs[i]
	})
	wait.Until(t, "three replicas", func() error { return alike(nodes, 3) })
	value := func(i int) []byte { return append(damageValue(i), make([]byte, 32<<10)...) }
	for i := range 3 {
		valueOf(nodes[0].Put(ctx, damageKey(i), value(i), WithW(All)))(t)
	}
	// Of these only k/stale shares its shard with k/missed, which shows that the peer was behind.
	valueOf(nodes[0].Put(ctx, "k/stale", []byte("old"), WithW(All)))(t)
	valueOf(nodes[0].Put(ctx, "k/older", []byte("old"), WithW(All)))(t)
	valueOf(nodes[0].PutStream(ctx, "large", bytes.NewReader(append(value(3), make([]byte, 3*chunk.Size)...)), WithW(All)))(t)
	wait.NoError(t, nodes[2].Close())
	valueOf(nodes[0].Put(ctx, "k/stale", value(4)))(t)
	valueOf(nodes[0].Put(ctx, "k/missed", value(5)))(t)
	valueOf(nodes[0].Put(ctx, "k/older", value(6)))(t)
	for i, damaged := range [][]int{{0, 1, 2, 3, 4, 5, 6}, {0, 1, 2, 3, 4, 5, 6}, {1, 2, 3}} {
		wait.NoError(t, nodes[i].Close())
		for _, k := range damaged {
			(&damageTest{t: t}).flip(filepath.Join(configs[i].Home, bootstrap.DataDir), k)
		}
	}
	time.Sleep(time.Second)
	nodes[0] = joinTest(t, nil, configs[0])
	nodes[1], nodes[2] = joinTest(t, nodes[0], configs[1]), joinTest(t, nodes[0], configs[2])
	if r, err := nodes[0].Get(ctx, damageKey(0)); !bytes.Equal(r.Value, value(0)) {
		t.Errorf("the key with one good copy: %v", err)
	}
	for _, key := range []string{"k/1", "k/2", "k/missed", "k/older", "k/stale"} {
		if r, err := nodes[0].Get(ctx, key); !errors.Is(err, ErrDamaged) {
			t.Errorf("%s: %q, %v", key, r.Value, err)
		}
	}
	if _, err := io.ReadAll(valueOf(nodes[0].GetStream(ctx, "large"))(t)); err == nil {
		t.Error("the large value was read")
	}
	wantLosses(t, nodes[2], "key k/1", "key k/2", "key k/missed", "key k/older", "key k/stale", "value large")
	if _, err := nodes[2].Get(ctx, "k/missed", WithR(One)); !errors.Is(err, ErrDamaged) {
		t.Errorf("at the peer that never had the key: %v", err)
	}

	valueOf(nodes[1].Put(ctx, "k/1", []byte("anew")))(t)
	valueOf(nodes[1].Delete(ctx, "k/2"))(t)
	valueOf(nodes[1].Delete(ctx, "large"))(t)
	if r, err := nodes[2].Get(ctx, "k/1"); string(r.Value) != "anew" {
		t.Errorf("a key that was written anew: %v", err)
	}
	wantLosses(t, nodes[2], "key k/missed", "key k/older", "key k/stale")
	valueOf(nodes[0].AcceptLoss(ctx))(t)
	wantLosses(t, nodes[2])
	if keys, err := nodes[0].List(ctx, "", "", 0); !slices.Equal(keys, []string{"k/0", "k/1", "k/older", "k/stale"}) {
		t.Errorf("listed %q, %v", keys, err)
	}
}

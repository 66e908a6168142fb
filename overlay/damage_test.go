package overlay

import (
	"cmp"
	"errors"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/repair"
	"github.com/chorus-net/chorus/store"
)

// newDamageTrial forms a ring of three peers, the last of which has a disk, and returns
// with it a key whose shard the last one leads: it has most of the positions, so that it leads some.
func newDamageTrial(t *testing.T, cfg Config) (d *damageTest, k int, id store.ShardID) {
	d = &damageTest{t: t, cfg: cfg}
	d.nodes = []*Node{joinTest(t, nil, d.cfg)}
	d.nodes = append(d.nodes, joinTest(t, d.nodes[0], d.cfg))
	d.cfg.Home, d.cfg.Engine, d.cfg.Weight, d.cfg.cache = t.TempDir(), "badger4", 4*chord.DefaultWeight, -1
	d.nodes = append(d.nodes, joinTest(t, d.nodes[0], d.cfg))
	d.alike("three replicas")
	for ; ; k++ {
		ns, name := store.SplitKey(damageKey(k))
		id = store.Shard(store.Route(ns, name), d.last().mesh.Ring.Shards)
		if d.last().blob.Leads(id) {
			return d, k, id
		}
	}
}

// rest waits until all have compared a shard since a time, and are quiet: they would put
// right what a test does to it.
func (d *damageTest) rest(id store.ShardID, since time.Time) {
	d.t.Helper()
	wait.Until(d.t, "all have compared, and are quiet", func() error {
		for _, n := range d.nodes {
			last := n.repair.SafeTimes.Since(id, n.replica.Shards.Config(id), n.mesh.Self, time.Now())
			if !last.After(since) || time.Since(last) < 5*repair.SettleFor {
				return errors.New("not yet")
			}
		}
		return nil
	})
}

// A list asks another replica where one has a damaged record, which a third one missed.
func TestDamageAndList(t *testing.T) { virtual(t, testDamageAndList) }

func testDamageAndList(t *testing.T) {
	d, k, id := newDamageTrial(t, Config{ReplaceAfter: time.Minute, RepairEvery: time.Hour})
	r, err := d.nodes[0].Put(t.Context(), damageKey(k), damageValue(k), WithW(All))
	if err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	d.restart(func(string) {}) // which brings it into a table
	d.alike("restarted")
	d.rest(id, began)
	ns, name := store.SplitKey(damageKey(k))
	version, err := store.ParseVersion(r.Version)
	if err != nil {
		t.Fatal(err)
	}
	d.flip(filepath.Join(d.cfg.Home, bootstrap.DataDir), k)
	first := d.askedFirst(id)
	if _, err := first.replica.Disk.Remove(t.Context(), id, ns, name, version); err != nil {
		t.Fatal(err)
	}
	if keys, err := d.last().List(t.Context(), damageKey(k), "", 0); err != nil || len(keys) != 1 {
		t.Errorf("listed %q, %v", keys, err)
	}
}

// askedFirst returns the other peer that the last one asks first: the nearer one, or the earlier member of the shard.
func (d *damageTest) askedFirst(id store.ShardID) *Node {
	last := d.last()
	members := last.replica.Shards.Config(id).Members()
	return slices.MinFunc(d.nodes[:2], func(a, b *Node) int {
		x, y := a.mesh.Self, b.mesh.Self
		return cmp.Or(last.mesh.RankByRTT(x)-last.mesh.RankByRTT(y), slices.Index(members, x)-slices.Index(members, y))
	})
}

// A replica whose record of a key is damaged does not say that its namespace has none: the
// namespace would be given another N, and the key be read nowhere.
func TestDamageAndFences(t *testing.T) { virtual(t, testDamageAndFences) }

func testDamageAndFences(t *testing.T) {
	d, k, id := newDamageTrial(t, Config{ReplaceAfter: time.Minute, RepairEvery: time.Hour})
	r, err := d.nodes[0].Put(t.Context(), damageKey(k), damageValue(k), WithW(All))
	if err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	d.restart(func(string) {}) // which brings it into a table
	d.alike("restarted")
	d.rest(id, began)
	ns, name := store.SplitKey(damageKey(k))
	version, err := store.ParseVersion(r.Version)
	if err != nil {
		t.Fatal(err)
	}
	d.flip(filepath.Join(d.cfg.Home, bootstrap.DataDir), k)
	if _, err := d.nodes[0].replica.Disk.Remove(t.Context(), id, ns, name, version); err != nil { // it missed the put
		t.Fatal(err)
	}
	if _, err := d.nodes[0].SetNamespace(t.Context(), Namespace{Name: ns, Replicas: 2}); !errors.Is(err, &client.Error{Code: client.CodeReplicasFixed}) {
		t.Errorf("set replicas of a namespace with a key: %v", err)
	}
	if _, err := d.nodes[1].Get(t.Context(), damageKey(k)); err != nil {
		t.Error(err)
	}
}

// A replica whose record was damaged, and that has an older copy of it from one of the others, does
// not answer with that before it has asked them all.
func TestDamageHalfRestored(t *testing.T) { virtual(t, testDamageHalfRestored) }

func testDamageHalfRestored(t *testing.T) {
	d, k, id := newDamageTrial(t, Config{ReplaceAfter: time.Minute, RepairEvery: time.Hour})
	ns, name := store.SplitKey(damageKey(k))
	record := func(clock uint64, value []byte) store.Record {
		return store.Record{Namespace: ns, Key: name, Position: store.Route(ns, name), Value: value, Version: store.Version{Clock: clock, Writer: 7}}
	}
	clock := store.ClockAt(time.Now().Add(-time.Minute))
	old, acknowledged := record(clock, []byte("old")), record(clock+1, damageValue(k))
	for _, n := range d.nodes {
		if _, err := n.replica.Disk.Apply(t.Context(), id, acknowledged.AppendTo(nil)); err != nil {
			t.Fatal(err)
		}
	}
	began := time.Now()
	d.restart(func(string) {}) // which brings it into a table
	d.alike("restarted")
	d.rest(id, began)
	last := d.last()
	missed := d.askedFirst(id)
	if _, err := missed.replica.Disk.Remove(t.Context(), id, ns, name, acknowledged.Version); err != nil {
		t.Fatal(err)
	}
	if _, err := missed.replica.Disk.Apply(t.Context(), id, old.AppendTo(nil)); err != nil {
		t.Fatal(err)
	}
	d.flip(filepath.Join(d.cfg.Home, bootstrap.DataDir), k)
	if _, _, err := last.replica.Disk.Get(id, ns, name); err == nil {
		t.Fatal("the record is not damaged")
	}
	wait.Until(t, "an older copy has arrived", func() error {
		_, err := last.replica.Disk.Apply(t.Context(), id, old.AppendTo(nil))
		return err
	})
	if r, err := last.Get(t.Context(), damageKey(k)); err != nil || string(r.Value) != string(damageValue(k)) {
		t.Errorf("read %q, %v", r.Value, err)
	}
	wait.Until(t, "the shard is restored", func() error {
		if last.repair.IsDamaged(id) {
			return errors.New("not yet")
		}
		return nil
	})
	if r, err := last.Get(t.Context(), damageKey(k), WithR(One)); err != nil || string(r.Value) != string(damageValue(k)) {
		t.Errorf("read %q here, %v", r.Value, err)
	}
}

// A record of a delete that is damaged at a shard's leader settles nothing: a voter that
// missed the delete would be told that it has missed none, and its copy would be the
// only one in the end.
func TestDamagedDelete(t *testing.T) { virtual(t, testDamagedDelete) }

func testDamagedDelete(t *testing.T) {
	d, k, id := newDamageTrial(t, Config{ReplaceAfter: time.Minute, RepairEvery: time.Hour, ReclaimAfter: time.Hour})
	ns, name := store.SplitKey(damageKey(k))
	now := time.Now()
	record := func(age time.Duration, value []byte, expires int64) store.Record {
		return store.Record{
			Namespace: ns, Key: name, Position: store.Route(ns, name), Value: value, Expires: expires,
			Version: store.Version{Clock: store.ClockAt(now.Add(-age)), Writer: 7},
		}
	}
	apply := func(n *Node, r store.Record) {
		t.Helper()
		if _, err := n.replica.Disk.Apply(t.Context(), id, r.AppendTo(nil)); err != nil {
			t.Fatal(err)
		}
	}
	old := record(20*time.Second, []byte("old value"), 0)
	dead := record(10*time.Second, damageValue(k), now.Add(-5*time.Second).UnixMilli()) // as good as a tombstone, and found by its text
	for _, n := range d.nodes {
		apply(n, dead)
	}
	began := time.Now()
	d.restart(func(string) {}) // which brings it into a table
	d.alike("restarted")
	missed := d.nodes[0]
	d.rest(id, began)
	if _, err := missed.replica.Disk.Remove(t.Context(), id, ns, name, dead.Version); err != nil {
		t.Fatal(err)
	}
	apply(missed, old)
	leader := d.last()
	if err := leader.replica.Disk.Tree(t.Context(), id, func(*store.Tree) {}); err != nil { // it was compared before
		t.Fatal(err)
	}
	d.flip(filepath.Join(d.cfg.Home, bootstrap.DataDir), k)
	raise, err := store.NewRaise(leader.mesh.Self, leader.replica.Shards.Config(id), store.ClockAt(now.Add(-8*time.Second)))
	if err != nil {
		t.Fatal(err)
	}
	if err := leader.placement.RaiseHorizon(t.Context(), id, raise); err == nil {
		t.Error("a voter confirmed by what the leader cannot read")
	}
	if h := leader.replica.Shards.Config(id).Horizon; h != 0 {
		t.Errorf("the horizon is at %d", h)
	}
	wait.Until(t, "the record is whole again", func() error {
		r, _, err := leader.replica.Disk.Get(id, ns, name)
		if err == nil && r.Version != dead.Version {
			err = errors.New("it is another")
		}
		return err
	})
	wait.Until(t, "the horizon is raised", func() error {
		c := leader.replica.Shards.Config(id)
		if c.Horizon > 0 {
			return nil
		}
		raise, err := store.NewRaise(leader.mesh.Self, c, store.ClockAt(now.Add(-8*time.Second)))
		if err != nil {
			return err
		}
		return leader.placement.RaiseHorizon(t.Context(), id, raise)
	})
	if r, err := missed.Get(t.Context(), damageKey(k)); err == nil {
		t.Errorf("deleted, and read again: %q", r.Value)
	}
}

// A damaged record that nobody reads is found where its shard is searched for what was
// deleted, and put right before anything there is settled.
func TestDamageFoundByReclaim(t *testing.T) { virtual(t, testDamageFoundByReclaim) }

func testDamageFoundByReclaim(t *testing.T) {
	// Marks would count as records.
	d, k, id := newDamageTrial(t, Config{ReplaceAfter: time.Minute, RepairEvery: time.Hour, ReclaimAfter: 300 * time.Millisecond, markEvery: time.Hour})
	put := func(key string) {
		t.Helper()
		if _, err := d.nodes[0].Put(t.Context(), key, damageValue(k), WithW(All)); err != nil {
			t.Fatal(err)
		}
	}
	put(damageKey(k))
	d.restart(func(string) {})
	d.alike("restarted")
	for _, n := range d.nodes {
		if err := n.replica.Disk.Tree(t.Context(), id, func(*store.Tree) {}); err != nil { // which reads the shard, and not again
			t.Fatal(err)
		}
	}
	d.flip(filepath.Join(d.cfg.Home, bootstrap.DataDir), k)
	other := k + 1
	for ; ; other++ {
		if ns, name := store.SplitKey(damageKey(other)); store.Shard(store.Route(ns, name), d.last().mesh.Ring.Shards) == id {
			break
		}
	}
	put(damageKey(other))
	if _, err := d.nodes[0].Delete(t.Context(), damageKey(other)); err != nil {
		t.Fatal(err)
	}
	gone(t, "what was deleted", 3, d.nodes...)
	ns, name := store.SplitKey(damageKey(k))
	if _, found, err := d.last().replica.Disk.Get(id, ns, name); err != nil || !found {
		t.Errorf("the damaged record: found %v, %v", found, err)
	}
}

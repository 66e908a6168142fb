package overlay

import (
	"bytes"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/kv"
	"github.com/chorus-net/chorus/store"
)

// seatsOfKey returns the peers that are voters of a key, and the others.
func seatsOfKey(nodes []*Node, key string) (voters, others []*Node) {
	ns, name := store.SplitKey(key)
	c := newestConfig(nodes, store.Shard(store.Route(ns, name), nodes[0].mesh.Ring.Shards))
	for _, n := range nodes {
		if c.IsVoter(n.mesh.Self) {
			voters = append(voters, n)
		} else {
			others = append(others, n)
		}
	}
	return voters, others
}

// While most replicas of a key are away it can be written sloppily: other peers keep
// the record, no read finds it, and the replicas have it once they are back.
func TestSloppy(t *testing.T) { virtual(t, testSloppy) }

func testSloppy(t *testing.T) {
	cfg := Config{ReplaceAfter: time.Hour, RepairEvery: time.Hour}
	var nodes []*Node
	homes := make(map[chord.PeerID]Config)
	for range 5 {
		c := cfg
		c.Memory = NewMemory()
		var contact *Node
		if len(nodes) > 0 {
			contact = nodes[0]
		}
		n := joinTest(t, contact, c)
		nodes, homes[n.mesh.Self.Peer] = append(nodes, n), c
	}
	wait.Until(t, "seats", func() error { return alike(nodes, 3) })
	voters, others := seatsOfKey(nodes, "k")
	by := others[0]
	// Whoever takes too long to answer is out of reach for a sloppy put.
	wait.Until(t, "while all are there", func() error {
		r, err := by.Put(t.Context(), "k", []byte("before"), WithW(Sloppy))
		if err != nil || len(r.Hints) != 0 || len(r.Acks) < 2 {
			return fmt.Errorf("%+v, %w", r, err)
		}
		return nil
	})
	voters[1].Kill()
	voters[2].Kill()
	if _, err := by.Put(t.Context(), "k", []byte("strict")); !errors.Is(err, ErrQuorum) {
		t.Errorf("a strict put without a quorum: %v", err)
	}
	var r Receipt
	wait.Until(t, "a sloppy put", func() (err error) { // once it is known who is there
		r, err = by.Put(t.Context(), "k", []byte("sloppy"), WithW(Sloppy))
		return err
	})
	if len(r.Hints) == 0 || len(r.Acks)+len(r.Hints) != 2 || r.W != 2 || r.N != 3 {
		t.Errorf("receipt %+v", r)
	}
	for _, ack := range r.Acks {
		if ack.Peer != voters[0].ID() {
			t.Errorf("a dead peer acknowledged: %+v", r)
		}
	}
	for _, keeper := range r.Hints {
		if keeper != others[0].ID() && keeper != others[1].ID() {
			t.Errorf("a replica keeps a hint: %+v", r)
		}
	}
	if _, err := by.Get(t.Context(), "k"); !errors.Is(err, ErrQuorum) {
		t.Errorf("a get without a quorum: %v", err)
	}
	kept := func() (n int) {
		for _, o := range others {
			s, err := o.Status(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			n += s.Hints
		}
		return n
	}
	if kept() < 1 {
		t.Error("no status tells of a hint")
	}
	if _, err := by.PutStream(t.Context(), "k", bytes.NewReader(make([]byte, store.MaxValue+1)), WithW(Sloppy)); !isUsage(err) {
		t.Errorf("a large value: %v", err)
	}

	for _, v := range voters[1:] {
		joinTest(t, by, homes[v.mesh.Self.Peer])
	}
	wait.Until(t, "handed over", func() error {
		if n := kept(); n > 0 {
			return fmt.Errorf("%d are kept", n)
		}
		return nil
	})
	wait.Until(t, "all are back", func() error {
		rec, err := by.Get(t.Context(), "k")
		if err == nil && string(rec.Value) != "sloppy" {
			t.Fatalf("read %q", rec.Value)
		}
		return err
	})
}

// A hint of what was deleted, and the delete forgotten, is refused by those it is
// handed to, and dropped; so is one that nobody took in time.
func TestHintsEnd(t *testing.T) { virtual(t, testHintsEnd) }

func testHintsEnd(t *testing.T) {
	cfg := Config{RepairEvery: time.Second, ReclaimAfter: 300 * time.Millisecond, Memory: NewMemory()}
	n := joinTest(t, nil, cfg)
	put := func(key string) (store.ShardID, []byte) {
		t.Helper()
		r, err := n.Put(t.Context(), key, []byte("v"))
		if err != nil {
			t.Fatal(err)
		}
		version, err := store.ParseVersion(r.Version)
		if err != nil {
			t.Fatal(err)
		}
		rec := store.Record{Key: key, Position: store.Route("", key), Version: version, Value: []byte("v")}
		return store.Shard(rec.Position, n.mesh.Ring.Shards), rec.AppendTo(nil)
	}
	shard, record := put("deleted")
	if _, err := n.Delete(t.Context(), "deleted"); err != nil {
		t.Fatal(err)
	}
	gone(t, "the delete is forgotten", 0, n)
	if _, err := n.kv.Hints.Keep(t.Context(), shard, record); err != nil {
		t.Fatal(err)
	}
	n.kv.Hints.Kick()
	wait.Until(t, "refused or too old", func() error {
		if n.kv.Hints.Count() > 0 || n.kv.Hints.Refused.Load()+n.kv.Hints.Expired.Load() != 1 {
			return fmt.Errorf("%d kept, %d refused, %d too old", n.kv.Hints.Count(), n.kv.Hints.Refused.Load(), n.kv.Hints.Expired.Load())
		}
		return nil
	})
	if _, err := n.Get(t.Context(), "deleted"); !errors.Is(err, ErrNotFound) {
		t.Errorf("a hint brought back what was deleted: %v", err)
	}
	stored, err := n.kv.Hints.Write(t.Context(), shard, record, mustOpen(t, record).Version())
	if err != nil || stored {
		t.Errorf("a write below the horizon: stored %v, %v", stored, err)
	}
	if names, err := n.replica.Disk.ListMeta(kv.HintPrefix); err != nil || len(names) != 0 {
		t.Errorf("on disk are %q, %v", names, err)
	}
}

func isUsage(err error) bool {
	var e *client.Error
	return errors.As(err, &e) && e.Code == client.CodeUsage
}

func mustOpen(t *testing.T, record []byte) store.View {
	t.Helper()
	v, err := store.OpenRecord(record)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

// The level sloppy is one of puts and deletes alone.
func TestSloppyIsOfWrites(t *testing.T) { virtual(t, testSloppyIsOfWrites) }

func testSloppyIsOfWrites(t *testing.T) {
	n := joinTest(t, nil, Config{})
	if _, err := n.Get(t.Context(), "k", WithR(Sloppy)); !isUsage(err) {
		t.Errorf("a sloppy get: %v", err)
	}
	if _, err := n.SetNamespace(t.Context(), Namespace{Name: "a", W: Sloppy}); !isUsage(err) {
		t.Errorf("a namespace whose puts are sloppy: %v", err)
	}
}

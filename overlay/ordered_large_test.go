package overlay

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/store/mvcc"
)

// manyPuts returns puts of keys of 100 bytes under "k/".
func manyPuts(n int, lease int64) []mvcc.Op {
	ops := make([]mvcc.Op, n)
	for i := range ops {
		ops[i].Put = &mvcc.Put{Key: fmt.Appendf(nil, "k/%098d", i), Value: []byte("v"), Lease: lease}
	}
	return ops
}

// doInBank runs a command in the namespace of orderedRing.
func doInBank(t *testing.T, n *Node, c mvcc.Command) (mvcc.Result, error) {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	c.Namespace = "bank"
	r, err := n.ordered.Do(ctx, c)
	return r, errors.Join(err, r.Err)
}

// Answers that exceed a message come whole from another peer: the keys of a lease, a range in a transaction, and the changes of one
// revision. A deletion in steps is complete although its leader is killed right after it has answered.
func TestOrderedLongDeletion(t *testing.T) { virtual(t, testOrderedLongDeletion) }

func testOrderedLongDeletion(t *testing.T) {
	const keys = 11_000
	ctx, nodes := t.Context(), orderedRing(t, 3)
	_, err := nodes[0].WaitWell(ctx, nil)
	wait.NoError(t, err)
	_, err = doInBank(t, nodes[0], mvcc.Command{Grant: &mvcc.Lease{ID: 7, TTL: 3600}})
	wait.NoError(t, err)
	put, err := doInBank(t, nodes[0], mvcc.Command{Txn: &mvcc.Txn{Then: manyPuts(keys, 7)}})
	wait.NoError(t, err)
	probe, err := nodes[0].Put(ctx, "bank/z", nil)
	wait.NoError(t, err)
	at := slices.IndexFunc(nodes, func(n *Node) bool { return n.ID() == probe.Acks[0].Peer })
	leader, other := nodes[at], nodes[(at+1)%3]

	if _, _, listed, err := other.ordered.TimeToLive(ctx, "bank", 7); err != nil || len(listed) != keys || !slices.IsSortedFunc(listed, bytes.Compare) {
		t.Errorf("the lease has %d keys, error %v", len(listed), err)
	}
	all := mvcc.Range{Key: []byte("k/"), End: []byte("k0")}
	read, err := doInBank(t, other, mvcc.Command{Txn: &mvcc.Txn{Then: []mvcc.Op{{Range: &all}}}})
	if wait.NoError(t, err); len(read.Responses[0].Range.KVs) != keys {
		t.Errorf("a transaction reads %d keys", len(read.Responses[0].Range.KVs))
	}

	deleted, err := doInBank(t, other, mvcc.Command{Txn: &mvcc.Txn{Then: []mvcc.Op{{Delete: &mvcc.Delete{Key: all.Key, End: all.End}}}}})
	leader.Kill()
	if wait.NoError(t, err); deleted.Responses[0].Deleted != keys || deleted.Revision != put.Revision+2 {
		t.Errorf("%d keys were deleted at revision %d", deleted.Responses[0].Deleted, deleted.Revision)
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	if page, err := other.ordered.Range(ctx, "bank", all, false); err != nil || page.Count != 0 {
		t.Errorf("%d keys are left, error %v", page.Count, err)
	}
	f, err := other.ordered.Follow(ctx, "bank", deleted.Revision)
	wait.NoError(t, err)
	defer f.Close()
	if events, upTo, err := f.Next(ctx); err != nil || len(events) != keys || upTo != deleted.Revision {
		t.Errorf("%d events up to revision %d, error %v", len(events), upTo, err)
	}
}

// The keys of a lease that expires go in steps, and a lease that expires meanwhile ends too.
func TestOrderedLongExpiry(t *testing.T) { virtual(t, testOrderedLongExpiry) }

func testOrderedLongExpiry(t *testing.T) {
	n := orderedRing(t, 1)[0]
	ops := append(manyPuts(4000, 7), mvcc.Op{Put: &mvcc.Put{Key: []byte("z"), Lease: 8}})
	for _, o := range manyPuts(4000, 8) {
		o.Put.Key[0] = 'l'
		ops = append(ops, o)
	}
	put, err := doInBank(t, n, mvcc.Command{Txn: &mvcc.Txn{Then: ops, Leases: []mvcc.Lease{{ID: 7, TTL: 5}, {ID: 8, TTL: 5}}}})
	wait.NoError(t, err)
	wait.Until(t, "both leases end", func() error {
		s, err := n.ordered.Status(t.Context(), "bank")
		if gone := s.Revision - put.Revision; s.Keys != 0 && err == nil && s.Keys/4000 != 2-gone {
			t.Fatalf("%d keys are seen after %d leases have ended", s.Keys, gone)
		}
		if err == nil && (s.Keys > 0 || s.Revision != put.Revision+2) {
			err = fmt.Errorf("%+v", s)
		}
		return err
	})
}

// While a member runs an earlier release, what it could not apply is refused with its name. Once the log has applied a large
// command, it does not move to such a peer.
func TestOrderedLargeBesideOlderPeer(t *testing.T) { virtual(t, testOrderedLargeBesideOlderPeer) }

func testOrderedLargeBesideOlderPeer(t *testing.T) {
	ctx, nodes := t.Context(), orderedRing(t, 3)
	_, err := nodes[0].WaitWell(ctx, nil)
	wait.NoError(t, err)
	older := nodes[2]
	setLevel := func(level uint32) {
		wait.NoError(t, older.ring.Publish(ctx, func(p *chord.Peer) { p.Level = level }))
		wait.For(t, "all know the level", func() bool {
			return !slices.ContainsFunc(nodes, func(n *Node) bool { p, _ := n.mesh.View().Peer(older.mesh.Self.Peer); return p.Level != level })
		})
	}
	setLevel(wire.LevelSites)
	value, name := make([]byte, 1<<20), nodes[0].mesh.DisplayName(older.mesh.Self.Peer)
	_, tooLarge := nodes[0].Put(ctx, "bank/large", value)
	_, tooMany := doInBank(t, nodes[0], mvcc.Command{Txn: &mvcc.Txn{Then: manyPuts(mvcc.MaxOps+1, 0)}})
	for _, err := range []error{tooLarge, tooMany} {
		if codeOf(err) != string(client.CodeNotAvailable) || !strings.Contains(err.Error(), name) {
			t.Errorf("beside %s: %v", name, err)
		}
	}
	mustPut(t, nodes[0], "bank/small", "fits")
	resume := holdLogs(t, older)
	mustPut(t, nodes[0], "bank/small", "is not applied")
	doctorSays(t, nodes[0], "ordered", "is behind at "+name, "upgrade that peer")
	resume()

	setLevel(wire.Level)
	_, err = nodes[0].Put(ctx, "bank/large", value)
	wait.NoError(t, err)

	setLevel(wire.LevelSites)
	id, err := nodes[0].kv.OrderedShard(ctx, "bank")
	wait.NoError(t, err)
	config := nodes[0].replica.Shards.Config(id)
	wait.For(t, "a move to the older peer is refused", func() bool {
		err := nodes[0].ordered.Prepare(ctx, id, config, config.Voters)
		return err != nil && strings.Contains(err.Error(), name)
	})
}

// A member that is down keeps the level at which it was last seen, also after the others have restarted. Only an older one stops
// large requests and access lists.
func TestLevelOutlastsRestart(t *testing.T) {
	t.Parallel()
	for name, level := range map[string]uint32{"older": wire.LevelSites, "upgraded": wire.Level} {
		t.Run(name, func(t *testing.T) { virtual(t, func(t *testing.T) { testLevelOutlastsRestart(t, level) }) })
	}
}

func testLevelOutlastsRestart(t *testing.T, level uint32) {
	ctx, nodes := t.Context(), ringWithQuotas(t, 0, 0, 0)
	mustPut(t, nodes[0], "app/small", "fits")
	down := nodes[2]
	wait.NoError(t, down.ring.Publish(ctx, func(p *chord.Peer) { p.Level = level }))
	saved := fmt.Sprintf(`"name":%q,"level":%d`, down.Name(), level)
	for _, n := range nodes[:2] {
		wait.For(t, "the level is on disk", func() bool {
			b, _, err := n.replica.Disk.GetMeta(replica.MetaNames)
			return err == nil && strings.Contains(string(b), saved)
		})
	}
	wait.NoError(t, down.Close())
	for i, n := range nodes[:2] {
		wait.Until(t, "the peer is missed", func() error { return sees(2, nodes[:2]...) })
		wait.NoError(t, n.Close())
		nodes[i] = joinTest(t, nodes[1-i], Config{Name: n.Name(), Memory: n.cfg.Memory, Shards: 4})
	}
	var want []string
	if level < wire.Level {
		want = []string{down.Name()}
	}
	for _, n := range nodes[:2] {
		wait.Until(t, "writes go on", func() error { return errorOf(n.Put(ctx, "app/small", nil)) })
		_, err := n.Put(ctx, "app/large", make([]byte, 1<<20))
		if want == nil {
			wait.NoError(t, err)
		} else if codeOf(err) != string(client.CodeNotAvailable) || !strings.Contains(err.Error(), down.Name()) {
			t.Errorf("a large put at %s: %v", n.Name(), err)
		}
		if got := n.withoutAccessLists(); !slices.Equal(got, want) {
			t.Errorf("%s refuses access lists for %q, want %q", n.Name(), got, want)
		}
	}
}

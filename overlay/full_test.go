package overlay

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/ordered"
	"github.com/chorus-net/chorus/store"
)

// The free bytes of disks: with room, below the reserve, and without a last byte.
const (
	roomy      = 10 << 30
	nearlyFull = 60 << 20
	lastByte   = 0
)

// ringWithQuotas returns peers in memory, one for each quota, that all vote on the ordered namespace "app".
func ringWithQuotas(t *testing.T, quotas ...int64) (nodes []*Node) {
	t.Helper()
	nodes = ringWith(t, len(quotas), func(i int) Config {
		return Config{Name: fmt.Sprint("peer", i), Memory: NewMemory(), Shards: 4, Quota: quotas[i]}
	})
	makeOrdered(t, nodes[0], "app")
	wait.Until(t, "all peers vote", func() error { return onlyVoters(nodes...) })
	return nodes
}

// setFree sets the free space of some peers' disks, and returns when their stores go by it.
func setFree(t *testing.T, free int64, nodes ...*Node) {
	t.Helper()
	for _, n := range nodes {
		n.cfg.Memory.disk.SetFree(free)
		wait.For(t, "the store sees the free space", func() bool {
			ticket, err := n.replica.Disk.QueueBatch(0, nil, false)
			if err == nil {
				_, err = ticket.Wait(t.Context())
			}
			return (err == nil) == (free == roomy)
		})
	}
}

// leaderFirst writes to "app", and returns the nodes with its leader in front.
func leaderFirst(t *testing.T, nodes []*Node) []*Node {
	t.Helper()
	r, err := nodes[0].Put(t.Context(), "app/k", []byte("0"))
	if err != nil {
		t.Fatal(err)
	}
	for i, n := range nodes {
		if n.ID() == r.Acks[0].Peer {
			nodes[0], nodes[i] = n, nodes[0]
		}
	}
	return nodes
}

// leads reports whether n leads the log of a shard. It may lead others, if they have moved: a move elects a leader in an empty log too.
func leads(n *Node, id store.ShardID) bool {
	return slices.ContainsFunc(n.ordered.Glance(), func(g ordered.Glance) bool { return g.Shard == id && g.Leader == n.mesh.Self.Peer })
}

// noErrors fails the test for each step that has an error.
func noErrors(t *testing.T, steps map[string]error) {
	t.Helper()
	for what, err := range steps {
		if err != nil {
			t.Errorf("%s: %v", what, err)
		}
	}
}

func errorOf[T any](_ T, err error) error { return err }

// One full disk stops no namespace, and its replica catches up when it has room again.
func TestOneFullDisk(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name   string
		at     int // 0 is the leader
		free   int64
		unseen bool // the disk fails before its free space shows that
	}{
		{"leader nearly full", 0, nearlyFull, false},
		{"leader without a byte", 0, lastByte, false},
		{"follower without a byte", 1, lastByte, false},
		{"leader's write fails", 0, roomy, true},
	} {
		bubble.Sub(t, test.name, func(t *testing.T) {
			nodes, ctx := leaderFirst(t, ringWithQuotas(t, 0, 0, 0)), t.Context()
			full, other := nodes[test.at], nodes[2]
			if setFree(t, test.free, full); test.unseen {
				full.cfg.Memory.disk.Fail(syscall.ENOSPC)
			}
			for i := range 300 { // so many that a leader follows its callers
				if _, err := full.Put(ctx, fmt.Sprint("app/", i), []byte("v")); err != nil {
					t.Fatalf("put %d: %v", i, err)
				}
			}
			lock, err := other.Lock(ctx, "app/door")
			if err != nil {
				t.Fatal(err)
			}
			noErrors(t, map[string]error{
				"unlock":    lock.Unlock(ctx),
				"plain put": errorOf(other.Put(ctx, "plain/k", []byte("v"))),
			})
			id := valueOf(other.kv.OrderedShard(ctx, "app"))(t)
			wait.For(t, "the peer with the full disk does not lead", func() bool { return !leads(full, id) })
			full.cfg.Memory.disk.Fail(nil)
			setFree(t, roomy, full)
			wait.For(t, "the replica has all keys", func() bool { keys, _ := full.ordered.Held(id, 0); return keys == 301 })
		})
	}
}

// With all disks full, writes fail with a named error. Reads, deletes and locks go on, and so do writes when there is room.
func TestAllDisksFull(t *testing.T) { virtual(t, testAllDisksFull) }

func testAllDisksFull(t *testing.T) {
	nodes := ringWithQuotas(t, 0, 0, 0)
	n, ctx := nodes[1], t.Context()
	writes := func(name string) map[string]error {
		return map[string]error{
			"put":         errorOf(n.Put(ctx, "plain/"+name, []byte("v"))),
			"ordered put": errorOf(n.Put(ctx, "app/"+name, []byte("v"))),
			"register":    errorOf(n.CompareAndSwap(ctx, "reg/"+name, 0, []byte("v"))),
			"append":      errorOf(n.Append(ctx, AppendSpec{Table: "clicks", Events: events(name, 0, 3)})),
		}
	}
	noErrors(t, writes("old"))
	lock, err := n.Lock(ctx, "app/door", WithTTL(15*time.Second))
	if err != nil {
		t.Fatal(err)
	}
	setFree(t, nearlyFull, nodes...)
	wait.For(t, "the leader knows", func() bool { return errorOf(n.Put(ctx, "app/probe", []byte("v"))) != nil })
	for what, err := range writes("new") {
		if codeOf(err) != string(client.CodeDiskFull) || client.AsError(err).Fix == "" {
			t.Errorf("%s: %v", what, err)
		}
	}
	until := lock.Until()
	wait.For(t, "the lock is renewed", func() bool { return lock.Until().After(until) })
	if got := readAll(t, n, "clicks", 0); len(got) != 3 {
		t.Errorf("the table has %v", got)
	}
	noErrors(t, map[string]error{
		"get":                   errorOf(n.Get(ctx, "plain/old")),
		"ordered get":           errorOf(n.Get(ctx, "app/old")),
		"read register":         errorOf(n.ReadRegister(ctx, "reg/old")),
		"read refused register": errorOf(n.ReadRegister(ctx, "reg/new")),
		"delete":                errorOf(n.Delete(ctx, "plain/old")),
		"ordered delete":        errorOf(n.Delete(ctx, "app/old")),
		"delete register":       n.DeleteRegister(ctx, "reg/old", client.AnyVersion),
		"drop table":            n.DropTable(ctx, "clicks"),
		"unlock":                lock.Unlock(ctx),
	})

	setFree(t, lastByte, nodes...)
	if _, err := n.Delete(ctx, "app/k"); codeOf(err) != string(client.CodeDiskFull) {
		t.Errorf("ordered delete without a byte: %v", err)
	}
	if _, err := n.Get(ctx, "app/old"); !errors.Is(err, ErrNotFound) {
		t.Errorf("ordered get without a byte: %v", err)
	}
	if _, err := nodes[2].Put(ctx, "plain/last", nil); codeOf(err) != string(client.CodeDiskFull) {
		t.Errorf("put without a byte: %v", err)
	}

	setFree(t, roomy, nodes...)
	wait.Until(t, "ordered puts go on", func() error { return errorOf(n.Put(ctx, "app/probe", []byte("v"))) })
	wait.Until(t, "appends go on", func() error { // the log of the table may have another leader, which learns of the room later
		return errorOf(n.Append(ctx, AppendSpec{Table: "clicks", Events: events("probe", 0, 1)}))
	})
	noErrors(t, writes("again"))
	for _, key := range []string{"plain/old", "app/old", "app/new"} {
		if _, err := n.Get(ctx, key); !errors.Is(err, ErrNotFound) {
			t.Errorf("%s: %v", key, err)
		}
	}
}

// A quota counts ordered keys. A write needs a majority with room, and a replica over its quota has all keys nevertheless.
func TestQuotaOfOrderedKeys(t *testing.T) { virtual(t, testQuotaOfOrderedKeys) }

func testQuotaOfOrderedKeys(t *testing.T) {
	const size, quota = 100 << 10, 2 << 20
	nodes := ringWithQuotas(t, quota/4, quota, 0)
	n, ctx, value := nodes[2], t.Context(), bytes.Repeat([]byte("x"), size)
	var err error
	taken := 0
	for ; taken < 100; taken++ {
		if _, err = n.Put(ctx, fmt.Sprint("app/", taken), value); err != nil {
			break
		}
		for _, replica := range nodes {
			wait.For(t, "each replica counts the key", func() bool { return replica.replica.Disk.Totals().Bytes > int64(taken+1)*size })
		}
	}
	// A voter's answer about its room does not count the writes that are under way meanwhile, so the quota may be passed by those.
	const underWay = 4
	if codeOf(err) != string(client.CodeQuotaExceeded) || !strings.Contains(err.Error(), "peer1") || taken < quota/size-1 || taken > quota/size+underWay {
		t.Fatalf("after %d values: %v", taken, err)
	}
	for _, replica := range nodes {
		if s, err := replica.Status(ctx); err != nil || s.Bytes < int64(taken*size) || s.Bytes > int64(taken+1)*size {
			t.Errorf("%s keeps %d bytes: %v", replica.Name(), s.Bytes, err)
		}
	}
	if _, err := n.Put(ctx, "plain/k", value); codeOf(err) != string(client.CodeQuotaExceeded) {
		t.Errorf("a plain put: %v", err)
	}
	noErrors(t, map[string]error{
		"replace a value": errorOf(n.Put(ctx, "app/0", value)),
		"delete one":      errorOf(n.Delete(ctx, "app/1")),
		"delete another":  errorOf(n.Delete(ctx, "app/2")),
	})
	wait.Until(t, "the room is back", func() error { return errorOf(n.Put(ctx, "app/new", value)) })
}

// After a restart a peer counts the keys of logs that nobody has used yet.
func TestKeptAfterRestart(t *testing.T) { virtual(t, testKeptAfterRestart) }

func testKeptAfterRestart(t *testing.T) {
	cfg := Config{Memory: NewMemory(), Shards: 4}
	n := joinTest(t, nil, cfg)
	makeOrdered(t, n, "app")
	if _, err := n.Put(t.Context(), "app/k", make([]byte, 100<<10)); err != nil {
		t.Fatal(err)
	}
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	n = joinTest(t, nil, cfg)
	wait.For(t, "the key counts", func() bool { return n.replica.Disk.Totals().Bytes > 100<<10 })
}

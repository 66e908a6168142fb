package overlay

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/ordered"
	"github.com/chorus-net/chorus/store/disk"
	"github.com/chorus-net/chorus/store/mvcc"
)

// comparedRing returns a ring whose namespace bank has the key ada at all replicas, with the leader first, and the peers' log.
func comparedRing(t *testing.T, peers int, every time.Duration) ([]*Node, *lockedBuffer) {
	log := new(lockedBuffer)
	nodes := ringWith(t, peers, func(int) Config {
		return Config{Memory: NewMemory(), hashEvery: every, Logger: slog.New(slog.NewTextHandler(log, nil))}
	})
	wait.Until(t, "all shards have their replicas", func() error { return alike(nodes, 3) })
	wait.NoError(t, setOrdered(t.Context(), nodes[0], "bank"))
	mustPut(t, nodes[0], "bank/ada", "true")
	valueOf(nodes[0].WaitWell(t.Context(), nil))(t)
	leader := nodes[0].ordered.LastLeader(t.Context(), "bank")
	i := slices.IndexFunc(nodes, func(n *Node) bool { return n.mesh.Self.Peer == leader })
	nodes[0], nodes[i] = nodes[i], nodes[0]
	return nodes, log
}

// falsify gives the key ada another value in the stored state of one replica, under a valid checksum.
func falsify(t *testing.T, n *Node, value string) {
	t.Helper()
	id := valueOf(n.kv.OrderedShard(t.Context(), "bank"))(t)
	var writes []disk.Write
	wait.For(t, "the key is on disk", func() bool {
		wait.NoError(t, n.replica.Disk.WalkValues(id, []byte("s"), nil, func(key, b []byte) bool {
			if key[2] == 'c' && bytes.HasSuffix(key, []byte("ada")) {
				writes = append(writes, disk.Write{Key: bytes.Clone(key), Value: bytes.Replace(b, []byte("true"), []byte(value), 1)})
			}
			return true
		}))
		return len(writes) > 0
	})
	ticket := valueOf(n.replica.Disk.QueueBatch(id, writes, true))(t)
	valueOf(ticket.Wait(t.Context()))(t)
}

// ownAda returns the value of ada in a peer's own replica, or "" if that does not answer.
func ownAda(t *testing.T, n *Node) (value string) {
	t.Helper()
	valueOf(n.ordered.ReadReplica(t.Context(), "bank", func(m *mvcc.Machine) error {
		page, err := m.Range("bank", mvcc.Range{Key: []byte("ada")})
		if len(page.KVs) > 0 {
			value = string(page.KVs[0].Value)
		}
		return err
	}))(t)
	return value
}

// compareBank has a peer compare the replicas of the one ordered shard.
func compareBank(t *testing.T, n *Node) ordered.Comparison {
	t.Helper()
	all := n.ordered.Compare(t.Context())
	if len(all) != 1 || all[0].Err != nil {
		t.Fatalf("comparisons: %+v", all)
	}
	return all[0]
}

// A replica that differs is named and replaced, whether it leads or not, and whoever compares.
func TestDifferingReplicaIsReplaced(t *testing.T) {
	for name, at := range map[string][2]int{"leader": {0, 1}, "follower": {1, 0}, "leader that compares": {0, 0}} {
		t.Run(name, func(t *testing.T) {
			virtual(t, func(t *testing.T) {
				nodes, log := comparedRing(t, 3, 0)
				hurt := nodes[at[0]]
				if r := compareBank(t, nodes[at[1]]); len(r.Equal) != 3 || r.Index == 0 {
					t.Fatalf("before the fault: %+v", r)
				}
				falsify(t, hurt, "fake")
				if got := ownAda(t, hurt); got != "fake" {
					t.Fatalf("the replica has %q", got)
				}
				if r := compareBank(t, nodes[at[1]]); !slices.Equal(r.Differ, []chord.PeerID{hurt.mesh.Self.Peer}) || len(r.Equal) != 2 {
					t.Fatalf("after the fault: %+v", r)
				}
				for _, level := range []client.Level{client.LevelOne, client.LevelQuorum} {
					if rec := valueOf(hurt.Get(t.Context(), "bank/ada", WithR(level)))(t); string(rec.Value) != "true" {
						t.Errorf("a read at %v has %q", level, rec.Value)
					}
				}
				wait.For(t, "it is replaced", func() bool { return ownAda(t, hurt) == "true" })
				valueOf(nodes[2].WaitWell(t.Context(), nil))(t)
				name := nodes[2].mesh.DisplayName(hurt.mesh.Self.Peer)
				doctorSays(t, nodes[2], "ordered", name, `"bank" differed from the majority, and was replaced`)
				if _, values := scrape(t, hurt); values["chorus_ordered_differences_total"] != "1" {
					t.Errorf("the metric is %q", values["chorus_ordered_differences_total"])
				}
				if !slices.ContainsFunc(strings.Split(log.String(), "\n"), func(line string) bool {
					return strings.Contains(line, "differs from the majority") && strings.Contains(line, name)
				}) {
					t.Error("no log names the replica")
				}
				if r := compareBank(t, nodes[2]); len(r.Equal) != 3 {
					t.Errorf("after the repair: %+v", r)
				}
				nodes[2].Kill()
				mustPut(t, hurt, "bank/bob", "it counts again")
			})
		})
	}
}

// Two replicas that differ replace nothing while the third is away, and the ring says so. The third then decides.
func TestDisputeNeedsMajority(t *testing.T) { virtual(t, testDisputeNeedsMajority) }

func testDisputeNeedsMajority(t *testing.T) {
	nodes, _ := comparedRing(t, 3, 0)
	falsify(t, nodes[0], "fake")
	home := nodes[2].cfg
	wait.NoError(t, nodes[2].Close())
	if r := compareBank(t, nodes[1]); len(r.Disputed) != 2 || len(r.LeftOut) != 1 || len(r.Equal)+len(r.Differ) > 0 {
		t.Fatalf("%+v", r)
	}
	problemOf(t, nodes[1], "ordered", client.CheckFail, "no state has a majority")
	doctorSays(t, nodes[0], "ordered", "no state has a majority", "peer verify")
	mustPut(t, nodes[1], "bank/bob", "the log goes on")
	if a, b := ownAda(t, nodes[0]), ownAda(t, nodes[1]); a != "fake" || b != "true" {
		t.Fatalf("the replicas have %q and %q", a, b)
	}
	nodes[2] = joinTest(t, nodes[1], home)
	wait.For(t, "the third decides", func() bool { return len(compareBank(t, nodes[1]).Differ) == 1 })
	wait.For(t, "the first is replaced", func() bool { return ownAda(t, nodes[0]) == "true" })
	valueOf(nodes[1].WaitWell(t.Context(), nil))(t)
}

// Nobody has to ask for a comparison. An idle log is then left alone.
func TestReplicasCompareByThemselves(t *testing.T) { virtual(t, testReplicasCompareByThemselves) }

func testReplicasCompareByThemselves(t *testing.T) {
	const every = 12 * time.Second
	nodes, _ := comparedRing(t, 3, every)
	falsify(t, nodes[1], "fake")
	count := func() (n uint64) {
		for _, g := range nodes[0].ordered.Glance() {
			n += g.Comparisons
		}
		return n
	}
	wait.For(t, "it is replaced", func() bool { return ownAda(t, nodes[1]) == "true" })
	time.Sleep(3 * every) // in which the new state is checked
	checked := count()
	if time.Sleep(4 * every); checked < 2 || count() != checked {
		t.Errorf("%d comparisons, and %d after an idle time", checked, count())
	}
	mustPut(t, nodes[0], "bank/bob", "new")
	wait.For(t, "the changed log is compared", func() bool { return count() > checked })
}

// Puts, deletes, leases and compactions raise no alarm, while all peers compare at once, and one restarts and copies the state.
func TestComparisonsUnderLoad(t *testing.T) { virtual(t, testComparisonsUnderLoad) }

func testComparisonsUnderLoad(t *testing.T) {
	if testing.Short() {
		t.Skip("takes ten seconds or more under the race detector")
	}
	withDelay(t, 2*time.Millisecond)
	nodes, log := comparedRing(t, 3, 0)
	ctx, stop := t.Context(), make(chan struct{})
	var wg sync.WaitGroup
	defer wg.Wait()
	defer close(stop)
	repeat := func(pause time.Duration, fn func(i int)) {
		wg.Go(func() {
			for i := 0; ; i++ {
				select {
				case <-stop:
					return
				case <-time.After(pause):
					fn(i)
				}
			}
		})
	}
	for w, n := range nodes[:2] {
		repeat(10*time.Millisecond, func(i int) {
			key, value := fmt.Sprint("bank/", (7*i+w)%23), make([]byte, []int{5, 300, 3000}[i%3])
			var err error
			switch i % 7 {
			case 0:
				_, err = n.Delete(ctx, key)
			case 1, 2:
				_, err = n.Put(ctx, fmt.Sprint(key, "/", i%11), value, WithTTL(time.Second))
			case 3:
				var s mvcc.Status
				if s, err = n.ordered.Status(ctx, "bank"); err == nil && i%4 == 0 {
					_, err = n.ordered.Do(ctx, mvcc.Command{Namespace: "bank", Compact: max(s.Revision-20, 1)})
				}
			default:
				_, err = n.Put(ctx, key, value)
			}
			if err != nil {
				t.Errorf("step %d: %v", i, err)
			}
		})
		repeat(100*time.Millisecond, func(int) { n.ordered.Compare(ctx) })
	}
	home := nodes[2].cfg
	wait.NoError(t, nodes[2].Close())
	for range 16 { // more than the log keeps
		valueOf(nodes[0].Put(ctx, "bank/large", make([]byte, 900<<10)))(t)
	}
	valueOf(nodes[0].Delete(ctx, "bank/large"))(t)
	nodes[2] = joinTest(t, nodes[0], home)
	wait.Within(10*time.Second).For(t, "it has copied the state", func() bool {
		return slices.ContainsFunc(nodes[2].ordered.Glance(), func(g ordered.Glance) bool { return g.Copies > 0 && !g.Copying })
	})
	for range 40 {
		wait.Within(10*time.Second).For(t, "all three are compared", func() bool { return len(compareBank(t, nodes[2]).Equal) == 3 })
		time.Sleep(30 * time.Millisecond) // so that leases expire meanwhile
	}
	if text := log.String(); strings.Contains(text, "differ") {
		t.Errorf("a false alarm:\n%s", text)
	}
}

// Each member answers etcd's HashKV from its own replica, and one without a replica asks another.
func TestEtcdHashKV(t *testing.T) { virtual(t, testEtcdHashKV) }

func testEtcdHashKV(t *testing.T) {
	nodes, _ := comparedRing(t, 4, 0)
	var addrs []string
	for _, n := range nodes {
		addrs = append(addrs, serveEtcd(t, n, "bank"))
	}
	ctx, c := t.Context(), valueOf(etcdClient(t, addrs...))(t)
	defer c.Close()
	hashes := func(revision, hashed, compacted int64) (all []uint32) {
		t.Helper()
		for _, addr := range addrs {
			r := valueOf(c.HashKV(ctx, addr, revision))(t)
			if all = append(all, r.Hash); r.HashRevision != hashed || r.CompactRevision != compacted || r.Header.Revision < hashed {
				t.Errorf("revision %d at %s: %+v", revision, addr, r)
			}
		}
		slices.Sort(all)
		return slices.Compact(all)
	}
	first := hashes(0, 2, -1)
	valueOf(c.Put(ctx, "bob", "1"))(t)
	if now, then := hashes(0, 3, -1), hashes(2, 2, -1); len(first) != 1 || len(now) != 1 || now[0] == first[0] || !slices.Equal(then, first) {
		t.Errorf("hashes %x at first, %x now, and %x of the first revision", first, now, then)
	}
	valueOf(c.Compact(ctx, 3))(t)
	valueOf(c.Put(ctx, "bob", "2"))(t)
	now := hashes(0, 4, 3)
	if r := valueOf(pb.NewMaintenanceClient(c.ActiveConnection()).Hash(ctx, &pb.HashRequest{}))(t); len(now) != 1 || r.Hash != now[0] {
		t.Errorf("Hash is %x, and HashKV %x", r.Hash, now)
	}
	for revision, want := range map[int64]error{2: rpctypes.ErrCompacted, 5: rpctypes.ErrFutureRev} {
		if _, err := c.HashKV(ctx, addrs[0], revision); !errors.Is(err, want) {
			t.Errorf("revision %d: %v, want %v", revision, err, want)
		}
	}
	falsify(t, nodes[0], "fake")
	if got := hashes(0, 4, 3); len(got) != 2 {
		t.Errorf("hashes %x beside a replica that differs", got)
	}
}

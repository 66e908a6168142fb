package overlay

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/internal/dev/seeded"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/ordered"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
	"github.com/chorus-net/chorus/store/mvcc"
)

// repairTest is a ring of three with an ordered namespace, whose log has been cut. So no replica can apply it again from the start.
type repairTest struct {
	*testing.T
	nodes   []*Node
	configs []Config
	id      store.ShardID
	want    map[string][]byte
}

const hurtKeys = 200

func newRepairTest(t *testing.T) *repairTest {
	if testing.Short() {
		t.Skip("writes 30 MB")
	}
	withDelay(t, time.Millisecond)
	r := &repairTest{T: t, want: map[string][]byte{}}
	for i := range 3 {
		cfg := listening(t, forTest(Config{Home: t.TempDir(), Name: fmt.Sprint("peer", i), Create: i == 0, Open: true, Shards: 4}))
		if i > 0 {
			cfg.Peers = r.nodes[0].Addrs()
		}
		r.configs, r.nodes = append(r.configs, cfg), append(r.nodes, nil)
		r.start(i)
	}
	wait.NoError(t, setOrdered(t.Context(), r.nodes[0], "bank"))
	wait.Until(t, "all shards have their replicas", func() error { return alike(r.nodes, 3) })
	for i := range hurtKeys {
		r.put(r.nodes[0], fmt.Sprintf("k%03d", i), bytes.Repeat([]byte{byte(i)}, 48<<10))
	}
	var err error
	r.id, err = r.nodes[0].kv.OrderedShard(t.Context(), "bank")
	wait.NoError(t, err)
	r.healed()
	time.Sleep(time.Second) // the states reach the disks
	return r
}

func (r *repairTest) put(n *Node, key string, value []byte) {
	r.Helper()
	_, err := n.Put(r.Context(), "bank/"+key, value)
	wait.NoError(r, err)
	r.want[key] = value
}

func (r *repairTest) start(peers ...int) {
	var wg sync.WaitGroup
	for _, i := range peers {
		wg.Go(func() {
			var err error
			if r.nodes[i], err = tryJoin(r.T, r.configs[i]); err != nil {
				r.Error(err)
			}
		})
	}
	if wg.Wait(); r.Failed() {
		r.FailNow()
	}
}

// harm returns the range of a shard's keys that a test takes from a disk. keys has all of them, in order.
type harm func(keys []string) (from, to string)

// stateKeys harms the state's records of one kind, from one up to another.
func stateKeys(kind byte, first, end int) harm {
	return func(keys []string) (from, to string) {
		keys = slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return key[0] != 's' || key[2] != kind })
		return keys[min(first, len(keys)-1)], keys[min(end, len(keys))-1] + "\x00"
	}
}

// keysBetween harms a fixed range.
func keysBetween(from, to string) harm { return func([]string) (string, string) { return from, to } }

var everything = keysBetween("", "")

// hurt does to a disk what the loss of blocks does.
func (r *repairTest) hurt(d *disk.Store, harms ...harm) {
	r.Helper()
	var keys []string
	var doubts []disk.Doubt
	var writes []disk.Write
	wait.NoError(r, d.WalkKeys(r.id, nil, nil, func(key []byte) bool { keys = append(keys, string(key)); return true }))
	for _, h := range harms {
		doubt := disk.Doubt{Shard: r.id, Space: disk.Values}
		doubt.From, doubt.To = h(keys)
		for _, key := range keys {
			if doubt.Has(key) {
				writes = append(writes, disk.Write{Key: []byte(key)})
			}
		}
		doubts = append(doubts, doubt)
	}
	ticket, err := d.QueueBatch(r.id, writes, true) // no time passes until the doubts are there
	wait.NoError(r, err)
	wait.NoError(r, d.Suspect(r.Context(), doubts...))
	_, err = ticket.Wait(r.Context())
	wait.NoError(r, err)
}

// stopAndHurt kills all peers, and harms the disk of each.
func (r *repairTest) stopAndHurt(harms ...[]harm) {
	r.Helper()
	for _, n := range r.nodes {
		n.Kill()
	}
	for i, list := range harms {
		n := r.nodes[i]
		d, err := disk.Open(r.Context(), n.mesh.Home.Path(bootstrap.DataDir), disk.Options{Engine: disk.Engine(n.cfg.Engine), Shards: n.mesh.Ring.Shards})
		wait.NoError(r, err)
		r.hurt(d, list...)
		wait.NoError(r, d.Close())
	}
}

// healed waits until the ring is well, no disk has doubts, and each replica has all keys.
func (r *repairTest) healed() {
	r.Helper()
	healthOf(r.T, r.nodes[0], "all is well", func(h client.Health) bool { return h.Well })
	for _, n := range r.nodes {
		wait.Until(r, "the replica is whole", func() error {
			if doubts := n.replica.Disk.Doubts(); len(doubts) > 0 {
				return fmt.Errorf("%s doubts %v", n.Name(), doubts)
			}
			found, err := n.ordered.ReadReplica(r.Context(), "bank", func(m *mvcc.Machine) error {
				for key, value := range r.want {
					if page, err := m.Range("bank", mvcc.Range{Key: []byte(key)}); err != nil || len(page.KVs) != 1 || !bytes.Equal(page.KVs[0].Value, value) {
						return fmt.Errorf("%s has %d of key %s: %w", n.Name(), len(page.KVs), key, err)
					}
				}
				s, _ := m.Status("bank")
				for next := max(s.Compacted, 2); next <= s.Revision; {
					events, then, err := m.History("bank", next, 1000)
					if err != nil || int64(len(events)) != then-next {
						return fmt.Errorf("%s has %d events from %d to %d: %w", n.Name(), len(events), next, then, err)
					}
					next = then
				}
				return nil
			})
			if err == nil && !found {
				err = fmt.Errorf("%s has no replica", n.Name())
			}
			return err
		})
	}
}

// fetched returns the bytes that a peer has got for repairs since it started.
func (r *repairTest) fetched(n *Node) uint64 {
	all := n.ordered.Glance()
	return all[slices.IndexFunc(all, func(g ordered.Glance) bool { return g.Shard == r.id })].Fetched
}

// Each replica has lost other keys, events, values and entries. They heal without a call, and move little more than they have lost.
func TestOrderedRepairAtAll(t *testing.T) { virtual(t, testOrderedRepairAtAll) }

func testOrderedRepairAtAll(t *testing.T) {
	r := newRepairTest(t)
	harms := [][]harm{
		{stateKeys('c', 0, 70), stateKeys('v', 0, 4), keysBetween("l\x00\xc0", "l\x00\xc2")},
		{stateKeys('c', 60, 140), stateKeys('v', 3, 7), stateKeys('e', 0, 1), keysBetween("h", "i")},
		{stateKeys('c', 130, 200), stateKeys('v', 196, 200), stateKeys('b', 0, 1), keysBetween("l\x00\xc4", "m")},
	}
	for _, stopped := range []bool{false, true} {
		if stopped {
			r.stopAndHurt(harms...)
			r.start(0, 1, 2)
		} else {
			for i, n := range r.nodes {
				r.hurt(n.replica.Disk, harms[i]...)
			}
		}
		for _, n := range r.nodes {
			wait.For(t, "the doubts end", func() bool { return len(n.replica.Disk.Doubts()) == 0 })
			if got := r.fetched(n); got == 0 || got > hurtKeys*48<<10/20 {
				t.Errorf("stopped %v: %s has fetched %d bytes", stopped, n.Name(), got)
			}
		}
		r.healed()
	}
}

// Each replica has lost other records of those that it reads at its start, so none can give a whole state.
func TestOrderedRepairOfSmallRecords(t *testing.T) { virtual(t, testOrderedRepairOfSmallRecords) }

func testOrderedRepairOfSmallRecords(t *testing.T) {
	r := newRepairTest(t)
	for _, n := range r.nodes { // while they run, they have these in memory
		r.hurt(n.replica.Disk, keysBetween("s\x00f", "s\x00v"))
	}
	r.healed()
	time.Sleep(time.Second)
	r.stopAndHurt([]harm{stateKeys('h', 0, 1)}, []harm{stateKeys('n', 0, 1)}, []harm{stateKeys('r', 0, 1)})
	r.start(0, 1, 2)
	r.healed()
}

// Bits turn in other long values at each replica, and so in its log too. Reads get the values, and the damage leaves the disks.
func TestOrderedRepairOfFiles(t *testing.T) { virtual(t, testOrderedRepairOfFiles) }

func testOrderedRepairOfFiles(t *testing.T) {
	r := newRepairTest(t)
	for i := range 3 {
		r.put(r.nodes[0], fmt.Sprint("last", i), bytes.Repeat(fmt.Append(nil, "last", i), 1000))
	}
	r.healed()
	for _, n := range r.nodes {
		wait.NoError(t, n.Close())
	}
	for i, n := range r.nodes {
		flipped := 0
		wait.NoError(t, filepath.WalkDir(n.mesh.Home.Path(bootstrap.DataDir), func(path string, e fs.DirEntry, err error) error {
			if err != nil || e.IsDir() {
				return err
			}
			b, err := os.ReadFile(path)
			before := flipped
			for _, key := range []string{fmt.Sprint("last", i), fmt.Sprintf("k%03d", 10+i)} {
				if at := bytes.Index(b, r.want[key][:900]); at >= 0 {
					b[at+100] ^= 4
					flipped++
				}
			}
			if flipped > before {
				err = os.WriteFile(path, b, 0o600)
			}
			return err
		}))
		if flipped < 2 {
			t.Fatalf("%d values are in the files", flipped)
		}
	}
	r.start(0, 1, 2)
	for key, want := range r.want {
		if got, err := r.nodes[0].Get(t.Context(), "bank/"+key); err != nil || !bytes.Equal(got.Value, want) {
			t.Fatalf("%s: %v", key, err)
		}
	}
	for _, n := range r.nodes {
		wait.Until(t, "no value is damaged", func() error {
			return n.replica.Disk.WalkValues(r.id, nil, nil, func(_, _ []byte) bool { return true })
		})
		if got := r.fetched(n); got > 2*48<<10 {
			t.Errorf("%s has fetched %d bytes", n.Name(), got)
		}
	}
	r.healed()
}

// Two replicas that have lost everything take what the third has. Until it answers they elect nobody.
func TestOrderedRepairFromOne(t *testing.T) { virtual(t, testOrderedRepairFromOne) }

func testOrderedRepairFromOne(t *testing.T) {
	r := newRepairTest(t)
	r.stopAndHurt([]harm{everything}, []harm{everything})
	r.start(0, 1)
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	if _, err := r.nodes[0].Put(ctx, "bank/k000", nil); err == nil {
		t.Fatal("two empty replicas have taken a write")
	}
	r.start(2)
	r.healed()
	d, err := r.nodes[2].Doctor(t.Context())
	wait.NoError(t, err)
	if !slices.ContainsFunc(d.Checks, func(c client.Check) bool { return strings.Contains(c.Detail, `"bank" may lack`) }) {
		t.Errorf("the doctor does not tell of the risk: %+v", d.Checks)
	}
	r.nodes[2].Kill()
	r.put(r.nodes[0], "k000", nil)
}

// A replica that has lost its log does not help a replica that lags to a majority, since a write would be lost.
func TestOrderedRepairKeepsAcknowledged(t *testing.T) { virtual(t, testOrderedRepairKeepsAcknowledged) }

func testOrderedRepairKeepsAcknowledged(t *testing.T) {
	r := newRepairTest(t)
	for i, lost := range []harm{keysBetween("h", "m"), everything} {
		r.nodes[2].Kill()
		r.put(r.nodes[0], "k000", []byte{byte(i)})
		r.stopAndHurt([]harm{lost})
		r.start(0, 2)
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		got, err := r.nodes[2].Get(ctx, "bank/k000")
		if cancel(); err == nil && !bytes.Equal(got.Value, r.want["k000"]) {
			t.Fatal("an old value is read")
		}
		r.start(1)
		r.healed()
	}
}

// What no replica has is named, and fails at once. Other keys work, and the loss ends when no read can ask for it.
func TestOrderedLossIsNamed(t *testing.T) { virtual(t, testOrderedLossIsNamed) }

func testOrderedLossIsNamed(t *testing.T) {
	r := newRepairTest(t)
	ctx, n := t.Context(), r.nodes[0]
	for _, n := range r.nodes {
		r.hurt(n.replica.Disk, stateKeys('v', 7, 8))
	}
	began := time.Now()
	_, err := n.Get(ctx, "bank/k007")
	if wantCode(t, err, client.CodeValueDamaged); time.Since(began) > 3*time.Second {
		t.Errorf("the read has taken %v", time.Since(began))
	}
	healthOf(t, n, "the key is named", func(h client.Health) bool { return !h.Well && strings.Contains(fmt.Sprint(h.Why), `"bank/k007"`) })
	if l, err := n.Lost(ctx); err != nil || len(l.Losses) != 1 || l.Losses[0].Key != "bank/k007" {
		t.Errorf("lost: %+v, %v", l, err)
	}
	_, err = n.AcceptLoss(ctx)
	wantCode(t, err, client.CodeValueDamaged)
	stops := mvcc.Txn{Then: []mvcc.Op{{Put: &mvcc.Put{Key: []byte("k007"), Prev: true}}}}
	if res, err := n.ordered.Do(ctx, mvcc.Command{Namespace: "bank", Txn: &stops}); err != nil || res.Err != mvcc.ErrLost {
		t.Errorf("a command that needs the value: %v, %v", res.Err, err)
	}
	if got, err := n.Get(ctx, "bank/k008"); err != nil || !bytes.Equal(got.Value, r.want["k008"]) {
		t.Errorf("another key: %v", err)
	}
	r.put(n, "k007", []byte("again"))
	s, err := n.ordered.Status(ctx, "bank")
	wait.NoError(t, err)
	_, err = n.ordered.Do(ctx, mvcc.Command{Namespace: "bank", Compact: s.Revision})
	wait.NoError(t, err)
	r.healed()
}

// All replicas have lost their logs, but not their states. They go on, and say that until the operator accepts it.
func TestOrderedLossOfLogs(t *testing.T) { virtual(t, testOrderedLossOfLogs) }

func testOrderedLossOfLogs(t *testing.T) {
	r, log := newRepairTest(t), []harm{keysBetween("h", "m")}
	r.stopAndHurt(log, log, log)
	r.start(0, 1, 2)
	healthOf(t, r.nodes[0], "the loss is named", func(h client.Health) bool {
		return len(h.Why) == 1 && strings.Contains(h.Why[0], `the last changes of ordered namespace "bank"`)
	})
	r.put(r.nodes[1], "k000", nil)
	if l, err := r.nodes[2].AcceptLoss(t.Context()); err != nil || len(l.Losses) != 1 || l.Losses[0].Namespace != "bank" {
		t.Errorf("accepted: %+v, %v", l, err)
	}
	r.healed()
}

// A replica without its log waits for one that is down, but not for one that is forgotten.
func TestOrderedRepairAfterForget(t *testing.T) { virtual(t, testOrderedRepairAfterForget) }

func testOrderedRepairAfterForget(t *testing.T) {
	r := newRepairTest(t)
	r.stopAndHurt([]harm{everything})
	r.start(0, 1)
	wait.Until(t, "the third peer is forgotten", func() error {
		_, err := r.nodes[1].Forget(t.Context(), client.ForgetSpec{Peer: r.nodes[2].ID()})
		return err
	})
	r.nodes = r.nodes[:2]
	wait.For(t, "the doubts end", func() bool { return len(r.nodes[0].replica.Disk.Doubts()) == 0 })
	wait.Until(t, "a key is read", func() error {
		_, err := r.nodes[0].Get(t.Context(), "bank/k199")
		return err
	})
}

// A namespace that all replicas have lost does not come back empty. Shards that never had one heal.
func TestOrderedLossOfAll(t *testing.T) { virtual(t, testOrderedLossOfAll) }

func testOrderedLossOfAll(t *testing.T) {
	r := newRepairTest(t)
	r.stopAndHurt([]harm{everything}, []harm{everything}, []harm{everything})
	r.start(0, 1, 2)
	for _, n := range r.nodes {
		for id := range n.replica.Shards.All() {
			if id != r.id {
				wait.NoError(t, n.replica.Disk.Suspect(t.Context(), disk.Doubt{Shard: id, Space: disk.Values}))
			}
		}
	}
	for _, n := range r.nodes {
		wait.For(t, "only that shard is in doubt", func() bool { return len(n.replica.Disk.Doubts()) == len(n.replica.Disk.DoubtsOf(r.id)) })
	}
	healthOf(t, r.nodes[0], "the namespace is named", func(h client.Health) bool {
		return strings.Contains(fmt.Sprint(h.Why), `no replica has a usable copy of ordered namespace "bank"`)
	})
	_, err := r.nodes[0].Get(t.Context(), "bank/k007")
	wantCode(t, err, client.CodeValueDamaged)
}

// Any range of keys is lost at one or two replicas while a caller writes, again and again.
func TestOrderedRepairUnderLoad(t *testing.T) { virtual(t, testOrderedRepairUnderLoad) }

func testOrderedRepairUnderLoad(t *testing.T) {
	r, rng := newRepairTest(t), seeded.Rand(t)
	some := func(keys []string) (string, string) {
		if rng.IntN(3) == 0 { // the small records are few
			keys = slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return key[0] == 'l' || key[0] == 's' && strings.Contains("cv", key[2:3]) })
		}
		i := rng.IntN(len(keys))
		return keys[i], keys[min(i+rng.IntN(1+rng.IntN(40)), len(keys)-1)] + "\x00"
	}
	someState := func(keys []string) (string, string) { // if two lose their logs, the third may lack a write
		return some(slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return key[0] != 's' }))
	}
	for round := range 6 {
		n, keys, stopped := r.nodes[rng.IntN(3)], rng.Perm(hurtKeys)[:30], rng.IntN(2) == 0
		var wg sync.WaitGroup
		wg.Go(func() {
			for _, k := range keys {
				key, value := fmt.Sprintf("k%03d", k), bytes.Repeat([]byte{byte(round)}, 10*k+1)
				if _, err := n.Put(t.Context(), "bank/"+key, value); err == nil {
					r.want[key] = value
				} else if delete(r.want, key); !stopped {
					t.Errorf("round %d: %v", round, err)
				}
			}
		})
		time.Sleep(time.Duration(rng.IntN(1e8))) // to an instant at which no peer does anything
		harms := make([][]harm, 3)
		for k, i := range rng.Perm(3)[:1+rng.IntN(2)] {
			if harms[i] = [][]harm{{some, some}, {someState, someState}}[k]; !stopped {
				r.hurt(r.nodes[i].replica.Disk, harms[i]...)
			}
		}
		if stopped {
			r.stopAndHurt(harms...)
			r.start(0, 1, 2)
		}
		wg.Wait()
		r.healed()
	}
}

package repair

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"
	"unicode/utf8"

	"pgregory.net/rapid"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/seeded"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
)

// voters returns the voters of a shard, each of which has the keys k/10 to k/49 since a minute.
func voters(t *testing.T, count int) ([]*testPeer, store.Config) {
	t.Helper()
	peers, c := newTestPeers(t, count), store.Config{Epoch: 1}
	for _, p := range peers {
		c.Voters = append(c.Voters, p.mesh.Self)
		p.NewEpoch = func(ctx context.Context, id store.ShardID, c store.Config) {
			wait.NoError(t, p.replica.Server.Learn(ctx, id, c.Joint(c.Voters).Abort()))
		}
		p.put(t, 10, 40)
	}
	learn(t, c, peers...)
	time.Sleep(time.Minute)
	return peers, c
}

// lose removes the records in a range and puts it in doubt, as a disk does that has lost a block.
func (p *testPeer) lose(t *testing.T, from, to string) {
	t.Helper()
	keys := spans{{From: from, To: to}}
	wait.NoError(t, p.replica.Disk.Suspect(t.Context(), doubtsOf(0, keys)...))
	wait.NoError(t, p.drop(t.Context(), 0, keys, func(store.Entry) bool { return true }))
}

// restoreAll has each peer make a few attempts.
func restoreAll(t *testing.T, peers []*testPeer) {
	t.Helper()
	for _, p := range slices.Repeat(peers, 3) {
		p.hurry(0, 0)
		p.RestoreDamaged(t.Context())
	}
}

// wantState fails unless each peer has so many keys and exactly these losses, and doubts nothing else.
func wantState(t *testing.T, peers []*testPeer, keys int64, lost ...wire.Span) {
	t.Helper()
	for i, p := range peers {
		got, doubted := lostKeys(p.Losses()), spansOf(p.replica.Disk.Doubts())
		if n := p.replica.Disk.Counts(0).Live; n != keys || !slices.Equal(got, lost) || !slices.Equal(doubted, lost) {
			t.Errorf("peer %d has %d keys, lost %q and doubts %q; want %d and %q", i, n, got, doubted, keys, lost)
		}
	}
}

// Each replica is damaged, and some keys have one copy left. Only the records in doubt are moved.
func TestAllReplicasDamaged(t *testing.T) { bubble.Run(t, testAllReplicasDamaged) }

func testAllReplicasDamaged(t *testing.T) {
	peers, _ := voters(t, 3)
	peers[0].lose(t, "", "k/30")
	peers[1].lose(t, "k/20", "k/40")
	peers[2].lose(t, "k/30", "")
	if err := peers[0].CheckKey(0, "k", "10"); !errors.Is(err, replica.ErrDamaged) {
		t.Errorf("a key in doubt: %v", err)
	}
	wait.NoError(t, peers[0].CheckKey(0, "k", "30"))
	restoreAll(t, peers)
	wantState(t, peers, 40)
	for i, p := range peers {
		if n := p.replica.Repairs.Records.Load(); n != 20 {
			t.Errorf("peer %d has pulled %d records for 20", i, n)
		}
	}
}

// What all replicas doubt is lost, and no more than that. A key that is written anew can be read.
func TestLossIsNamed(t *testing.T) {
	for _, count := range []int{1, 3} {
		bubble.Sub(t, fmt.Sprint(count), func(t *testing.T) {
			peers, _ := voters(t, count)
			for i, p := range peers {
				p.lose(t, fmt.Sprint("k/", 20-i), fmt.Sprint("k/", 25+i))
			}
			restoreAll(t, peers)
			wantState(t, peers, 35, wire.Span{From: "k/20", To: "k/25"})
			time.Sleep(time.Second)
			for _, p := range peers {
				p.put(t, 21, 1)
				wait.NoError(t, p.CheckKey(0, "k", "21"))
				if err := p.CheckKey(0, "k", "22"); !errors.Is(err, replica.ErrLost) {
					t.Errorf("a lost key: %v", err)
				}
			}
			if lost, err := peers[0].AcceptLosses(t.Context()); len(lost) != 1 || err != nil {
				t.Errorf("accepted %v, %v", lost, err)
			}
			restoreAll(t, peers)
			wantState(t, peers, 36)
		})
	}
}

// The only intact replica does not count if it turns out to have missed writes.
func TestMinorityThatWasBehind(t *testing.T) { bubble.Run(t, testMinorityThatWasBehind) }

func testMinorityThatWasBehind(t *testing.T) {
	peers, _ := voters(t, 3)
	for _, p := range peers[:2] {
		p.put(t, 50, 10)
		p.lose(t, "k/55", "k/6")
	}
	time.Sleep(time.Minute)
	restoreAll(t, peers)
	wantState(t, peers, 45, wire.Span{From: "k/55", To: "k/6"})
}

// A record whose tombstone was collected comes back on a damaged disk. It does not spread, and is removed there.
func TestRemovedRecordComesBack(t *testing.T) { bubble.Run(t, testRemovedRecordComesBack) }

func testRemovedRecordComesBack(t *testing.T) {
	peers, c := voters(t, 3)
	for _, p := range peers {
		_, err := p.replica.Shards.Update(t.Context(), 0, func(s *store.State) (bool, error) { s.Clean = 2; return true, nil })
		wait.NoError(t, err)
	}
	learn(t, c.Raise(store.ClockAt(time.Now())), peers...)
	peers[0].put(t, 77, 1)
	peers[1].lose(t, "k/4", "")
	wait.NoError(t, peers[0].replica.Disk.Suspect(t.Context(), disk.Doubt{Space: disk.Records, From: "k/3"}))
	for _, p := range peers[1:] {
		if p.compareAll(t.Context()); p.replica.Disk.Counts(0).Live > 40 {
			t.Fatal("a round has spread it")
		}
	}
	restoreAll(t, []*testPeer{peers[1], peers[0]})
	wantState(t, peers, 40)
}

// A replica with doubts is no source of a new voter, and takes no part in raising the horizon.
func TestDamagedReplicaDoesNotCount(t *testing.T) { bubble.Run(t, testDamagedReplicaDoesNotCount) }

func testDamagedReplicaDoesNotCount(t *testing.T) {
	peers, c := voters(t, 2)
	a, b := peers[0], peers[1]
	b.lose(t, "k/6", "k/7") // there was no key, as far as anybody can tell
	if _, err := a.Pull(t.Context(), NewSource(0, c, b.mesh.Self), "", false); !errors.Is(err, replica.ErrDamaged) {
		t.Errorf("pull: %v", err)
	}
	if whole, err := a.Reconcile(t.Context(), 0, c, b.mesh.Self); whole || err != nil {
		t.Errorf("reconcile: whole %t, %v", whole, err)
	}
	if _, err := b.replica.Server.Horizon(t.Context(), 0, 1, store.HorizonRequest{Horizon: 1}); !errors.Is(err, replica.ErrDamaged) {
		t.Errorf("horizon: %v", err)
	}
	for prefix, want := range map[string]store.Status{"k/": store.StatusDamaged, "k/2": store.StatusOK} {
		req := store.ScanRequest{Target: store.Target{Incarnation: b.mesh.Self.Incarnation}, Prefix: prefix}
		if r, err := b.replica.Server.Scan(t.Context(), 0, 1, req); r.Status != want || err != nil {
			t.Errorf("scan %s: %s, %v", prefix, r.Status, err)
		}
	}
	learn(t, store.Config{Epoch: 3, Voters: c.Voters[:1]}, b)
	if b.RestoreDamaged(t.Context()); len(b.replica.Disk.Doubts()) > 0 {
		t.Error("doubts remain of a shard that the peer does not keep")
	}
}

// A replica that has lost a promise accepts no ballot of that epoch any more.
func TestLostPromise(t *testing.T) { bubble.Run(t, testLostPromise) }

func testLostPromise(t *testing.T) {
	peers, _ := voters(t, 1)
	p := peers[0]
	accept := func(epoch uint64) (store.CASReply, error) {
		return p.replica.Server.CAS(t.Context(), 0, epoch, store.CASRequest{
			Target: store.Target{Incarnation: p.mesh.Self.Incarnation}, Namespace: store.RegisterNamespace, Key: "r", Accept: true,
			Ballot: store.CASBallot{Epoch: epoch, Ballot: store.Ballot{Counter: 1, Proposer: 1}},
		})
	}
	wait.NoError(t, p.replica.Disk.Suspect(t.Context(), disk.Doubt{Space: disk.Promises}))
	newEpoch := p.NewEpoch
	p.NewEpoch = func(context.Context, store.ShardID, store.Config) {}
	restoreAll(t, peers)
	if _, err := accept(1); !errors.Is(err, replica.ErrDamaged) {
		t.Errorf("without a new epoch: %v", err)
	}
	p.NewEpoch = newEpoch
	restoreAll(t, peers)
	for epoch, want := range map[uint64]store.Status{1: store.StatusReferral, 3: store.StatusOK} {
		if r, err := accept(epoch); r.Status != want || err != nil {
			t.Errorf("a ballot of epoch %d: %s, %v", epoch, r.Status, err)
		}
	}
}

// A shard whose doubts remain waits for the next attempt, longer each time. New damage does not wait.
func TestRestorationPauses(t *testing.T) { bubble.Run(t, testRestorationPauses) }

func testRestorationPauses(t *testing.T) {
	peers, _ := voters(t, 1)
	p := peers[0]
	isDue := func() bool { due, _ := p.dueToRestore(); return len(due) > 0 }
	p.Damage(0, "k/1")
	for _, want := range []time.Duration{1, 2, 4, 8, 16, 32, 60, 60} {
		p.RestoreDamaged(t.Context())
		if time.Sleep(want*time.Second - time.Nanosecond); isDue() {
			t.Fatalf("no pause of %d s", want)
		}
		if time.Sleep(time.Nanosecond); !isDue() {
			t.Fatalf("a pause of more than %d s", want)
		}
	}
	p.RestoreDamaged(t.Context())
	if p.Damage(0, "k/1"); isDue() {
		t.Error("known damage ends the pause")
	}
	if p.Damage(0, "k/2"); !isDue() {
		t.Error("new damage waits")
	}
}

// Sets of ranges agree with a look at each range.
func TestSpans(t *testing.T) {
	key := rapid.StringOfN(rapid.RuneFrom([]rune("\x00abé")), 0, 3, -1)
	span := rapid.Custom(func(t *rapid.T) wire.Span {
		return wire.Span{From: key.Draw(t, "from"), To: key.Draw(t, "to")}
	}).Filter(func(s wire.Span) bool { return s.Has(s.From) })
	rapid.Check(seeded.Rapid(t), func(t *rapid.T) {
		list, of, k := rapid.SliceOfN(span, 0, 5).Draw(t, "list"), span.Draw(t, "of"), key.Draw(t, "key")
		set, in := unite(list...), slices.ContainsFunc(list, func(s wire.Span) bool { return s.Has(k) })
		if set.has(k) != in || set.cut([]wire.Span{of}).has(k) != in || set.without(of).has(k) != (of.Has(k) && !in) {
			t.Errorf("%q is wrong in %q, or in %q", k, set, set.without(of))
		}
		from := k[:rapid.IntRange(0, len(k)).Draw(t, "cut")]
		if before := justBefore(from); !utf8.ValidString(before) || before >= from && from != "" {
			t.Errorf("%q is not before %q", before, from)
		}
	})
}

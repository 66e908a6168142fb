package repair

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
)

// testPeer is a peer that keeps replicas and repairs them, and has no other parts. Its ring has one shard.
type testPeer struct {
	mesh    *mesh.Peer
	replica *replica.Local
	*Repairer
	pageAsked atomic.Pointer[func()] // called before this peer answers a request for a page of versions; may be nil
}

// newTestPeers returns peers that can call each other.
func newTestPeers(t *testing.T, count int) []*testPeer { return newTestRing(t, count, 1) }

// newTestRing is newTestPeers for a ring with more shards.
func newTestRing(t *testing.T, count, shards int) []*testPeer {
	t.Helper()
	peers, view := make([]*testPeer, count), make([]chord.Peer, count)
	for i := range peers {
		peers[i] = newTestPeer(t, shards)
		view[i] = chord.Peer{ID: peers[i].mesh.Self.Peer, Incarnation: peers[i].mesh.Self.Incarnation, Indexes: []uint32{0}}
	}
	for _, p := range peers {
		p.mesh.Current.Store(chord.NewView(p.mesh.Self.Peer, view))
		for _, other := range peers {
			p.mesh.Host.AddPeer(other.mesh.Self.Peer, other.mesh.Host.Addrs())
		}
	}
	return peers
}

func newTestPeer(t *testing.T, shards int) *testPeer {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	quiet := slog.New(slog.DiscardHandler)
	m := mesh.New("", time.Now, quiet)
	m.Ctx, m.Cancel = context.WithCancel(context.Background())
	m.Ring = bootstrap.Ring{Shards: shards}
	var err error
	m.Key, err = bootstrap.NewIdentity(rand.Reader)
	check(err)
	m.Self.Peer, err = p2p.IDOf(m.Key)
	check(err)

	local := replica.New(m, replica.Policy{RepairEvery: time.Hour}, disk.Options{Engine: disk.Memory, Logger: quiet})
	check(local.OpenDisk(t.Context(), false))
	p := &testPeer{mesh: m, replica: local, Repairer: New(m, local)}
	p.BeforeRound = func(context.Context, []chord.PeerID) {}
	_, err = local.Open(t.Context(), false, p, func(store.ShardID) {}, func(store.View) error { return nil })
	check(err)

	sync := replica.OnDisk(local, wire.ParseSyncRequest, (*replica.Server).Sync, wire.AppendSyncReply)
	calls := rpc.NewRegistry()
	for method, handler := range map[rpc.Method]rpc.Handler{
		wire.MethodSync: func(ctx context.Context, req *rpc.Request) ([]byte, error) {
			if asked := p.pageAsked.Load(); asked != nil {
				(*asked)()
			}
			return sync(ctx, req)
		},
		wire.MethodWrite:       replica.OnDisk(local, wire.ParseWriteRequest, (*replica.Server).Write, wire.AppendWriteReply),
		wire.MethodFetch:       replica.OnDisk(local, wire.ParseFetchRequest, (*replica.Server).Fetch, wire.AppendFetchReply),
		wire.MethodNodes:       replica.OnDisk(local, wire.ParseNodesRequest, (*replica.Server).Nodes, wire.AppendNodesReply),
		wire.MethodFingerprint: replica.OnShards(local, local.Fingerprint),
		wire.MethodConfig:      replica.OnShards(local, local.Config),
	} {
		calls.Handle(method, rpc.Spec{Name: fmt.Sprint("test.", method), Role: rpc.RoleMember, MaxBytes: 1 << 20}, handler)
	}
	p.Register(func(method rpc.Method, spec rpc.Spec, handler rpc.Handler) {
		spec.Role = rpc.RoleMember
		calls.Handle(method, spec, handler)
	})
	at := bubble.NetworkOf(t).NewHost()
	listen := []string{"/ip4/" + at.IP().String() + "/tcp/4747"}
	m.Host, err = p2p.New(t.Context(), p2p.Config{Key: m.Key, Network: at, Listen: listen, Registry: calls, DisableKad: true})
	check(err)
	t.Cleanup(func() {
		m.Cancel()
		check(m.Host.Close())
		m.Group.Close()
		check(local.Disk.Close())
	})
	return p
}

// learn has peers take in a configuration, as if its voters had decided it.
func learn(t *testing.T, c store.Config, peers ...*testPeer) {
	t.Helper()
	for _, p := range peers {
		if err := p.replica.Server.Learn(t.Context(), 0, c); err != nil {
			t.Fatal(err)
		}
	}
}

// put stores keys from i on at one peer alone, as if the others had missed the writes.
func (p *testPeer) put(t *testing.T, i, count int) {
	t.Helper()
	for end := i + count; i < end; i++ {
		r := store.Record{Namespace: "k", Key: fmt.Sprint(i), Value: []byte("v"), Version: store.Version{Clock: store.ClockAt(time.Now()), Writer: 1}}
		r.Position = store.Route(r.Namespace, r.Key)
		if _, err := p.replica.Disk.Apply(t.Context(), 0, r.AppendTo(nil)); err != nil {
			t.Fatal(err)
		}
	}
}

// A new voter copies the shard before it says that it has everything of the old one.
func TestNewVoterCatchesUp(t *testing.T) { bubble.Run(t, testNewVoterCatchesUp) }

func testNewVoterCatchesUp(t *testing.T) {
	peers := newTestPeers(t, 2)
	old, joining := peers[0], peers[1]
	first := store.Genesis(old.mesh.Self)
	learn(t, first, old)
	old.put(t, 0, 100)
	joint := first.Joint([]store.Voter{old.mesh.Self, joining.mesh.Self})
	learn(t, joint, old)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for {
		info, err := old.AskLearn(ctx, joining.mesh.Self, store.ShardInfo{Shard: 0, Config: joint})
		if err != nil {
			t.Fatal(err)
		}
		if slices.Contains(info.Synced, old.mesh.Self) {
			break
		}
	}
	if n := joining.replica.Disk.Counts(0).Live; n != 100 {
		t.Errorf("the new voter has %d keys of 100", n)
	}
}

// A round pulls what this peer missed, and notes what the other one lacks.
func TestRound(t *testing.T) { bubble.Run(t, testRound) }

func testRound(t *testing.T) {
	peers := newTestPeers(t, 2)
	a, b := peers[0], peers[1]
	c := store.Config{Epoch: 1, Voters: []store.Voter{a.mesh.Self, b.mesh.Self}}
	learn(t, c, a, b)
	a.put(t, 0, 30)
	b.put(t, 100, 7)
	if since := a.SafeTimes.Since(0, c, a.mesh.Self, time.Now()); !since.IsZero() {
		t.Errorf("a safe time of %v before the first round", since)
	}
	began := time.Now()
	a.compareAll(t.Context())
	if n := a.replica.Disk.Counts(0).Live; n != 37 {
		t.Errorf("%d keys after a round, want 37", n)
	}
	if keys, all := a.Lags.Lacking(0, c, a.mesh.Present); keys != 30 || !all {
		t.Errorf("the other peer lacks %d keys (all known: %t), want 30", keys, all)
	}
	if since := a.SafeTimes.Since(0, c, a.mesh.Self, time.Now()); since.Before(began) {
		t.Errorf("the safe time is %v before the round", began.Sub(since))
	}
	b.compareAll(t.Context())
	if x, y := a.replica.Disk.Fingerprint(0), b.replica.Disk.Fingerprint(0); x != y {
		t.Errorf("the replicas differ after both had a round: %v and %v", x, y)
	}
}

// A shard that cannot be compared does not keep others from it, however many shards two peers share.
func TestShardHoldsUpNoOther(t *testing.T) { bubble.Run(t, testShardHoldsUpNoOther) }

func testShardHoldsUpNoOther(t *testing.T) {
	peers := newTestRing(t, 2, 4)
	a, b := peers[0], peers[1]
	c := store.Config{Epoch: 1, Voters: []store.Voter{a.mesh.Self, b.mesh.Self}}
	for id := range store.ShardID(4) {
		for _, p := range peers {
			if err := p.replica.Server.Learn(t.Context(), id, c); err != nil {
				t.Fatal(err)
			}
		}
	}
	for i := range 40 {
		r := store.Record{Key: fmt.Sprint(i), Version: store.Version{Clock: store.ClockAt(time.Now()), Writer: 1}, Position: store.Route("", fmt.Sprint(i))}
		if id := store.Shard(r.Position, 4); id < 2 {
			if _, err := b.replica.Disk.Apply(t.Context(), id, r.AppendTo(nil)); err != nil {
				t.Fatal(err)
			}
		}
	}
	c = store.Config{Epoch: 2, Voters: []store.Voter{b.mesh.Self}}
	if err := b.replica.Server.Learn(t.Context(), 0, c); err != nil { // so that the first comparison fails
		t.Fatal(err)
	}
	shared := make([]store.ShardID, store.MaxInfos+1)
	for i := range shared {
		shared[i] = 2 // which is empty
	}
	shared[0], shared[store.MaxInfos] = 0, 1
	if err := a.compareShared(t.Context(), b.mesh.Self.Peer, shared); err == nil {
		t.Error("the first shard was compared")
	}
	if x, y := a.replica.Disk.Fingerprint(1), b.replica.Disk.Fingerprint(1); x != y {
		t.Error("the last shard was not")
	}
}

// A damaged shard that is too large for one attempt is restored by several.
func TestRestoreLargeShard(t *testing.T) { bubble.Run(t, testRestoreLargeShard) }

func testRestoreLargeShard(t *testing.T) {
	peers := newTestPeers(t, 2)
	a, b := peers[0], peers[1]
	learn(t, store.Config{Epoch: 1, Voters: []store.Voter{a.mesh.Self, b.mesh.Self}}, a, b)
	const pages = 4
	b.put(t, 0, pages*store.MaxPage)
	if err := a.PullFrom(t.Context(), 0, a.replica.Shards.Config(0), b.mesh.Self); err != nil {
		t.Fatal(err)
	}
	a.lose(t, "k", "")
	for attempts := 0; a.IsDamaged(0); attempts++ {
		if attempts > pages {
			t.Fatalf("not restored by %d attempts, each of which has time for a full page", attempts)
		}
		ctx, cancel := context.WithCancel(t.Context())
		asked := 0
		b.pageAsked.Store(new(func() {
			if asked++; asked == 7 {
				cancel()
			}
		}))
		a.RestoreDamaged(ctx)
		cancel()
	}
	if n := a.replica.Disk.Counts(0).Live; n != pages*store.MaxPage {
		t.Errorf("%d keys are back", n)
	}
}

// Replicas of a large shard that differ much become alike although no attempt has time for more than a page.
func TestLargeShardInParts(t *testing.T) {
	for name, run := range map[string]func(ctx context.Context, a, b *testPeer) error{
		"round":     func(ctx context.Context, a, _ *testPeer) error { a.compareAll(ctx); return nil },
		"hand back": func(ctx context.Context, a, _ *testPeer) error { return a.HandBack(ctx, 0, a.replica.Shards.Config(0)) },
	} {
		bubble.Sub(t, name, func(t *testing.T) {
			peers := newTestPeers(t, 2)
			a, b := peers[0], peers[1]
			learn(t, store.Config{Epoch: 1, Voters: []store.Voter{a.mesh.Self, b.mesh.Self}}, a, b)
			const pages = 2
			from := b
			if name != "round" {
				from = a
			}
			from.put(t, 0, pages*store.MaxPage)
			for attempts := 0; a.replica.Disk.Fingerprint(0) != b.replica.Disk.Fingerprint(0); attempts++ {
				if attempts > pages {
					t.Fatalf("not alike after %d attempts", attempts)
				}
				ctx, cancel := context.WithCancel(t.Context())
				asked := 0
				b.pageAsked.Store(new(func() {
					if asked++; asked == 2 {
						cancel()
					}
				}))
				if err := run(ctx, a, b); err != nil && ctx.Err() == nil {
					t.Error(err)
				}
				cancel()
			}
		})
	}
}

// A peer that comes has the others compare their shards with it, unless it keeps none of them.
func TestReturned(t *testing.T) { bubble.Run(t, testReturned) }

func testReturned(t *testing.T) {
	peers := newTestPeers(t, 3)
	a, b, newcomer := peers[0], peers[1], peers[2]
	c := store.Config{Epoch: 1, Voters: []store.Voter{a.mesh.Self, b.mesh.Self}}
	learn(t, c, a, b)
	if a.Returned([]chord.PeerID{newcomer.mesh.Self.Peer}); len(a.wake) > 0 {
		t.Error("a newcomer causes a round")
	}
	if a.Returned([]chord.PeerID{newcomer.mesh.Self.Peer, b.mesh.Self.Peer}); len(a.wake) == 0 {
		t.Error("a voter that is back causes no round")
	}
	if _, all := a.Lags.Lacking(0, c, a.mesh.Present); all {
		t.Error("what a voter lacks that is back counts as known")
	}
}

// A peer that stops does not wait for a catch-up that cannot go on.
func TestStopWhileCatchingUp(t *testing.T) { bubble.Run(t, testStopWhileCatchingUp) }

func testStopWhileCatchingUp(t *testing.T) {
	peers := newTestPeers(t, 2)
	old, joining := peers[0], peers[1]
	joint := store.Genesis(old.mesh.Self).Joint([]store.Voter{old.mesh.Self, joining.mesh.Self})
	learn(t, joint, old, joining)
	for range Pulling {
		joining.Slots <- struct{}{} // other pulls take all the room, and never end
	}
	joining.CatchUp(0, joint)
	learned := make(chan error, 1)
	go func() {
		_, err := joining.Learn(t.Context(), store.ShardInfo{Shard: 0, Config: joint})
		learned <- err
	}()
	joining.mesh.Cancel()
	joining.mesh.Group.Close() // waits for the goroutine
	if err := <-learned; err != nil {
		t.Error(err)
	}
	if synced := joining.Synced(0, joint); len(synced) > 0 {
		t.Errorf("synchronised from %v", synced)
	}
}

// A peer that has missed the end of its seat hears of it in the next round, also where there are no records to compare.
func TestRoundLearnsConfigurations(t *testing.T) { bubble.Run(t, testRoundLearnsConfigurations) }

func testRoundLearnsConfigurations(t *testing.T) {
	peers := newTestRing(t, 2, 4)
	a, b := peers[0], peers[1]
	stable := store.Config{Epoch: 1, Voters: []store.Voter{a.mesh.Self, b.mesh.Self}}
	last := store.Config{Epoch: 3, Voters: []store.Voter{b.mesh.Self}}
	for id, missed := range []store.Config{stable, stable.Joint(last.Voters)} {
		if err := a.replica.Server.Learn(t.Context(), store.ShardID(id), missed); err != nil {
			t.Fatal(err)
		}
		if err := b.replica.Server.Learn(t.Context(), store.ShardID(id), last); err != nil {
			t.Fatal(err)
		}
	}
	a.compareAll(t.Context())
	for id := range store.ShardID(2) {
		if c := a.replica.Shards.Config(id); !c.Equal(last) {
			t.Errorf("shard %d has %+v", id, c)
		}
	}
}

// A replica does not answer for a damaged key while the voters that are away may be the only ones with its last write.
func TestRestoreNeedsEnoughVoters(t *testing.T) { bubble.Run(t, testRestoreNeedsEnoughVoters) }

func testRestoreNeedsEnoughVoters(t *testing.T) {
	for _, tt := range []struct {
		here, away int
		answers    bool
	}{{2, 0, true}, {2, 1, false}, {3, 0, true}, {4, 1, true}, {3, 2, false}} {
		peers := newTestPeers(t, tt.here)
		c := store.Config{Epoch: 1}
		for _, p := range peers {
			c.Voters = append(c.Voters, p.mesh.Self)
		}
		for range tt.away {
			c.Voters = append(c.Voters, newTestPeer(t, 1).mesh.Self) // in nobody's view, and without a known address
		}
		learn(t, c, peers...)
		a := peers[0]
		a.Damage(0, "k/1")
		a.RestoreDamaged(t.Context())
		if answers := a.CheckKey(0, "k", "1") == nil; answers != tt.answers {
			t.Errorf("%d voters here and %d away: it answers: %t", tt.here, tt.away, answers)
		}
		learn(t, store.Config{Epoch: 3, Voters: c.Voters[:tt.here]}, peers...)
		a.hurry(0, 0)
		if a.RestoreDamaged(t.Context()); a.IsDamaged(0) {
			t.Errorf("%d voters: the shard is still damaged after %d others have lost their seats", tt.here, tt.away)
		}
	}
}

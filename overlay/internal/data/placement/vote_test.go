package placement

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/store"
)

// voter is another peer, as far as it votes and learns configurations. All its shards are one.
type voter struct {
	store.Voter
	told func() error // called when the voter is told of a configuration; it does not learn it if that fails

	mu    sync.Mutex
	state store.State
}

// addVoter starts a voter that a placement can call.
func addVoter(t *testing.T, pl *Placement, told func() error) *voter {
	t.Helper()
	key, err := bootstrap.NewIdentity(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	v := &voter{told: told}
	v.Incarnation = 1
	if v.Peer, err = p2p.IDOf(key); err != nil {
		t.Fatal(err)
	}
	calls := rpc.NewRegistry()
	for method, handler := range map[rpc.Method]rpc.Handler{wire.MethodPrepare: v.vote, wire.MethodAccept: v.vote, wire.MethodLearn: v.learn, wire.MethodConfig: v.config, wire.MethodForget: v.forget} {
		calls.Handle(method, rpc.Spec{Name: fmt.Sprint("test.", method), Role: rpc.RoleMember, MaxBytes: 1 << 20}, handler)
	}
	at := bubble.NetworkOf(t).NewHost()
	listen := []string{"/ip4/" + at.IP().String() + "/tcp/4747"}
	host, err := p2p.New(t.Context(), p2p.Config{Key: key, Ring: pl.mesh.Ring.ID[:], Network: at, Listen: listen, Registry: calls, DisableKad: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := host.Close(); err != nil {
			t.Error(err)
		}
	})
	pl.mesh.Host.AddPeer(v.Peer, host.Addrs())
	return v
}

func (v *voter) vote(_ context.Context, req *rpc.Request) ([]byte, error) {
	p, err := wire.ParseProposal(req.Payload)
	if err != nil {
		return nil, err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	answer := v.state.Prepare
	if p.Value.Epoch > 0 {
		answer = v.state.Accept
	}
	vote, _, err := answer(v.Voter, p)
	return wire.AppendVote(nil, &vote), err
}

func (v *voter) learn(_ context.Context, req *rpc.Request) ([]byte, error) {
	infos, err := wire.ParseShardInfos(req.Payload)
	if err == nil {
		err = v.told()
	}
	if err != nil {
		return nil, err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	for i := range infos {
		if _, err := v.state.Learn(infos[i].Config); err != nil {
			return nil, err
		}
		infos[i].Config = v.state.Config
	}
	return wire.AppendShardInfos(nil, infos), nil
}

// config answers with the voter's configuration, for each shard.
func (v *voter) config(_ context.Context, req *rpc.Request) ([]byte, error) {
	infos, err := wire.ParseShardInfos(req.Payload)
	v.mu.Lock()
	defer v.mu.Unlock()
	for i := range infos {
		infos[i].Config = v.state.Config
	}
	return wire.AppendShardInfos(nil, infos), err
}

// forget answers that nobody is forgotten.
func (v *voter) forget(context.Context, *rpc.Request) ([]byte, error) {
	return wire.AppendForgotten(nil, new(wire.Forgotten)), nil
}

// setView has a placement see some voters in the ring, and itself.
func setView(pl *Placement, voters ...*voter) {
	peers := []chord.Peer{{ID: pl.mesh.Self.Peer, Incarnation: pl.mesh.Self.Incarnation, Weight: 1, Indexes: []uint32{1}}}
	for _, v := range voters {
		peers = append(peers, chord.Peer{ID: v.Peer, Incarnation: v.Incarnation, Weight: 1, Indexes: []uint32{1}})
	}
	pl.mesh.Current.Store(chord.NewView(pl.mesh.Self.Peer, peers))
}

// wantConfig waits until a voter has a configuration.
func (v *voter) wantConfig(t *testing.T, want store.Config) {
	t.Helper()
	for end := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
		v.mu.Lock()
		c := v.state.Config
		v.mu.Unlock()
		if c.Equal(want) {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("after a minute the voter knows %+v", c)
		}
	}
}

// In a ring with more peers than are asked, a peer learns the configurations of the shards that the ring gives to it from those
// that follow it there.
func TestLearnsFromNeighbours(t *testing.T) { bubble.Run(t, testLearnsFromNeighbours) }

func testLearnsFromNeighbours(t *testing.T) {
	pl, _ := openPlacement(t)
	v := addVoter(t, pl, func() error { return nil })
	v.state.Config = store.Config{Epoch: 9, Voters: []store.Voter{v.Voter}}
	many := make([]uint32, 200) // so that these two are the first ones of most shards
	for i := range many {
		many[i] = uint32(i)
	}
	peers := []chord.Peer{
		{ID: pl.mesh.Self.Peer, Incarnation: pl.mesh.Self.Incarnation, Weight: 1, Indexes: many},
		{ID: v.Peer, Incarnation: v.Incarnation, Weight: 1, Indexes: many},
	}
	for i := range 2 * maxPeersAsked { // these do not answer, and are before the voter in the list of all peers
		peers = append(peers, chord.Peer{ID: chord.PeerID(fmt.Sprintf("\x00\x00%03d", i)), Incarnation: 1, Weight: 1, Indexes: []uint32{1}})
	}
	pl.mesh.Current.Store(chord.NewView(pl.mesh.Self.Peer, peers))
	pl.learnConfigs(t.Context())
	if c := pl.replica.Shards.Config(0); c.Epoch != v.state.Config.Epoch {
		t.Errorf("the peer knows %+v, want %+v", c, v.state.Config)
	}
}

// A voter that is out of reach while others decide a configuration is told of it when it is back, until it confirms. It may
// lead the shard, and would go by the old configuration, while the others leave the next step to it.
func TestMissedVoterIsTold(t *testing.T) { bubble.Run(t, testMissedVoterIsTold) }

func testMissedVoterIsTold(t *testing.T) {
	pl, _ := openPlacement(t)
	there := addVoter(t, pl, func() error { return nil })
	var calls atomic.Int32
	var missed *voter
	missed = addVoter(t, pl, func() error {
		if calls.Add(1) < 3 {
			setView(pl, missed, there)
			return errors.New("the message is lost")
		}
		return nil
	})
	setView(pl, there)

	// The voters cannot move to Next, two of whom are away, so they decide to give the move up.
	const id = store.ShardID(3)
	voters := []store.Voter{missed.Voter, pl.mesh.Self, there.Voter}
	joint := store.Config{Epoch: 8, Voters: voters, Next: []store.Voter{missed.Voter, pl.mesh.Self, {Peer: "another", Incarnation: 1}}}
	if _, err := pl.replica.Shards.Learn(t.Context(), id, joint); err != nil {
		t.Fatal(err)
	}
	if _, advanced := pl.move(t.Context(), id); !advanced {
		t.Error("the shard gets nowhere")
	}
	decided := pl.replica.Shards.Config(id)
	if decided.Epoch != joint.Epoch+1 || !decided.Stable() || !decided.IsVoter(missed.Voter) {
		t.Fatalf("the shard goes on with %+v", decided)
	}
	missed.wantConfig(t, decided)
}

// A former voter of a shard that went on by force hears of that when it is back, also if the first message is lost.
func TestReturnedVoterIsTold(t *testing.T) { bubble.Run(t, testReturnedVoterIsTold) }

func testReturnedVoterIsTold(t *testing.T) {
	pl, _ := openPlacement(t)
	var calls atomic.Int32
	back := addVoter(t, pl, func() error {
		if calls.Add(1) < 3 {
			return errors.New("the message is lost")
		}
		return nil
	})
	const id = store.ShardID(3)
	old := store.Config{Epoch: 8, Voters: []store.Voter{back.Voter, pl.mesh.Self}}
	back.state.Config = old
	forced, ok := old.Force([]store.Voter{pl.mesh.Self})
	if !ok {
		t.Fatal("no configuration follows by force")
	}
	if _, err := pl.replica.Shards.Learn(t.Context(), id, forced); err != nil {
		t.Fatal(err)
	}
	setView(pl, back)
	pl.Met([]chord.PeerID{back.Peer})
	back.wantConfig(t, forced)
}

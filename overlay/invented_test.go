package overlay

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/member/ring"
	"github.com/chorus-net/chorus/store"
)

// A member that speaks of peers that do not exist, in a ring so large that the word of others
// counts, gets no seats for them: all keys can be written and read.
func TestInventedPeers(t *testing.T) { virtual(t, testInventedPeers) }

func testInventedPeers(t *testing.T) {
	withDelay(t, 2*time.Millisecond)
	cfg := Config{core: chord.Config{VerifyPeers: 2, SmallRing: -1}}
	nodes := settledRing(t, 5, cfg)
	liar := nodes[4]
	lies := chord.Message{Kind: chord.KindAsk, Req: 1 << 20, Member: true}
	for i := range 30 {
		key, public, err := newPeerKey()
		if err != nil {
			t.Fatal(err)
		}
		p := chord.Peer{
			ID: public.PeerID(), Incarnation: 1, Seq: uint64(time.Now().UnixMilli()), Indexes: liar.ring.Record.Get().Indexes, Weight: 1,
			Name: fmt.Sprint("nobody", i), Addrs: []string{fmt.Sprintf("/ip4/127.0.0.1/tcp/%d", 1+i)},
		}
		sign := func(domain string, data []byte) ([]byte, error) { return p2p.Sign(key, domain, data) }
		if p.Record, err = wire.SignPeer(p, nil, sign); err != nil {
			t.Fatal(err)
		}
		lies.Peers = append(lies.Peers, chord.NewRecord(p))
	}
	for _, n := range nodes[:4] {
		if err := liar.mesh.Host.Cast(t.Context(), n.mesh.Self.Peer, rpc.Header{Method: wire.MethodRing}, wire.AppendRing(nil, &lies)); err != nil {
			t.Fatal(err)
		}
	}
	wait.Until(t, "they are believed", func() error {
		if n := nodes[0].mesh.View().Len(); n < 20 {
			return fmt.Errorf("%d peers", n)
		}
		return nil
	})
	if _, err := nodes[0].SetNamespace(t.Context(), Namespace{Name: "two", Replicas: 2}); err != nil {
		t.Fatal(err)
	}
	for began, i := time.Now(), 0; time.Since(began) < 2*time.Second; i++ {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		n, key := nodes[i%4], fmt.Sprint([]string{"k", "two/k"}[i%2], i%50)
		if _, err := n.Put(ctx, key, []byte("v")); err != nil {
			t.Errorf("put after %v: %v", time.Since(began), err)
		}
		if _, err := nodes[(i+1)%4].Get(ctx, key); err != nil {
			t.Errorf("get after %v: %v", time.Since(began), err)
		}
		cancel()
		if t.Failed() {
			break
		}
	}
}

// What voters have accepted is finished, though somebody in it is silent: nothing else can be decided.
func TestAcceptedMoveOfSilentPeer(t *testing.T) { virtual(t, testAcceptedMoveOfSilentPeer) }

func testAcceptedMoveOfSilentPeer(t *testing.T) {
	cfg := Config{ReplaceAfter: time.Second}
	nodes := trio(t, cfg)
	_, silent, err := newPeerKey()
	if err != nil {
		t.Fatal(err)
	}
	const shard = 3
	base := nodes[0].replica.Shards.Config(shard)
	p := store.NewProposer(1, base, base.Joint([]store.Voter{base.Voters[0], base.Voters[1], {Peer: silent.PeerID(), Incarnation: 1}}))
	st := p.Start()
	for range 2 { // both phases, and nobody hears of the outcome
		at := st
		for i, v := range p.Acceptors()[:2] {
			n := nodes[slices.IndexFunc(nodes, func(n *Node) bool { return n.mesh.Self == v })]
			vote, err := n.replica.Server.Vote(t.Context(), shard, at.Proposal.Base.Epoch, at.Proposal)
			if err != nil {
				t.Fatal(err)
			}
			st = p.Vote(at.Round, i, vote)
		}
	}
	if st.Attempt != store.Decided {
		t.Fatalf("not accepted: %+v", st)
	}
	for _, n := range nodes {
		n.placement.Touch(shard)
	}
	wait.Until(t, "the move is finished, and undone", func() error {
		for _, n := range nodes {
			if c := n.replica.Shards.Config(shard); c.Epoch < base.Epoch+2 || !c.Stable() || !slices.Equal(c.Voters, base.Voters) {
				return fmt.Errorf("%s has %+v", n.Name(), c)
			}
		}
		return nil
	})
}

// A member that speaks of ever new peers does not fill the address book: who is not known any more is forgotten there, too.
func TestInventedAddresses(t *testing.T) { virtual(t, testInventedAddresses) }

func testInventedAddresses(t *testing.T) {
	a := joinTest(t, nil, Config{core: chord.Config{TableSize: 64}})
	b := joinTest(t, a, Config{})
	wait.Until(t, "both are there", func() error { return alike([]*Node{a, b}, 2) })
	const messages, each = 40, 256
	var invented []chord.PeerID
	for i := range messages {
		lies := chord.Message{Kind: chord.KindAsk, From: b.mesh.Self.Peer, To: a.mesh.Self.Peer, Ring: ring.RingNumber(a.mesh.Ring), Req: uint64(1<<20 + i), Member: true}
		for k := range each {
			id := chord.PeerID(fmt.Sprintf("\x00\x24\x08\x01\x12\x20%032d", i*each+k)) // an Ed25519 identity
			invented = append(invented, id)
			lies.Peers = append(lies.Peers, chord.NewRecord(chord.Peer{ID: id, Incarnation: 1, Seq: 1, Indexes: []uint32{0}, Addrs: []string{"/ip4/127.0.0.1/tcp/1"}}))
		}
		if err := a.ring.Driver.Do(t.Context(), func(core *chord.Ring, now time.Time) chord.Output { return core.Step(now, lies) }); err != nil {
			t.Fatal(err)
		}
	}
	kept := 0
	for _, id := range invented {
		if len(a.mesh.Host.PeerAddrs(id)) > 0 {
			kept++
		}
	}
	if kept == 0 || kept > 2*ring.MaxLearned {
		t.Errorf("the addresses of %d of %d invented peers are kept", kept, len(invented))
	}
	if len(a.mesh.Host.PeerAddrs(b.mesh.Self.Peer)) == 0 {
		t.Error("those of a member are forgotten")
	}
}

package overlay

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
)

const year = 365 * 24 * time.Hour

var (
	asServer  = client.InviteSpec{Server: true, Inviter: true}
	asVisitor = client.InviteSpec{}
)

// agedRing starts the peers of a closed ring of some age, with the default SeatAfter.
type agedRing struct {
	t       *testing.T
	created time.Time
}

// foundAged starts ada, the first peer. Unless it has stayed, it runs for the first time since the ring was made.
func foundAged(t *testing.T, age time.Duration, stayed bool) (agedRing, *Node) {
	r := agedRing{t, time.Now().Add(-age)}
	ada := r.join("ada", nil, asVisitor)
	if stayed {
		ada.replica.Tenure.Mu.Lock()
		defer ada.replica.Tenure.Mu.Unlock()
		ada.replica.Tenure.Book = bootstrap.NewStays(time.Hour)
		ada.replica.Tenure.Book.Came(ada.mesh.Self.Peer, r.created)
	}
	return r, ada
}

func (r agedRing) join(name string, inviter *Node, spec client.InviteSpec) *Node {
	r.t.Helper()
	cfg := Config{Name: name, Shards: 8, Create: inviter == nil, Memory: NewMemory()}
	if inviter != nil {
		cfg.Peers = []string{invite(r.t, inviter, spec).Token}
	}
	return r.start(listening(r.t, cfg))
}

func (r agedRing) start(cfg Config) *Node {
	r.t.Helper()
	n, err := tryJoin(r.t, cfg)
	wait.NoError(r.t, err)
	n.replica.Tenure.Mu.Lock()
	defer n.replica.Tenure.Mu.Unlock()
	n.replica.Tenure.Created = r.created
	return n
}

// restart starts a peer again that was stopped, without a token.
func (r agedRing) restart(n *Node) *Node {
	cfg := n.cfg
	cfg.Peers = nil
	return r.start(cfg)
}

// votersAre returns an error unless each of the voters knows exactly them as the voters of all shards.
func votersAre(voters ...*Node) error {
	for _, n := range voters {
		for id := range n.replica.Shards.All() {
			c := n.replica.Shards.Config(id)
			if len(c.Voters) != len(voters) || len(voters) > 1 && !c.Stable() || slices.ContainsFunc(voters, func(v *Node) bool { return !c.IsVoter(v.mesh.Self) }) {
				return fmt.Errorf("at %s shard %d has %d voters, and %d next", n.Name(), id, len(c.Voters), len(c.Next))
			}
		}
	}
	return nil
}

// knowServers waits until each of some peers knows exactly these servers.
func knowServers(t *testing.T, nodes []*Node, servers ...*Node) {
	t.Helper()
	wait.Until(t, "all know the servers", func() error {
		for _, n := range nodes {
			if len(n.mesh.Servers()) != len(servers) || slices.ContainsFunc(servers, func(s *Node) bool { return !n.mesh.IsServer(s.mesh.Self.Peer) }) {
				return fmt.Errorf("%s knows %d servers", n.Name(), len(n.mesh.Servers()))
			}
		}
		return nil
	})
}

// riskAt waits until a peer tells of a risk whose detail has a text, and returns it.
func riskAt(t *testing.T, n *Node, spec client.RiskSpec, text string) (found client.Check) {
	t.Helper()
	wait.Until(t, n.Name()+" says: "+text, func() error {
		risks, err := n.Risks(t.Context(), spec)
		i := slices.IndexFunc(risks, func(c client.Check) bool { return strings.Contains(c.Detail, text) })
		if i < 0 {
			return fmt.Errorf("%+v, %v", risks, err)
		}
		found = risks[i]
		return nil
	})
	return found
}

func noRisks(t *testing.T, nodes ...*Node) {
	t.Helper()
	for _, n := range nodes {
		wait.Until(t, n.Name()+" tells of no risk", func() error {
			if risks, err := n.Risks(t.Context(), client.RiskSpec{}); err != nil || len(risks) > 0 {
				return fmt.Errorf("%+v, %v", risks, err)
			}
			return nil
		})
	}
}

// carryOut runs the command of a check at the peer that the check names.
func carryOut(t *testing.T, c client.Check, nodes ...*Node) {
	t.Helper()
	if c.Remedy == nil || !strings.HasPrefix(c.Remedy.Command, "peer promote ") || c.Fix != c.Remedy.Command {
		t.Fatalf("no command to promote: %+v", c)
	}
	names, inviter := strings.CutPrefix(strings.TrimPrefix(c.Fix, "peer promote "), "--inviter ")
	at := nodes[slices.IndexFunc(nodes, func(n *Node) bool { return n.Name() == c.Remedy.At[0] })]
	_, err := at.Promote(t.Context(), client.PromoteSpec{Peers: strings.Fields(names), Inviter: inviter})
	wait.NoError(t, err)
}

func putSoon(t *testing.T, n *Node, key string) {
	t.Helper()
	wait.Until(t, "put "+key+" at "+n.Name(), func() error {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		_, err := n.Put(ctx, key, []byte("v"))
		return err
	})
}

// Three servers can do without any one within seconds, however old the ring is and however long its founder has run.
func TestThreeServers(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name   string
		age    time.Duration
		stayed bool
		lost   int
	}{{"young ring", 0, true, 0}, {"old ring", year, true, 0}, {"old ring, young founder", year, false, 0}, {"old ring loses another", year, true, 1}} {
		t.Run(tt.name, func(t *testing.T) {
			virtual(t, func(t *testing.T) {
				began := time.Now()
				r, ada := foundAged(t, tt.age, tt.stayed)
				_, err := ada.SetNamespace(t.Context(), Namespace{Name: "app", Class: "ordered"})
				wait.NoError(t, err)
				putSoon(t, ada, "app/before")
				putSoon(t, ada, "before")
				nodes := []*Node{ada, r.join("bob", ada, asServer), r.join("cyd", ada, asServer)}
				wait.Until(t, "all three vote", func() error { return votersAre(nodes...) })
				t.Logf("all three vote after %v", time.Since(began))
				if took := time.Since(began); took > time.Minute {
					t.Errorf("votes after %v", took)
				}
				knowServers(t, nodes, nodes...)
				noRisks(t, nodes...)

				nodes[tt.lost].Kill()
				nodes = slices.Delete(nodes, tt.lost, tt.lost+1)
				for _, prefix := range []string{"", "app/"} {
					putSoon(t, nodes[0], prefix+"after")
					if _, err := nodes[1].Get(t.Context(), prefix+"before"); err != nil {
						t.Error(err)
					}
				}
				dot := r.join("dot", nodes[1], client.InviteSpec{Server: true})
				wait.For(t, "the new peer is a server", func() bool { return nodes[0].mesh.IsServer(dot.mesh.Self.Peer) })
			})
		})
	}
}

// One server gets no vote, so it may vanish. Of two that vanish together the doctor tells, and its advice helps.
func TestServersVanish(t *testing.T) { virtual(t, testServersVanish) }

func testServersVanish(t *testing.T) {
	r, ada := foundAged(t, year, true)
	bob := r.join("bob", ada, asServer)
	time.Sleep(30 * time.Second)
	wait.NoError(t, votersAre(ada))
	bob.Kill()
	putSoon(t, ada, "k")

	cyd, dot := r.join("cyd", ada, asServer), r.join("dot", ada, asServer)
	wait.Until(t, "all three vote", func() error { return votersAre(ada, cyd, dot) })
	cyd.Kill()
	dot.Kill()
	wait.Until(t, "the doctor names them", func() error {
		d, err := ada.Doctor(t.Context())
		wait.NoError(t, err)
		if c := checkNamed(t, d, "keys"); c.State != client.CheckFail || len(c.Peers) != 2 || !strings.Contains(c.Fix, "peer forget") {
			return fmt.Errorf("%+v", c)
		}
		return nil
	})
	wait.Until(t, "they are given up", func() error {
		_, err := ada.ForgetAll(t.Context(), client.ForgetAllSpec{Peers: []string{"cyd", "dot"}, Force: true})
		return err
	})
	putSoon(t, ada, "later")
	if _, err := ada.Get(t.Context(), "k"); err != nil {
		t.Error(err)
	}
}

// Visitors get no votes. Every peer says what the ring depends on, and the commands that it gives end that.
func TestRisksAndTheirCommands(t *testing.T) { virtual(t, testRisksAndTheirCommands) }

func testRisksAndTheirCommands(t *testing.T) {
	r, ada := foundAged(t, year, false)
	bob := r.join("bob", ada, asVisitor)
	noRisks(t, ada, bob) // nobody expects more of two peers
	riskAt(t, ada, client.RiskSpec{Leaving: true}, "ada is the last peer that may invite")
	time.Sleep(5 * time.Second)
	cyd := r.join("c y;d", ada, asVisitor) // a name that cannot be pasted
	time.Sleep(5 * time.Second)
	dot := r.join("dot", ada, asVisitor)
	nodes := []*Node{ada, bob, cyd, dot}
	time.Sleep(10 * time.Second)
	wait.NoError(t, votersAre(ada))

	var voters client.Check
	for _, n := range nodes {
		voters = riskAt(t, n, client.RiskSpec{}, "the keys depend on ada")
		if !strings.Contains(voters.Detail, "That ends in 23h5") || voters.Fix != "peer promote bob "+cyd.ID() || voters.Remedy.Here != (n == ada) {
			t.Errorf("%s: %+v", n.Name(), voters)
		}
	}
	if c := riskAt(t, bob, client.RiskSpec{Leaving: true}, "the keys depend on ada"); strings.Contains(c.Fix, "bob") {
		t.Errorf("a peer that leaves is to be promoted: %+v", c)
	}
	d, err := dot.Doctor(t.Context())
	wait.NoError(t, err)
	carryOut(t, checkNamed(t, d, "voters"), nodes...)
	wait.Until(t, "the servers vote, and the visitor does not", func() error { return votersAre(ada, bob, cyd) })
	carryOut(t, checkNamed(t, d, "inviter"), nodes...)
	noRisks(t, nodes...)

	ada.Kill()
	if c := riskAt(t, dot, client.RiskSpec{}, "only bob may invite"); !strings.Contains(c.Fix, "copy ring.key") {
		t.Errorf("%+v", c)
	}
	wait.NoError(t, bob.Close())
	riskAt(t, dot, client.RiskSpec{}, "no peer that may invite is running")
	bob = r.restart(bob)
	r.join("eve", bob, asVisitor) // it is still an inviter
}

// In an open ring any peer promotes others, and none itself.
func TestServersOfOpenRing(t *testing.T) { virtual(t, testServersOfOpenRing) }

func testServersOfOpenRing(t *testing.T) {
	nodes := joinOld(t, 1, Config{Name: "ada"})
	for _, name := range []string{"bob", "cyd"} {
		nodes = append(nodes, joinTest(t, nodes[0], Config{Name: name, SeatAfter: 10 * time.Minute}))
	}
	bob := nodes[1]
	wait.Until(t, "three peers", func() error { return sees(3, nodes...) })
	if _, err := bob.Promote(t.Context(), client.PromoteSpec{Peers: []string{"cyd", "bob"}}); codeOf(err) != "refused" || len(bob.mesh.Servers()) > 0 {
		t.Errorf("a peer promotes itself: %v", err)
	}
	carryOut(t, riskAt(t, bob, client.RiskSpec{}, "the keys depend on ada"), nodes...)
	wait.Until(t, "all three vote", func() error { return votersAre(nodes...) })
}

// A promotion spreads, survives restarts and a new ring key, can be taken back, and ends with a revocation.
func TestPromotions(t *testing.T) { virtual(t, testPromotions) }

func testPromotions(t *testing.T) {
	r, ada := foundAged(t, 0, true)
	token := invite(t, ada, client.InviteSpec{Server: true}).Token
	cyd := r.start(listening(t, Config{Name: "cyd", Peers: []string{token}, Memory: NewMemory()}))
	bob, dot := r.join("bob", ada, asServer), r.join("dot", ada, asVisitor)
	guest := asGuest(t, ada, "submit", nil)
	nodes := []*Node{ada, bob, cyd, dot}
	wait.Until(t, "four peers", func() error { return sees(4, nodes...) })
	for _, tt := range []struct {
		at   *Node
		spec client.PromoteSpec
		code string
	}{
		{dot, client.PromoteSpec{Peers: []string{"dot"}}, "refused"},
		{cyd, client.PromoteSpec{Peers: []string{"dot"}}, "refused"}, // a server is no inviter
		{bob, client.PromoteSpec{Peers: []string{"bob"}}, "refused"},
		{bob, client.PromoteSpec{Peers: []string{"dot"}, Inviter: true}, "refused"},
		{guest, client.PromoteSpec{Peers: []string{"dot"}}, "refused"},
		{ada, client.PromoteSpec{Peers: []string{"dot", guest.ID()}, Inviter: true}, "not-found"},
		{ada, client.PromoteSpec{}, "usage"},
	} {
		if _, err := tt.at.Promote(t.Context(), tt.spec); codeOf(err) != tt.code {
			t.Errorf("%+v at %s: %v", tt.spec, tt.at.Name(), err)
		}
	}
	knowServers(t, nodes, ada, bob, cyd)

	// A demoted peer cannot promote itself with the token that it has kept.
	if p, err := bob.Demote(t.Context(), "cyd"); err != nil || p.Peers[0].Server || p.Told != 4 {
		t.Fatalf("%+v, %v", p, err)
	}
	request, err := bootstrap.AdmissionRequest{Token: token}.Marshal()
	wait.NoError(t, err)
	if a, err := bootstrap.ParseAdmission(ada.access.Gate.Admit(cyd.mesh.Self.Peer, request)); err != nil || a.Refusal != nil {
		t.Fatalf("%+v, %v", a, err)
	}
	knowServers(t, nodes, ada, bob)

	wait.NoError(t, cyd.Close()) // it misses the next one
	_, err = bob.Promote(t.Context(), client.PromoteSpec{Peers: []string{"dot"}})
	wait.NoError(t, err)
	for _, n := range []*Node{ada, bob, dot} {
		wait.NoError(t, n.Close())
	}
	ada = r.restart(ada)
	knowServers(t, []*Node{ada}, ada, bob, dot)
	bob, cyd, dot = r.restart(bob), r.restart(cyd), r.restart(dot)
	nodes = []*Node{ada, bob, cyd, dot}
	knowServers(t, nodes, ada, bob, dot)

	wait.Until(t, "four peers", func() error { return sees(4, nodes...) })
	_, err = ada.RotateKey(t.Context(), 2*time.Minute)
	wait.NoError(t, err)
	time.Sleep(150 * time.Second)
	knowServers(t, nodes, ada, bob, dot)

	_, err = ada.Revoke(t.Context(), "bob") // which has promoted dot
	wait.NoError(t, err)
	knowServers(t, []*Node{ada, cyd, dot}, ada)
}

// Servers do not count while an elder runs an earlier release, which would take their seats back.
func TestServersBesideOlderPeer(t *testing.T) { virtual(t, testServersBesideOlderPeer) }

func testServersBesideOlderPeer(t *testing.T) {
	r, ada := foundAged(t, year, true)
	setLevel := func(level uint32) {
		wait.NoError(t, ada.ring.Publish(t.Context(), func(p *chord.Peer) { p.Level = level }))
	}
	self, _ := ada.mesh.View().Peer(ada.mesh.Self.Peer)
	setLevel(0)
	bob, cyd := r.join("bob", ada, asServer), r.join("cyd", ada, asServer)
	time.Sleep(30 * time.Second)
	wait.NoError(t, votersAre(ada))
	if c := riskAt(t, bob, client.RiskSpec{}, "the keys depend on ada"); !strings.HasPrefix(c.Fix, "upgrade ada") {
		t.Errorf("%+v", c)
	}
	if _, err := bob.Promote(t.Context(), client.PromoteSpec{Peers: []string{"ada"}}); codeOf(err) != "not-available" {
		t.Errorf("promote an older peer: %v", err)
	}
	setLevel(self.Level)
	wait.Until(t, "all three vote", func() error { return votersAre(ada, bob, cyd) })
}

// The only voter cannot hand over to three newcomers. The command that its leave prints lets it.
func TestLeaveOfOnlyVoter(t *testing.T) { virtual(t, testLeaveOfOnlyVoter) }

func testLeaveOfOnlyVoter(t *testing.T) {
	r, ada := foundAged(t, year, true)
	others := []*Node{r.join("bob", ada, asVisitor), r.join("cyd", ada, asVisitor), r.join("dot", ada, asVisitor)}
	wait.Until(t, "four peers", func() error { return sees(4, append(others, ada)...) })
	c := riskAt(t, ada, client.RiskSpec{Leaving: true}, "the keys depend on ada")
	left := make(chan error, 1)
	go func() { left <- ada.Leave(t.Context()) }()
	time.Sleep(10 * time.Second)
	carryOut(t, c, ada)
	wait.NoError(t, <-left)
	wait.Until(t, "the others vote", func() error { return votersAre(others...) })
}

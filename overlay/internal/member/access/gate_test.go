package access

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chorus-net/chorus/bootstrap"
	passes "github.com/chorus-net/chorus/bootstrap/pass"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// newRing returns the part of a peer that has just made a closed ring in a home of its own. The
// peer has no host.
func newRing(t *testing.T) *Access {
	t.Helper()
	peer := mesh.New("ada", time.Now, slog.New(slog.DiscardHandler))
	var err error
	if peer.Home, err = bootstrap.OpenHome(t.TempDir()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { peer.Home.Close() })
	if peer.Key, err = peer.Home.Identity(); err != nil {
		t.Fatal(err)
	}
	if peer.Self.Peer, err = p2p.IDOf(peer.Key); err != nil {
		t.Fatal(err)
	}
	a := New(peer, nil, Config{Create: true, Ring: "test", Shards: 16, Replicas: 3, Successors: 8})
	if _, err := a.FindRing(t.Context()); err != nil {
		t.Fatal(err)
	}
	return a
}

// newKey returns the key of a peer that is in no ring yet.
func newKey(t *testing.T) passes.Key {
	t.Helper()
	private, err := bootstrap.NewIdentity(nil)
	if err != nil {
		t.Fatal(err)
	}
	key, err := bootstrap.KeyOf(private)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// redeem has a peer present a token, and returns the answer.
func redeem(t *testing.T, g *Gate, key passes.Key, token string) bootstrap.Admission {
	t.Helper()
	request, err := bootstrap.AdmissionRequest{Token: token}.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	a, err := bootstrap.ParseAdmission(g.Admit(key.PeerID(), request))
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// Handshakes go on while a token is redeemed, which writes to the disk.
func TestChecksWhileRedeeming(t *testing.T) {
	g := newRing(t).Gate
	bob, token := newKey(t), newToken(t, g, client.InviteSpec{Once: true})
	g.Mu.RLock() // as a check of a pass does
	defer g.Mu.RUnlock()
	done := make(chan bootstrap.Admission, 1)
	go func() { done <- redeem(t, g, bob, token) }()
	select {
	case a := <-done:
		if a.Refusal != nil {
			t.Error(a.Refusal)
		}
	case <-time.After(wait.Patience):
		t.Error("the token waits for the check")
	}
}

// newToken returns a token of the inviter whose gate it is.
func newToken(t *testing.T, g *Gate, spec client.InviteSpec) string {
	t.Helper()
	spec.Expires = time.Hour
	token, err := tokenOf(spec)
	if err != nil {
		t.Fatal(err)
	}
	token.Expires = g.Now().Add(spec.Expires)
	if token, err = g.invite(token); err != nil {
		t.Fatal(err)
	}
	return token.String()
}

// A token for one use gives one peer a pass, which is good until the peer is revoked. With it goes
// every token that was made before.
func TestPassOfToken(t *testing.T) {
	g := newRing(t).Gate
	bob, eve := newKey(t), newKey(t)
	once, many := newToken(t, g, client.InviteSpec{Once: true}), newToken(t, g, client.InviteSpec{})
	a := redeem(t, g, bob, once)
	if a.Refusal != nil {
		t.Fatal(a.Refusal)
	}
	if again := redeem(t, g, bob, once); again.Refusal != nil {
		t.Errorf("the same peer asks again, as after a lost answer: %v", again.Refusal)
	}
	if a := redeem(t, g, eve, once); a.Refusal == nil {
		t.Error("a token for one use let two peers in")
	}
	shown := a.Pass.Append(nil)
	if role, err := g.Check(bob.PeerID(), shown); err != nil || role != rpc.RoleMember {
		t.Errorf("role %v, %v; want member", role, err)
	}
	if role, err := g.Check(eve.PeerID(), shown); err == nil {
		t.Errorf("another peer has role %v by the same pass", role)
	}
	decree, err := g.Revoke(bob, shown)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := g.Learn(t.Context(), []passes.Decree{decree}); err != nil {
		t.Fatal(err)
	}
	if role, err := g.Check(bob.PeerID(), shown); err == nil {
		t.Errorf("a revoked peer has role %v", role)
	}
	if a := redeem(t, g, eve, many); a.Refusal == nil {
		t.Error("a token of before the revocation is good still")
	}
}

// A revocation that comes while a token is noted as spent voids the token.
func TestVoidWhileRedeeming(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRing(t).Gate
		bob, eve, token := newKey(t), newKey(t), newToken(t, g, client.InviteSpec{})
		time.Sleep(time.Second)
		g.spending <- struct{}{} // as a slow disk does
		answer := make(chan bootstrap.Admission)
		go func() { answer <- redeem(t, g, bob, token) }()
		synctest.Wait()
		decree, err := g.Revoke(eve, nil)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := g.Learn(t.Context(), []passes.Decree{decree}); err != nil {
			t.Fatal(err)
		}
		<-g.spending
		if a := <-answer; a.Refusal == nil || a.Refusal.Code != bootstrap.CodeTokenVoid {
			t.Errorf("a void token let a peer in: %v", a.Refusal)
		}
	})
}

// Two guests may not connect to each other: only a member carries out their calls.
func TestGuestsStayApart(t *testing.T) {
	g := newRing(t).Gate
	passOf := func(key passes.Key) passes.Chain {
		a := redeem(t, g, key, newToken(t, g, client.InviteSpec{Role: "read"}))
		if a.Refusal != nil {
			t.Fatal(a.Refusal)
		}
		return a.Pass
	}
	one, two := newKey(t), newKey(t)
	first, second := passOf(one), passOf(two)
	if role, err := g.Check(one.PeerID(), first.Append(nil)); err != nil || role != rpc.RoleRead {
		t.Errorf("at a member: role %v, %v; want read", role, err)
	}
	if list := g.Guests(); len(list) != 2 {
		t.Errorf("%d guests are listed, want 2", len(list))
	}
	g.Key, g.Chain = two, second // the gate of a guest
	if role, err := g.Check(one.PeerID(), first.Append(nil)); err == nil {
		t.Errorf("at another guest: role %v", role)
	}
}

// A newcomer whose clock is off by an hour is told so with the difference, and one whose clock is
// off by seconds gets in.
func TestNewcomersClock(t *testing.T) {
	g := newRing(t).Gate
	for ahead, want := range map[time.Duration]string{time.Hour: "1h0m0s ahead of", -2 * time.Hour: "2h0m0s behind", 5 * time.Second: ""} {
		answer := g.CheckClock("a stranger", ahead)
		if want == "" {
			if answer != nil {
				t.Errorf("%v ahead: %s", ahead, answer)
			}
			continue
		}
		a, err := bootstrap.ParseAdmission(answer)
		if err != nil || a.Refusal == nil || a.Refusal.Code != bootstrap.CodeBadClock || !strings.Contains(a.Refusal.Message, want) {
			t.Errorf("%v ahead: %+v, %v", ahead, a.Refusal, err)
		}
	}
}

// Whoever asks for decrees costs no more than the answer: the list and its digest are ready. A
// handler that takes some in keeps its worker until they have to be saved.
func TestDecreesAreReady(t *testing.T) {
	g, waits := newRing(t).Gate, 0
	learn := func(list ...passes.Decree) {
		t.Helper()
		if _, err := g.learnFor(t.Context(), list, func() { waits++ }); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 20 {
		decree, err := g.Revoke(passes.Key{byte(i + 1)}, nil)
		if err != nil {
			t.Fatal(err)
		}
		learn(decree)
		learn(decree) // known
		learn()
		list, sum := g.Decrees()
		if len(list) != i+1 || sum != g.Authority.Digest() || sum != g.Digest() {
			t.Fatalf("%d decrees of %d are ready, with another digest: %v", len(list), i+1, sum != g.Authority.Digest())
		}
	}
	if waits != 20 {
		t.Errorf("20 new decrees waited %d times for the disk", waits)
	}
	if n := testing.AllocsPerRun(100, func() { g.Decrees(); g.Digest() }); n > 0 {
		t.Errorf("to ask for them takes %v allocations", n)
	}
}

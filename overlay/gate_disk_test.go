package overlay

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/chorus-net/chorus/bootstrap"
	passes "github.com/chorus-net/chorus/bootstrap/pass"
	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
)

// blocked makes a file of a home one that cannot be written, until free is called.
func blocked(t *testing.T, home, file string) (free func()) {
	t.Helper()
	path := filepath.Join(home, file)
	if err := os.RemoveAll(path); err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(filepath.Join(path, "full"), 0o700); err != nil {
		t.Fatal(err)
	}
	return func() {
		if err := os.RemoveAll(path); err != nil {
			t.Fatal(err)
		}
	}
}

func root(n *Node) passes.Key {
	n.access.Gate.Mu.RLock()
	defer n.access.Gate.Mu.RUnlock()
	return n.access.Gate.Authority.Root()
}

// A token for one use lets one peer in, also when the disk fails as it is spent.
func TestTokenOnFullDisk(t *testing.T) { virtual(t, testTokenOnFullDisk) }

func testTokenOnFullDisk(t *testing.T) {
	home := t.TempDir()
	at := func(c *Config) { gossiping(c); c.Home, c.Engine = home, "memory" }
	n, err := inClosed(t, nil, at)
	if err != nil {
		t.Fatal(err)
	}
	token := invite(t, n, client.InviteSpec{Once: true}).Token
	free := blocked(t, home, bootstrap.SpentFile)
	_, one, _ := newPeerKey()
	for range 2 {
		if a := admit(t, n, one.PeerID(), bootstrap.AdmissionRequest{Token: token}); a.Refusal == nil {
			t.Fatal("a token was redeemed, and nobody noted it")
		}
	}
	free()
	if a := admit(t, n, one.PeerID(), bootstrap.AdmissionRequest{Token: token}); a.Refusal != nil {
		t.Fatalf("the disk is fine again: %v", a.Refusal)
	}
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	if n, err = inClosed(t, nil, at); err != nil {
		t.Fatal(err)
	}
	_, two, _ := newPeerKey()
	if a := admit(t, n, two.PeerID(), bootstrap.AdmissionRequest{Token: token}); a.Refusal == nil {
		t.Error("a token for one use let two peers in")
	}
}

// A rotation that could not be kept may be in force elsewhere. It is gone through with then, and
// its key is not lost.
func TestRotateOnFullDisk(t *testing.T) { virtual(t, testRotateOnFullDisk) }

func testRotateOnFullDisk(t *testing.T) {
	if testing.Short() {
		t.Skip("restarts peers, for some seconds")
	}
	home := t.TempDir()
	at := func(c *Config) { gossiping(c); c.Home, c.Engine = home, "memory" }
	start := func(inviter *Node, edit func(*Config)) *Node {
		n, err := inClosed(t, inviter, edit)
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	ada := start(nil, at)
	bob := start(ada, gossiping)
	old := root(ada)
	free := blocked(t, home, bootstrap.DecreesFile)
	if _, err := ada.RotateKey(t.Context(), time.Hour); err == nil {
		t.Fatal("a rotation was kept on a disk that is full")
	}
	wait.For(t, "the other peer learns of the rotation", func() bool { return root(bob) != old })
	if err := ada.Close(); err != nil {
		t.Fatal(err)
	}
	free() // and what the disk knows of decrees is gone
	ada = start(nil, at)
	wait.For(t, "the peer learns of its own rotation", func() bool { return root(ada) == root(bob) })
	if _, err := ada.RotateKey(t.Context(), time.Hour); err != nil {
		t.Fatalf("rotate again: %v", err)
	}
	wait.For(t, "all have the newest key", func() bool { return root(ada) == root(bob) })
	if err := ada.Close(); err != nil {
		t.Fatal(err)
	}
	ada = start(nil, at)
	if _, err := ada.Revoke(t.Context(), bob.ID()); err != nil {
		t.Errorf("the ring's key is lost: %v", err)
	}
}

// Who answers comparisons slowly, a decree at a time and always the same, keeps nobody from
// hearing that it is put out.
func TestRevokedWhileItStalls(t *testing.T) { virtual(t, testRevokedWhileItStalls) }

func testRevokedWhileItStalls(t *testing.T) {
	key, public, err := newPeerKey()
	if err != nil {
		t.Fatal(err)
	}
	ada := closedRing(t, 1, gossiping)[0]
	bob, err := inClosed(t, ada, func(c *Config) { gossiping(c); c.compareWith = public.PeerID() })
	if err != nil {
		t.Fatal(err)
	}
	decree, err := passes.InviterOf(passes.Chain{Root: ada.access.Gate.Chain.Root, Links: ada.access.Gate.Chain.Links[:1]})
	if err != nil {
		t.Fatal(err)
	}
	asked := make(chan bool, 1)
	registry := rpc.NewRegistry()
	registry.Handle(wire.MethodDecrees, rpc.Spec{Name: "decrees", Role: rpc.RoleRead, MaxBytes: 1 << 20}, func(ctx context.Context, req *rpc.Request) ([]byte, error) {
		select {
		case asked <- true:
		default:
		}
		req.Park()
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
		}
		reply := wire.DecreesReply{Digest: wire.Digest{1}, Total: passes.MaxDecrees, Decrees: passes.AppendDecrees(nil, []passes.Decree{decree})}
		return wire.AppendDecreesReply(nil, &reply), nil
	})
	at := listening(t, Config{})
	eve, err := p2p.New(t.Context(), p2p.Config{
		Key: key, Ring: bob.mesh.Ring.ID[:], Registry: registry, DisableKad: true, Listen: at.Listen, Network: at.Network,
		Gate: callerGate{sealed(t, ada, public, passes.Member, nil)},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer eve.Close()
	bob.mesh.Host.AddPeer(eve.ID(), eve.Addrs())
	for range 2 { // pages of one comparison
		<-asked
	}
	if !bob.mesh.Host.Connected(eve.ID()) {
		t.Fatal("they talk without a connection")
	}
	if _, err := ada.Revoke(t.Context(), p2p.FormatPeerID(eve.ID())); err != nil {
		t.Fatal(err)
	}
	wait.For(t, "who was put out is cut off", func() bool { return !bob.mesh.Host.Connected(eve.ID()) })
}

// The files of the first home, without its data, are a backup: who starts from them is in the ring, and rules it.
func TestRestoredHome(t *testing.T) { virtual(t, testRestoredHome) }

func testRestoredHome(t *testing.T) {
	home, restored := t.TempDir(), t.TempDir()
	at := func(dir string) func(*Config) {
		return func(c *Config) { gossiping(c); c.Home, c.Engine = dir, "memory" }
	}
	first, err := inClosed(t, nil, at(home))
	if err != nil {
		t.Fatal(err)
	}
	others := make([]*Node, 2) // a majority of the voters of each key
	for i := range others {
		if others[i], err = inClosed(t, first, gossiping); err != nil {
			t.Fatal(err)
		}
	}
	wait.Until(t, "three replicas", func() error { return alike(append(others, first), 3) })
	if _, err := first.RotateKey(t.Context(), time.Hour); err != nil {
		t.Fatal(err)
	}
	if _, err := others[0].Put(t.Context(), "k", []byte("v")); err != nil {
		t.Fatal(err)
	}
	if err := first.Close(); err != nil {
		t.Fatal(err)
	}
	files, err := os.ReadDir(home)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		if f.IsDir() || f.Name() == bootstrap.PassFile { // which is made anew
			continue
		}
		b, err := os.ReadFile(filepath.Join(home, f.Name()))
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(restored, f.Name()), b, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if first, err = inClosed(t, nil, at(restored)); err != nil {
		t.Fatal(err)
	}
	if got, err := first.Get(t.Context(), "k"); err != nil || string(got.Value) != "v" {
		t.Errorf("get: %q, %v", got.Value, err)
	}
	if _, err := inClosed(t, first, gossiping); err != nil {
		t.Errorf("a newcomer that the restored peer invited: %v", err)
	}
}

// A home that broke off joining one ring, a moment before it had one, is good for another.
func TestJoinAfterBrokenOff(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"join", "create"} {
		bubble.Sub(t, name, func(t *testing.T) {
			one, err := inClosed(t, nil, nil)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := inClosed(t, one, func(c *Config) { // there is a decree now
				c.Peers = []string{invite(t, one, client.InviteSpec{Inviter: true}).Token}
			}); err != nil {
				t.Fatal(err)
			}
			other, err := inClosed(t, nil, nil)
			if err != nil {
				t.Fatal(err)
			}
			edit := func(c *Config) { c.Create = true }
			if name == "join" {
				edit = func(c *Config) { c.Peers = []string{invite(t, other, client.InviteSpec{}).Token} }
			}
			home := t.TempDir()
			run := func(edit func(*Config)) {
				t.Helper()
				cfg := listening(t, Config{Home: home, Shards: 16})
				edit(&cfg)
				n, err := Join(t.Context(), cfg)
				if err != nil {
					t.Fatal(err)
				}
				if err := n.Close(); err != nil {
					t.Error(err)
				}
			}
			run(func(c *Config) { c.Peers = []string{invite(t, one, client.InviteSpec{}).Token} })
			for _, file := range []string{bootstrap.RingFile, bootstrap.DataDir} { // what comes last
				if err := os.RemoveAll(filepath.Join(home, file)); err != nil {
					t.Fatal(err)
				}
			}
			run(edit)
			run(func(*Config) {})
		})
	}
}

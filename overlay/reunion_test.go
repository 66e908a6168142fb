package overlay

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/internal/member/ring"
)

// connect lets the libp2p hosts of two nodes meet, as some other protocol of
// theirs might. The nodes themselves are told nothing.
func connect(t *testing.T, a, b *Node) {
	t.Helper()
	info := peer.AddrInfo{ID: peer.ID(b.mesh.Self.Peer)}
	for _, s := range b.mesh.Host.Addrs() {
		info.Addrs = append(info.Addrs, multiaddr.StringCast(s))
	}
	if err := a.mesh.Host.Libp2p().Connect(t.Context(), info); err != nil {
		t.Fatal(err)
	}
}

// sees checks how many peers each node has in its ring.
func sees(want int, nodes ...*Node) error {
	for _, n := range nodes {
		if peers, _ := n.Sees(); peers != want {
			return fmt.Errorf("%s sees %d peers, want %d", n.Name(), peers, want)
		}
	}
	return nil
}

// Two parts of one ring that know nothing of each other become one through
// Kademlia, once any two of their hosts have met.
func TestReunionByKademlia(t *testing.T) { virtual(t, testReunionByKademlia) }

func testReunionByKademlia(t *testing.T) {
	dir := t.TempDir()
	left := joinTest(t, nil, Config{Home: filepath.Join(dir, "left"), Engine: "memory"})
	about, err := os.ReadFile(filepath.Join(dir, "left", "ring.json"))
	if err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(filepath.Join(dir, "right"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "right", "ring.json"), about, 0o600); err != nil {
		t.Fatal(err)
	}
	right := joinTest(t, nil, Config{Home: filepath.Join(dir, "right"), Engine: "memory"})
	left2, right2 := joinTest(t, left, Config{}), joinTest(t, right, Config{})
	wait.Until(t, "two parts of two", func() error { return sees(2, left, left2, right, right2) })

	connect(t, left2, right2)
	wait.Until(t, "one ring", func() error {
		for _, n := range []*Node{left, left2, right, right2} {
			n.ring.Healer.Search(t.Context())
		}
		return sees(4, left, left2, right, right2)
	})
	wait.Until(t, "somebody came back by Kademlia", func() error { // which is counted after it shows
		for _, n := range []*Node{left, left2, right, right2} {
			if n.ring.Healer.Stats()[ring.ByKademlia] > 0 {
				return nil
			}
		}
		return errors.New("nobody did")
	})
}

// Rings of another identity never merge, though they have one name, their
// hosts are connected, and each has heard of the other.
func TestRingsStayApart(t *testing.T) { virtual(t, testRingsStayApart) }

func testRingsStayApart(t *testing.T) {
	a, b := joinTest(t, nil, Config{}), joinTest(t, nil, Config{})
	connect(t, a, b)
	a.mesh.Host.AddPeer(b.mesh.Self.Peer, b.mesh.Host.Addrs())
	for range 5 {
		for _, p := range []struct{ at, other *Node }{{a, b}, {b, a}} {
			p.at.mesh.Host.OfferKad(p.other.mesh.Self.Peer)
			p.at.ring.Healer.Search(t.Context())
			p.at.ring.Healer.Try(t.Context(), []chord.PeerID{p.other.mesh.Self.Peer}, ring.ByMemory)
		}
		time.Sleep(100 * time.Millisecond)
	}
	if err := sees(1, a, b); err != nil {
		t.Error(err)
	}
}

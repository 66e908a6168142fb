package ring

import (
	"crypto/rand"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

func TestGuessAddrs(t *testing.T) {
	const relayed = "/ip4/10.0.0.9/tcp/1/p2p/12D3KooWEZXjE41uU4EL2gpkAQeDXYok6wghN7wwNVPF5bwkaNfS/p2p-circuit"
	got := guessAddrs(
		[]string{"/ip4/10.0.0.7/tcp/1", "/ip4/10.0.0.7/udp/1/quic-v1", relayed, "/dns4/a.example/tcp/1"},
		[]string{"/ip4/10.0.0.1/tcp/2", "/ip4/127.0.0.1/tcp/2"},
		[]string{"/ip4/10.0.0.7/tcp/1", "/ip4/10.0.0.8/tcp/3"},
	)
	if want := []string{"/ip4/10.0.0.7/tcp/2", "/ip4/10.0.0.7/tcp/3"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

// A peer that had as many addresses as the address book takes is looked for at other ports too.
func TestLookForMovedWithManyAddresses(t *testing.T) {
	m := mesh.New("", time.Now, slog.New(slog.DiscardHandler))
	var ids [2]bootstrap.Contact
	for i := range ids {
		key, err := bootstrap.NewIdentity(rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		if ids[i].ID, err = p2p.IDOf(key); err != nil {
			t.Fatal(err)
		}
		m.Key = key
	}
	var err error
	if m.Host, err = p2p.New(t.Context(), p2p.Config{Key: m.Key, Listen: []string{"/ip4/127.0.0.1/tcp/0"}, Registry: rpc.NewRegistry(), DisableKad: true}); err != nil {
		t.Fatal(err)
	}
	defer m.Host.Close()
	moved := ids[0]
	for i := range maxAddrs {
		moved.Addrs = append(moved.Addrs, fmt.Sprintf("/ip4/10.0.0.%d/tcp/1", 1+i))
	}
	New(m, nil, Share{}, false).LookForMoved([]bootstrap.Contact{moved})
	_, port, _ := strings.Cut(m.Host.Addrs()[0], "/tcp/")
	if at := m.Host.PeerAddrs(moved.ID); !slices.Contains(at, "/ip4/10.0.0.1/tcp/"+port) || !slices.Contains(at, moved.Addrs[0]) {
		t.Errorf("it is looked for at %q, and not at port %s", at, port)
	}
}

package overlay_test

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p"
	dht "github.com/libp2p/go-libp2p-kad-dht"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/core/routing"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
)

// plainHost returns a libp2p host on loopback.
func plainHost(t *testing.T) host.Host {
	t.Helper()
	h, err := libp2p.New(libp2p.ListenAddrStrings("/ip4/127.0.0.1/tcp/0"), libp2p.DisableRelay(), libp2p.DisableMetrics())
	wait.NoError(t, err)
	t.Cleanup(func() { h.Close() })
	return h
}

// A ready host offers the ring's protocols only while a node runs on it, and takes another node afterwards.
func TestReadyHostOutlivesNodes(t *testing.T) {
	t.Parallel()
	h := plainHost(t)
	offered := func() []protocol.ID {
		return slices.DeleteFunc(h.Mux().Protocols(), func(id protocol.ID) bool { return !strings.HasPrefix(string(id), "/chorus/") })
	}
	cfg := overlay.Config{Host: h, Home: t.TempDir(), Create: true, Open: true, Shards: 4}
	for start := range 2 {
		node, err := overlay.Join(t.Context(), cfg)
		wait.NoError(t, err)
		if start == 0 {
			_, err = node.Put(t.Context(), "k", []byte("v"))
		} else {
			_, err = node.Get(t.Context(), "k")
		}
		if err != nil || len(offered()) == 0 {
			t.Errorf("start %d: %v; the host offers %q", start, err, offered())
		}
		wait.NoError(t, node.Close())
		if left := offered(); len(left) > 0 {
			t.Errorf("start %d: the host still offers %q", start, left)
		}
		cfg.Create = false
	}
}

// A plain kad-dht node with the prefix that the manual names finds what a peer of an open ring provides, and the other way round.
func TestPlainKadNode(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	ctx, home := t.Context(), t.TempDir()
	node, err := overlay.Join(ctx, overlay.Config{Listen: []string{"/ip4/127.0.0.1/tcp/0"}, Home: home, Create: true, Open: true, Shards: 4})
	wait.NoError(t, err)
	defer node.Close()
	var ring struct{ ID string }
	text, err := os.ReadFile(filepath.Join(home, bootstrap.RingFile))
	wait.NoError(t, errors.Join(err, json.Unmarshal(text, &ring)))

	h := plainHost(t)
	kad, err := dht.New(h, dht.ProtocolPrefix(protocol.ID("/chorus/"+ring.ID)), dht.Mode(dht.ModeServer))
	wait.NoError(t, err)
	defer kad.Close()
	contact, err := peer.AddrInfoFromString(node.Addrs()[0])
	wait.NoError(t, err)
	wait.NoError(t, h.Connect(ctx, *contact))

	for name, way := range map[string]struct {
		from, to routing.ContentRouting
		provider peer.ID
	}{"of the ring": {node.Routing(), kad, contact.ID}, "of the plain node": {kad, node.Routing(), h.ID()}} {
		content, err := cid.V1Builder{Codec: cid.Raw, MhType: 0x12}.Sum([]byte(name)) // SHA-256
		wait.NoError(t, err)
		// Each side takes the other into its table in the background.
		wait.Until(t, "the content "+name+" is found", func() error {
			if err := way.from.Provide(ctx, content, true); err != nil {
				return err
			}
			var found []peer.ID
			for p := range way.to.FindProvidersAsync(ctx, content, 1) {
				found = append(found, p.ID)
			}
			if !slices.Contains(found, way.provider) {
				return fmt.Errorf("providers %v", found)
			}
			return nil
		})
	}
}

// A peer on a ready host is joined by others, or Join says that its identity will not do.
func TestIdentityOfReadyHost(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	for kind, ok := range map[int]bool{crypto.Ed25519: true, crypto.Secp256k1: true, crypto.ECDSA: false, crypto.RSA: false} {
		key, _, err := crypto.GenerateKeyPairWithReader(kind, 2048, rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		t.Run(key.Type().String(), func(t *testing.T) {
			host, err := libp2p.New(libp2p.Identity(key), libp2p.ListenAddrStrings("/ip4/127.0.0.1/tcp/0"), libp2p.DisableRelay(), libp2p.DisableMetrics())
			if err != nil {
				t.Fatal(err)
			}
			defer host.Close()
			node, err := overlay.Join(t.Context(), overlay.Config{Host: host, Create: true, Open: true, Shards: 4})
			if !ok {
				var e *client.Error
				if !errors.As(err, &e) || !strings.Contains(e.Fix, "Ed25519") {
					t.Fatalf("join: %v", err)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			defer node.Close()
			other, err := overlay.Join(t.Context(), overlay.Config{Listen: []string{"/ip4/127.0.0.1/tcp/0"}, Peers: node.Addrs()})
			if err != nil {
				t.Fatal(err)
			}
			defer other.Close()
			if _, err := other.Put(t.Context(), "k", []byte("v")); err != nil {
				t.Error(err)
			}
		})
	}
}

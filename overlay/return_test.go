package overlay

import (
	"context"
	"crypto/rand"
	"net"
	"testing"
	"time"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/p2p"
)

// After a power cut the first peer to return finds nobody. It does not wait for each peer that it remembers in turn.
func TestReturnAlone(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	cfg := listening(t, Config{Home: t.TempDir(), Create: true, Open: true, Shards: 16})
	n, err := Join(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	mustPut(t, n, "key", "value")
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	addToBook(t, cfg.Home, 64)
	cfg.Create, cfg.Open = false, false
	ctx, cancel := context.WithTimeout(t.Context(), giveUp)
	defer cancel()
	n, err = Join(ctx, cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	if ctx.Err() != nil {
		t.Error("it took a minute")
	}
	wantValues(t, n, map[string]string{"key": "value"})
}

// addToBook adds peers to a home's book. Where they should be, nobody answers.
func addToBook(t *testing.T, home string, peers int) {
	t.Helper()
	silent, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { silent.Close() })
	_, port, err := net.SplitHostPort(silent.LocalAddr().String())
	if err != nil {
		t.Fatal(err)
	}
	h, err := bootstrap.OpenHome(home)
	if err != nil {
		t.Fatal(err)
	}
	book := h.Book()
	for range peers {
		key, err := bootstrap.NewIdentity(rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		id, err := p2p.IDOf(key)
		if err != nil {
			t.Fatal(err)
		}
		book.Seen(bootstrap.Contact{ID: id, Addrs: []string{"/ip4/127.0.0.1/udp/" + port + "/quic-v1"}}, time.Now())
	}
	if err := h.SaveBook(book); err != nil {
		t.Fatal(err)
	}
	if err := h.Close(); err != nil {
		t.Fatal(err)
	}
}

package p2p_test

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	ma "github.com/multiformats/go-multiaddr"
	"github.com/quic-go/quic-go"

	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/p2p"
)

// Strangers that connect and say nothing keep nobody out, however few files there are: their connections are closed
// when others come.
func TestSilentStrangersMakeWay(t *testing.T) {
	tier.Real(t)
	for _, files := range []int{4096, 256, p2p.LeastFiles} {
		h := start(t, func(c *p2p.Config) { c.MaxMemory, c.MaxFiles = 256<<20, files })
		parts := strings.Split(h.Addrs()[0], "/")
		for range 120 { // about as many as one address may have
			c, err := net.Dial("tcp", net.JoinHostPort(parts[2], parts[4]))
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
		}
		for began := time.Now(); ; {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			_, err := start(t, func(c *p2p.Config) { c.Listen = nil }).Connect(ctx, addr(h))
			cancel()
			if err == nil {
				break
			}
			if time.Since(began) > 10*time.Second { // libp2p gives the silent ones 15
				t.Fatalf("with %d files an honest peer is kept out: %v", files, err)
			}
			time.Sleep(50 * time.Millisecond)
		}
	}
}

// A connection of QUIC counts from its first packet on. If there are too many, it is refused before its handshake
// costs anything. The stranger must not take that refusal for the answer of an open ring, which has no admission.
func TestQUICIsRefusedBeforeHandshakes(t *testing.T) {
	tier.Real(t)
	h := start(t, behind(newGate("member"), "/ip4/127.0.0.1/udp/0/quic-v1"))
	from := ma.StringCast("/ip4/127.0.0.1/udp/1/quic-v1")
	var held []network.ConnManagementScope
	wait.For(t, "one too many is refused", func() bool {
		for {
			s, err := h.Libp2p().Network().ResourceManager().OpenConnection(network.DirInbound, false, from)
			if err != nil {
				break // as many as may come now; there is room for the next one in 10 ms
			}
			held = append(held, s)
		}
		_, err := p2p.AskAdmission(t.Context(), newKey(t), addr(h), nil)
		if errors.Is(err, p2p.ErrNoAdmission) {
			t.Fatalf("%v", err)
		}
		var refused *quic.TransportError
		return errors.As(err, &refused) && refused.ErrorCode == quic.ConnectionRefused
	})
	for _, s := range held {
		s.Done()
	}
	wait.For(t, "a stranger is served", func() bool {
		_, err := p2p.AskAdmission(t.Context(), newKey(t), addr(h), nil)
		return err == nil
	})
}

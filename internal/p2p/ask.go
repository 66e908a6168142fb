package p2p

import (
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ltls "github.com/libp2p/go-libp2p/p2p/security/tls"
)

// introduction is the protocol by which a newcomer learns which ring a peer belongs to. It is the same in
// all rings. The newcomer opens a stream, and the peer writes the text about its ring and closes the
// stream.
const introduction protocol.ID = "/chorus/ring/1"

const (
	maxIntroduction     = 4 << 10 // longest text, in bytes
	introductionTimeout = 5 * time.Second
)

// introducers has the *Host that answers newcomers on each libp2p host that was passed in, by its peer.ID. Peers of several
// rings may share such a host, and then the last one answers.
var introducers sync.Map

// withdrawIntroduction stops answering newcomers on a host that was passed in, unless the peer of another ring answers there.
func (h *Host) withdrawIntroduction() {
	if introducers.CompareAndDelete(h.host.ID(), h) {
		h.host.RemoveStreamHandler(introduction)
	}
}

// Introduce answers newcomers that ask about the ring with this text.
func (h *Host) Introduce(text []byte) {
	if !h.own {
		introducers.Store(h.host.ID(), h)
	}
	h.handle(introduction, func(s network.Stream) {
		defer s.Close()
		if s.SetDeadline(time.Now().Add(introductionTimeout)) != nil {
			return
		}
		_, _ = s.Write(text) // if the newcomer is gone, there is nobody to tell
	})
}

// AskRing asks the peer at a multiaddr about its ring, and returns the text with which that peer introduces
// it. The multiaddr must end in /p2p/ and the peer's ID. The call uses host h. If h is nil it uses a host
// of its own for the time of the call, over network n, or over the system's if n is nil too.
func AskRing(ctx context.Context, h host.Host, n Network, addr string) ([]byte, error) {
	info, err := peer.AddrInfoFromString(addr)
	if err != nil {
		return nil, fmt.Errorf("ask %q: %w", addr, err)
	}
	if h == nil {
		relay := libp2p.EnableRelay
		if n != nil {
			relay = libp2p.DisableRelay
		}
		h, err = libp2p.New(append([]libp2p.Option{
			libp2p.NoListenAddrs, libp2p.NoTransports, libp2p.Security(ltls.ID, ltls.New), libp2p.SwarmOpts(swarm.WithDialRanker(rankDials)),
			relay(), libp2p.DisableMetrics(), libp2p.DisableIdentifyAddressDiscovery(), libp2p.Ping(false),
		}, transports(n)...)...)
		if err != nil {
			return nil, fmt.Errorf("ask %q: %w", addr, err)
		}
		defer h.Close()
	}
	ctx, cancel := context.WithTimeout(ctx, introductionTimeout)
	defer cancel()
	if err := h.Connect(ctx, *info); err != nil {
		return nil, fmt.Errorf("ask %q: %w", addr, err)
	}
	s, err := h.NewStream(ctx, info.ID, introduction)
	if err != nil {
		return nil, fmt.Errorf("ask %q: %w", addr, err)
	}
	defer s.Close()
	if err := s.SetDeadline(time.Now().Add(introductionTimeout)); err != nil {
		return nil, fmt.Errorf("ask %q: %w", addr, err)
	}
	text, err := io.ReadAll(io.LimitReader(s, maxIntroduction+1))
	if err != nil {
		return nil, fmt.Errorf("ask %q: %w", addr, err)
	}
	if len(text) > maxIntroduction {
		return nil, fmt.Errorf("ask %q: an introduction of more than %d bytes", addr, maxIntroduction)
	}
	return text, nil
}

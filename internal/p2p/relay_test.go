package p2p_test

import (
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/proto"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/internal/rpc"
)

// A relay that stops serving for a moment drops all reservations. A host that had one makes another at once,
// although its connection to the relay went on.
func TestRelayPauses(t *testing.T) {
	tier.Real(t)
	relay, caller := far(t, false, nil), far(t, false, nil)
	hidden := far(t, true, nowhere)
	settle(t, hidden, relay)
	serves := func() bool { return slices.Contains(relay.Libp2p().Mux().Protocols(), proto.ProtoIDv2Hop) }
	own := relay.Libp2p().Addrs()
	p2p.SayReached(relay, nil)
	wait.For(t, "the relay stops", func() bool { return !serves() })
	p2p.SayReached(relay, own[:1])
	wait.For(t, "the relay serves again", serves)
	connect(t, caller, relay)
	wait.For(t, "the hidden peer is reached", func() bool {
		caller.AddPeer(hidden.ID(), circuits(hidden))
		_, err := caller.Call(t.Context(), hidden.ID(), rpc.Header{Method: methodEcho, Deadline: time.Now().Add(5 * time.Second)}, nil)
		return err == nil
	})
}

// A relay that does not answer is given up after a few seconds, and not after the minute that libp2p waits.
func TestSilentRelay(t *testing.T) { bubble.Parallel(t, testSilentRelay) }

func testSilentRelay(t *testing.T) {
	silent, h := start(t, nil), start(t, nil)
	done := make(chan struct{})
	silent.Libp2p().SetStreamHandler(proto.ProtoIDv2Hop, func(s network.Stream) { <-done; _ = s.Reset() })
	defer close(done)
	connect(t, h, silent)
	began := time.Now()
	if p2p.Reserve(t.Context(), h, silent.ID()) {
		t.Error("it has a place at a relay that said nothing")
	}
	if took := time.Since(began); took > 30*time.Second {
		t.Errorf("it waited for %v", took)
	}
}

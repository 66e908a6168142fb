package p2p_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/proto"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/relay"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/internal/rpc"
)

// MaxMemory and MaxFiles are the exact bounds of what connections take, and leave room for MaxPeers peers.
func TestKnobsBoundWhatTheySay(t *testing.T) {
	for _, knobs := range []struct {
		memory int64
		files  int
	}{{p2p.LeastMemory, p2p.LeastFiles}, {64 << 20, 100}, {256 << 20, 1000}} {
		manager := func() network.ResourceManager {
			return start(t, func(c *p2p.Config) { c.MaxMemory, c.MaxFiles = knobs.memory, knobs.files }).Libp2p().Network().ResourceManager()
		}
		var taken int64
		err := manager().ViewSystem(func(s network.ResourceScope) error {
			for s.ReserveMemory(1<<20, network.ReservationPriorityAlways) == nil {
				taken += 1 << 20
			}
			s.ReleaseMemory(int(taken))
			return nil
		})
		if err != nil || taken != knobs.memory {
			t.Errorf("%v: %d bytes of memory can be taken, %v", knobs, taken, err)
		}
		if n := countConns(t, manager(), network.DirInbound, true, knobs.files+1); n != knobs.files {
			t.Errorf("%v: connections with %d files", knobs, n)
		}
		if n := countConns(t, manager(), network.DirOutbound, false, 256); n != 256 {
			t.Errorf("%v: %d peers can be dialled by QUIC, want 256", knobs, n)
		}
	}
}

// countConns opens up to most connections with peers, and returns how many are let in.
func countConns(t *testing.T, m network.ResourceManager, dir network.Direction, usefd bool, most int) int {
	for n := range most {
		s, err := m.OpenConnection(dir, usefd, ma.StringCast(fmt.Sprintf("/ip4/10.0.%d.%d/tcp/1", n/250, n%250)))
		if err != nil {
			return n
		}
		t.Cleanup(s.Done)
		if err := s.SetPeer(peer.ID(fmt.Sprint("peer", n))); err != nil {
			return n
		}
	}
	return most
}

// Bounds with which no peer could work are refused, and the error says what the least is.
func TestTooLittleIsRefusedByName(t *testing.T) {
	for want, change := range map[string]func(*p2p.Config){
		"MaxMemory of 1048576 bytes, the least is 16777216": func(c *p2p.Config) { c.MaxMemory = 1 << 20 },
		"MaxFiles of 10, the least is 48":                   func(c *p2p.Config) { c.MaxFiles = 10 },
		"negative bound":                                    func(c *p2p.Config) { c.MaxFiles = -1 },
	} {
		cfg := p2p.Config{Key: newKey(t), Registry: registry()}
		change(&cfg)
		if _, err := p2p.New(t.Context(), cfg); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

// A relay has room for all circuits that it offers, however little memory it has, and for requests besides.
func TestRelayHasRoomForCircuits(t *testing.T) {
	const promised = 256
	m := start(t, func(c *p2p.Config) { c.MaxMemory, c.MaxFiles = 64<<20, 100 }).Libp2p().Network().ResourceManager()
	open := func(dir network.Direction, id string, speaks protocol.ID) error {
		s, err := m.OpenStream(peer.ID(id), dir)
		if err != nil {
			return err
		}
		t.Cleanup(s.Done)
		if err := s.SetProtocol(speaks); err != nil {
			return err
		}
		return s.SetService(relay.ServiceName)
	}
	for n := range promised {
		if err := open(network.DirInbound, fmt.Sprint("from", n%97), proto.ProtoIDv2Hop); err != nil {
			t.Fatalf("circuit %d: %v", n, err)
		}
		if err := open(network.DirOutbound, fmt.Sprint("to", n%89), proto.ProtoIDv2Stop); err != nil {
			t.Fatalf("circuit %d: %v", n, err)
		}
	}
	if err := open(network.DirInbound, "another", proto.ProtoIDv2Hop); err != nil {
		t.Errorf("a request for a place: %v", err)
	}
}

// If there are more connections than MaxPeers, idle ones are closed. Calls under way go on.
func TestIdleConnectionsMakeWay(t *testing.T) { bubble.Parallel(t, testIdleConnectionsMakeWay) }

func testIdleConnectionsMakeWay(t *testing.T) {
	const most = 4
	r, begun, release := registry(), make(chan struct{}, most), make(chan struct{})
	r.Handle(methodWait, rpc.Spec{Name: "wait", Role: rpc.RoleMember}, func(ctx context.Context, _ *rpc.Request) ([]byte, error) {
		begun <- struct{}{}
		select {
		case <-release:
		case <-ctx.Done():
		}
		return nil, ctx.Err()
	})
	h := start(t, func(c *p2p.Config) {
		p2p.Hasty(c)
		c.MaxPeers, c.DisableKad, c.Registry, c.Call.MaxRunning = most, true, r, most
	})
	visitor := func() *p2p.Host {
		v := start(t, func(c *p2p.Config) { c.Listen, c.DisableKad = nil, true })
		// A full host may close a new connection before its visitor has used it.
		wait.For(t, "a visitor is connected", func() bool {
			_, err := v.Connect(t.Context(), addr(h))
			return err == nil
		})
		return v
	}
	ended := make(chan error, most)
	for range most {
		busy := visitor()
		go func() {
			_, err := busy.Call(t.Context(), h.ID(), rpc.Header{Method: methodWait, Deadline: time.Now().Add(patience)}, nil)
			ended <- err
		}()
	}
	for range most {
		<-begun
	}
	for range 2 * most {
		visitor()
	}
	wait.For(t, "idle connections are closed", func() bool { return len(h.Libp2p().Network().Conns()) == most })
	close(release)
	for range most {
		if err := <-ended; err != nil {
			t.Errorf("a call that was under way: %v", err)
		}
	}
}

// If this host's own limits leave no room for a call, the error says so. It must not look as if the other peer were
// dead.
func TestOwnLimitIsNamed(t *testing.T) { bubble.Parallel(t, testOwnLimitIsNamed) }

func testOwnLimitIsNamed(t *testing.T) {
	other := start(t, nil)
	h := start(t, func(c *p2p.Config) { c.MaxFiles = p2p.LeastFiles })
	countConns(t, h.Libp2p().Network().ResourceManager(), network.DirInbound, true, p2p.LeastFiles+1) // takes all files
	_, err := h.Connect(t.Context(), addr(other))
	if !errors.Is(err, rpc.ErrBusy) || !strings.Contains(err.Error(), "--max-files") {
		t.Errorf("%v, want that the files are used up", err)
	}
}

// The error about a peer that does not answer names its address, and no limit of this host.
func TestSilentPeerIsNamed(t *testing.T) {
	tier.Real(t)
	silent, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	h := start(t, func(c *p2p.Config) {
		c.Listen, c.DialTimeout = append(c.Listen, "/ip4/127.0.0.1/udp/0/quic-v1"), time.Second
	})
	id, err := p2p.IDOf(newKey(t))
	if err != nil {
		t.Fatal(err)
	}
	at := fmt.Sprintf("/ip4/127.0.0.1/udp/%d/quic-v1", silent.LocalAddr().(*net.UDPAddr).Port)
	if _, err := h.Connect(t.Context(), at+"/p2p/"+p2p.FormatPeerID(id)); err == nil || !strings.Contains(err.Error(), "no answer within 1s at "+at) {
		t.Errorf("%v", err)
	}
}

package p2p_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire/pb"
)

const callSuffix = "/call/1"

// streamsBetween counts the streams of calls between two hosts.
func streamsBetween(a, b *p2p.Host) int {
	n := 0
	for _, c := range a.Libp2p().Network().ConnsToPeer(peer.ID(b.ID())) {
		for _, s := range c.GetStreams() {
			if strings.HasSuffix(string(s.Protocol()), callSuffix) {
				n++
			}
		}
	}
	return n
}

// Two peers that call each other for the first time at once end up with one
// stream, and no call is lost on the way.
func TestSimultaneousDials(t *testing.T) {
	for i := range 3 {
		bubble.Sub(t, fmt.Sprint(i), func(t *testing.T) {
			a, b := start(t, nil), start(t, nil)
			a.AddPeer(b.ID(), b.Addrs())
			b.AddPeer(a.ID(), a.Addrs())
			var wg sync.WaitGroup
			for _, p := range []struct{ from, to *p2p.Host }{{a, b}, {b, a}} {
				for range 4 {
					wg.Go(func() {
						for range 50 {
							if err := echo(t, p.from, p.to.ID()); err != nil {
								t.Error(err)
								return
							}
						}
					})
				}
			}
			wg.Wait()
			wait.For(t, "one stream is left", func() bool { return streamsBetween(a, b) == 1 && streamsBetween(b, a) == 1 })
			if err := errors.Join(echo(t, a, b.ID()), echo(t, b, a.ID())); err != nil {
				t.Error(err)
			}
		})
	}
}

// Many first calls share one attempt, and an attempt that fails is not
// repeated at once.
func TestSingleFlight(t *testing.T) { bubble.Parallel(t, testSingleFlight) }

func testSingleFlight(t *testing.T) {
	a, b := start(t, nil), start(t, nil)
	a.AddPeer(b.ID(), b.Addrs())
	var wg sync.WaitGroup
	for range 50 {
		wg.Go(func() {
			if err := echo(t, a, b.ID()); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	if n := streamsBetween(a, b); n != 1 {
		t.Errorf("%d streams", n)
	}
}

func TestUnreachable(t *testing.T) {
	tier.Real(t)
	a := start(t, func(c *p2p.Config) { c.DialTimeout = time.Second })
	stranger, err := p2p.IDOf(newKey(t))
	if err != nil {
		t.Fatal(err)
	}
	for name, id := range map[string]chord.PeerID{"stranger": stranger, "oneself": a.ID(), "nobody": ""} {
		if err := echo(t, a, id); !errors.Is(err, rpc.ErrUnreachable) {
			t.Errorf("%s: %v", name, err)
		}
		if err := a.Cast(t.Context(), id, rpc.Header{Method: methodEcho}, nil); !errors.Is(err, rpc.ErrUnreachable) {
			t.Errorf("cast to %s: %v", name, err)
		}
	}
	// One port refuses at once; a listener that never shakes hands does not.
	refusing := refusingTCP(t)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	silent := fmt.Sprintf("/ip4/127.0.0.1/tcp/%d", l.Addr().(*net.TCPAddr).Port)
	a.AddPeer(stranger, []string{refusing, "not an address"})
	if got := a.PeerAddrs(stranger); len(got) != 1 {
		t.Errorf("kept %v", got)
	}
	begin := time.Now()
	for _, addr := range []string{refusing, silent} {
		_, err := a.Connect(t.Context(), addr+"/p2p/"+p2p.FormatPeerID(stranger))
		if !errors.Is(err, rpc.ErrUnreachable) {
			t.Errorf("%s: %v", addr, err)
		}
	}
	if d := time.Since(begin); d > patience {
		t.Errorf("it took %v", d)
	}
	for _, addr := range []string{"", "nonsense", refusing} {
		if _, err := a.Connect(t.Context(), addr); err == nil {
			t.Errorf("connected to %q", addr)
		}
	}
}

// A call that waits for a dial ends at its own deadline.
func TestDialOutlivesCall(t *testing.T) {
	a := start(t, nil)
	stranger, err := p2p.IDOf(newKey(t))
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0") // which never shakes hands
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	a.AddPeer(stranger, []string{fmt.Sprintf("/ip4/127.0.0.1/tcp/%d", l.Addr().(*net.TCPAddr).Port)})
	begin := time.Now()
	_, err = a.Call(t.Context(), stranger, rpc.Header{Method: methodEcho, Deadline: begin.Add(50 * time.Millisecond)}, nil)
	if !errors.Is(err, context.DeadlineExceeded) || time.Since(begin) > patience {
		t.Errorf("%v after %v", err, time.Since(begin))
	}
}

// Kademlia finds the address of a peer that nobody told us.
func TestKadFindsPeers(t *testing.T) { bubble.Parallel(t, testKadFindsPeers) }

func testKadFindsPeers(t *testing.T) {
	a, b, c := start(t, nil), start(t, nil), start(t, nil)
	connect(t, a, b)
	connect(t, c, b)
	wait.For(t, "b knows both", func() bool { return b.Kad().RoutingTable().Size() == 2 })
	wait.For(t, "a knows somebody", func() bool { return a.Kad().RoutingTable().Size() > 0 })
	if err := echo(t, a, c.ID()); err != nil {
		t.Error(err)
	}
}

// The stream unused for longest makes way, and comes back when it is needed.
func TestTooManyPeers(t *testing.T) { bubble.Parallel(t, testTooManyPeers) }

func testTooManyPeers(t *testing.T) {
	a := start(t, func(c *p2p.Config) { c.MaxPeers = 2; c.DisableKad = true })
	var others []*p2p.Host
	lastTwoStay := func(i int) {
		time.Sleep(time.Millisecond) // so the new stream is idle when the next one comes
		for j, b := range others {
			if a.Connected(b.ID()) != (j == i || j == (i+3)%4) {
				t.Errorf("after the use of peer %d, peer %d has a stream: %t", i, j, a.Connected(b.ID()))
			}
		}
	}
	for i := range 4 {
		others = append(others, start(t, func(c *p2p.Config) { c.DisableKad = true }))
		connect(t, a, others[i])
		lastTwoStay(i)
	}
	for i, b := range others {
		wait.NoError(t, echo(t, a, b.ID()))
		lastTwoStay(i)
	}
	if s := a.Stats(); s.Calls != 4 {
		t.Errorf("counted %+v", s)
	}
}

// Streams with calls under way may exceed the limit. Once they are idle, the next new stream makes up for that.
func TestTooManyBusyPeers(t *testing.T) { bubble.Parallel(t, testTooManyBusyPeers) }

func testTooManyBusyPeers(t *testing.T) {
	slow := registry()
	slow.Handle(methodWait, rpc.Spec{Name: "wait", MaxBytes: 1, Role: rpc.RoleMember}, func(context.Context, *rpc.Request) ([]byte, error) {
		time.Sleep(time.Second)
		return nil, nil
	})
	a := start(t, func(c *p2p.Config) { c.MaxPeers = 2; c.DisableKad = true })
	var others []*p2p.Host
	var calls sync.WaitGroup
	for i := range 5 {
		if i == 4 {
			calls.Wait()
		}
		b := start(t, func(c *p2p.Config) { c.Registry, c.DisableKad = slow, true })
		connect(t, a, b)
		others = append(others, b)
		calls.Go(func() {
			if _, err := a.Call(t.Context(), b.ID(), rpc.Header{Method: methodWait}, nil); err != nil {
				t.Error(err)
			}
		})
		time.Sleep(time.Millisecond)
	}
	calls.Wait()
	for i, b := range others {
		if a.Connected(b.ID()) != (i >= 3) {
			t.Errorf("peer %d has a stream: %t", i, a.Connected(b.ID()))
		}
	}
}

// Whoever only calls this peer, and is never called by it, uses its stream too.
func TestCallersKeepTheirStream(t *testing.T) { bubble.Parallel(t, testCallersKeepTheirStream) }

func testCallersKeepTheirStream(t *testing.T) {
	quiet := func(c *p2p.Config) { c.DisableKad = true }
	a := start(t, func(c *p2p.Config) { c.MaxPeers = 2; c.DisableKad = true })
	caller, called, late := start(t, quiet), start(t, quiet), start(t, quiet)
	connect(t, caller, a)
	connect(t, a, called)
	for range 3 {
		time.Sleep(10 * time.Millisecond)
		if err := echo(t, caller, a.ID()); err != nil {
			t.Fatal(err)
		}
	}
	connect(t, late, a)
	wait.For(t, "one of three makes way", func() bool { return !a.Connected(called.ID()) || !a.Connected(caller.ID()) })
	if !a.Connected(caller.ID()) {
		t.Error("the peer that calls has made way for the idle one")
	}
}

// A stream to a peer that died before it answered the first word does not keep
// Close waiting.
func TestCloseBesideTheDead(t *testing.T) {
	tier.Real(t)
	var closing sync.WaitGroup
	defer closing.Wait()
	for range 5 {
		quic := func(c *p2p.Config) { c.Listen = []string{"/ip4/127.0.0.1/udp/0/quic-v1"} }
		a, b := start(t, quic), start(t, quic)
		info, err := peer.AddrInfoFromString(addr(b))
		if err != nil {
			t.Fatal(err)
		}
		if err := a.Libp2p().Connect(t.Context(), *info); err != nil {
			t.Fatal(err)
		}
		b.Kill()
		_, err = a.Call(t.Context(), b.ID(), rpc.Header{Method: methodEcho, Deadline: time.Now().Add(50 * time.Millisecond)}, nil)
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("got %v", err)
		}
		closing.Go(func() {
			begin := time.Now()
			if err := a.Close(); err != nil {
				t.Error(err)
			}
			t.Logf("closed in %v", time.Since(begin))
		})
	}
}

// A peer that does not answer any more, without a sign of it on the network, is
// dialled afresh after a few calls.
func TestSilentPeer(t *testing.T) { bubble.Parallel(t, testSilentPeer) }

func testSilentPeer(t *testing.T) {
	// The greeting that never comes would end the stream by itself after a while.
	a, b := start(t, func(c *p2p.Config) { c.Call.WriteTimeout = 2 * patience }), start(t, nil)
	// In b's place there is somebody who takes streams and never says a word.
	for _, p := range b.Libp2p().Mux().Protocols() {
		if strings.HasSuffix(string(p), callSuffix) {
			b.Libp2p().SetStreamHandler(p, func(s network.Stream) { _, _ = io.Copy(io.Discard, s) })
		}
	}
	connect(t, a, b)
	begin := time.Now()
	gone := make(chan chord.PeerID, 1)
	a.OnDisconnect(func(id chord.PeerID) { gone <- id })
	for {
		_, err := a.Call(t.Context(), b.ID(), rpc.Header{Method: methodEcho, Deadline: time.Now().Add(500 * time.Millisecond)}, nil)
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("got %v", err)
		}
		select {
		case <-gone:
			if d := time.Since(begin); d < 1500*time.Millisecond {
				t.Errorf("given up after %v", d)
			}
			return
		default:
		}
		if time.Since(begin) > patience {
			t.Fatal("the dead stream is kept")
		}
	}
}

// A peer to which much is being sent over a slow connection is not taken for dead because its answers are late. This one
// takes whole frames, as earlier releases do, so it acknowledges nothing either.
func TestSlowPeerIsNotSilent(t *testing.T) { bubble.Parallel(t, testSlowPeerIsNotSilent) }

func testSlowPeerIsNotSilent(t *testing.T) {
	a, b := start(t, func(c *p2p.Config) { c.Call.WriteTimeout = 2 * patience }), start(t, nil)
	hello, err := (&pb.Hello{Version: rpc.Version, Ring: []byte("test"), MaxFrame: 1 << 20}).MarshalVT()
	wait.NoError(t, err)
	for _, p := range b.Libp2p().Mux().Protocols() {
		if strings.HasSuffix(string(p), callSuffix) {
			b.Libp2p().SetStreamHandler(p, func(s network.Stream) {
				if _, err := s.Write(append([]byte{0, 0, 0, byte(1 + len(hello)), 0}, hello...)); err != nil {
					return
				}
				for buf := make([]byte, 8<<10); ; time.Sleep(10 * time.Millisecond) {
					if _, err := s.Read(buf); err != nil {
						return
					}
				}
			})
		}
	}
	connect(t, a, b)
	var lost atomic.Bool
	a.OnDisconnect(func(chord.PeerID) { lost.Store(true) })
	for range 24 {
		if err := a.Cast(t.Context(), b.ID(), rpc.Header{Method: methodEcho}, make([]byte, 512<<10)); err != nil {
			t.Fatal(err)
		}
	}
	for began := time.Now(); time.Since(began) < 3*time.Second; {
		_, err := a.Call(t.Context(), b.ID(), rpc.Header{Method: methodEcho, Deadline: time.Now().Add(200 * time.Millisecond)}, nil)
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("got %v", err)
		}
	}
	if lost.Load() {
		t.Error("the stream was given up")
	}
	a.Kill() // Close would go on writing for seconds
}

func TestRankDials(t *testing.T) {
	var addrs []multiaddr.Multiaddr
	for _, s := range []string{
		"/ip4/127.0.0.1/udp/4747/quic-v1", "/ip4/127.0.0.1/tcp/4747",
		"/ip4/8.8.8.8/udp/4747/quic-v1", "/ip4/8.8.8.8/tcp/4747",
	} {
		addrs = append(addrs, multiaddr.StringCast(s))
	}
	delay := make(map[string]time.Duration)
	for _, r := range p2p.RankDials(addrs) {
		delay[r.Addr.String()] = r.Delay
	}
	if len(delay) != 4 {
		t.Fatalf("ranked %v", delay)
	}
	if delay["/ip4/127.0.0.1/tcp/4747"] != 0 || delay["/ip4/127.0.0.1/udp/4747/quic-v1"] == 0 {
		t.Errorf("near: %v", delay)
	}
	if delay["/ip4/8.8.8.8/udp/4747/quic-v1"] >= delay["/ip4/8.8.8.8/tcp/4747"] {
		t.Errorf("far: %v", delay)
	}
	if r := p2p.RankDials(addrs[:1]); len(r) != 1 || r[0].Delay != 0 {
		t.Errorf("QUIC alone waits: %v", r)
	}
}

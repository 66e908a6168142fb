package p2p_test

import (
	"bytes"
	"context"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/internal/rpc"
)

// nowhere makes a host listen on no address, so that others can only reach it through a relay.
func nowhere(c *p2p.Config) { c.Listen = nil }

// far starts a host that treats all others as if they were in other networks. If walled is set, others tell it that
// they cannot connect to it.
func far(t *testing.T, walled bool, change func(*p2p.Config)) *p2p.Host {
	t.Helper()
	return start(t, func(c *p2p.Config) {
		p2p.FarFromAll(c, walled)
		if change != nil {
			change(c)
		}
	})
}

// settle connects a walled host to others, and waits until it has its places at relays.
func settle(t *testing.T, h *p2p.Host, relays ...*p2p.Host) {
	t.Helper()
	var ids []chord.PeerID
	for _, r := range relays {
		connect(t, h, r)
		ids = append(ids, r.ID())
	}
	wait.For(t, "a place at a relay", func() bool {
		h.Settle(t.Context(), ids)
		return len(h.Reach().Relays) == len(relays)
	})
}

// circuits returns a host's addresses through relays.
func circuits(h *p2p.Host) []string {
	return slices.DeleteFunc(h.Addrs(), func(a string) bool { return !strings.HasSuffix(a, "/p2p-circuit") })
}

func quicToo(c *p2p.Config) {
	c.Listen = []string{"/ip4/127.0.0.1/tcp/0", "/ip4/127.0.0.1/udp/0/quic-v1"}
}

// Other peers tell a host at which address they can reach it. On loopback it asks nobody.
func TestReachPublic(t *testing.T) {
	a, b := far(t, false, quicToo), far(t, false, quicToo)
	told := make(chan struct{}, 1)
	a.OnAddrs(func() {
		select {
		case told <- struct{}{}:
		default:
		}
	})
	connect(t, a, b)
	wait.For(t, "both are public", func() bool {
		return a.Reach().State == p2p.ReachPublic && b.Reach().State == p2p.ReachPublic
	})
	<-told
	if r := a.Reach(); r.Asked != 1 || len(r.Relays) != 0 || r.WAN {
		t.Errorf("%+v", r)
	}
	if got := len(a.Addrs()); got != 2 {
		t.Errorf("announces %q", a.Addrs())
	}
	c := start(t, quicToo)
	connect(t, c, b)
	if r := c.Reach(); r.State != p2p.ReachLocal {
		t.Errorf("on loopback: %+v", r)
	}
	for _, p := range c.Libp2p().Mux().Protocols() {
		if strings.Contains(string(p), "circuit") || strings.Contains(string(p), "reach") || strings.Contains(string(p), "dcutr") {
			t.Errorf("on loopback it speaks %s", p)
		}
	}
}

// A host whose own addresses change says so, although nothing else has changed in how it is reached.
func TestOwnAddressesChange(t *testing.T) {
	h := far(t, false, nil)
	told := make(chan struct{}, 100)
	h.OnAddrs(func() { told <- struct{}{} })
	before := len(h.Addrs())
	if err := h.Libp2p().Network().Listen(ma.StringCast("/ip4/127.0.0.1/tcp/0")); err != nil {
		t.Fatal(err)
	}
	wait.For(t, "the new address is told", func() bool {
		select {
		case <-told:
			return len(h.Addrs()) > before
		default:
			return false
		}
	})
}

// A peer in the same private network that lies about where it sees a host has no effect, even if no other peer is
// asked.
func TestOneLiarAboutAddresses(t *testing.T) {
	a, liar := far(t, false, nil), far(t, false, nil)
	addrs := a.Addrs()
	for _, p := range liar.Libp2p().Mux().Protocols() {
		if !strings.HasSuffix(string(p), "/reach/1") {
			continue
		}
		liar.Libp2p().SetStreamHandler(p, func(s network.Stream) {
			defer s.Close()
			if _, err := p2p.ReadMessage(s); err == nil {
				_ = p2p.WriteMessage(s, p2p.AppendLines(nil, addrsOf("/ip4/8.8.8.8/tcp/1 /ip4/8.8.8.8/tcp/53")))
			}
		})
	}
	connect(t, a, liar)
	wait.For(t, "it is asked, and relays for want of others", func() bool { r := a.Reach(); return r.Asked == 1 && len(r.Relays) == 1 })
	own := slices.DeleteFunc(a.Addrs(), func(s string) bool { return strings.HasSuffix(s, "/p2p-circuit") })
	if a.Reach().WAN || !slices.Equal(own, addrs) {
		t.Errorf("the host announces %q after %q, %+v", own, addrs, a.Reach())
	}
}

func TestBelieve(t *testing.T) {
	const listens = "/ip4/10.0.0.7/tcp/4747 /ip4/10.0.0.7/udp/4747/quic-v1"
	for _, c := range []struct{ name, from, answer, seen, open string }{
		{"honest", "/ip4/1.2.3.4/tcp/1", "/ip4/5.6.7.8/tcp/9 /ip4/5.6.7.8/tcp/4747", "/ip4/5.6.7.8/tcp/9", "/ip4/5.6.7.8/tcp/4747"},
		{"in an office", "/ip4/10.1.0.1/tcp/1", "/ip4/10.0.0.7/tcp/9 /ip4/10.0.0.7/udp/4747/quic-v1", "/ip4/10.0.0.7/tcp/9", "/ip4/10.0.0.7/udp/4747/quic-v1"},
		{"public from an office", "/ip4/10.1.0.1/tcp/1", "/ip4/5.6.7.8/tcp/9 /ip4/5.6.7.8/tcp/4747", "", ""},
		{"another port", "/ip4/1.2.3.4/tcp/1", "/ip4/5.6.7.8/tcp/9 /ip4/5.6.7.8/tcp/22", "/ip4/5.6.7.8/tcp/9", ""},
		{"another host", "/ip4/1.2.3.4/tcp/1", "/ip4/5.6.7.8/tcp/9 /ip4/8.8.8.8/tcp/4747", "/ip4/5.6.7.8/tcp/9", ""},
	} {
		seen, open := p2p.Believe(ma.StringCast(c.from), addrsOf(listens), addrsOf(c.answer))
		if seen.String() != c.seen || textOf(open) != c.open {
			t.Errorf("%s: seen at %s, open %q", c.name, seen, textOf(open))
		}
	}
}

// A peer with a public address that lies has no effect once most others say something else.
func TestSeenByMost(t *testing.T) {
	public, private := ma.StringCast("/ip4/8.8.8.8/tcp/1"), ma.StringCast("/ip4/10.0.0.7/tcp/1")
	if !p2p.SeenByMost(public) || !p2p.SeenByMost(public, private, public) || p2p.SeenByMost(public, private, private) || p2p.SeenByMost() {
		t.Error("most do not decide")
	}
}

// A peer that can only be reached through a relay calls others and is called, with more bytes than a relay of
// libp2p carries by default. If one of its relays goes, another takes its place.
func TestRelayed(t *testing.T) {
	tier.Real(t)
	relay, other := far(t, false, nil), far(t, false, nil)
	hidden, caller := far(t, false, nowhere), far(t, false, nil)
	settle(t, hidden, relay, other)
	if r := hidden.Reach(); r.State != p2p.ReachPrivate || r.Asked == 0 {
		t.Errorf("%+v", r)
	}
	connect(t, caller, relay)
	connect(t, caller, other)
	caller.AddPeer(hidden.ID(), circuits(hidden))
	if err := echo(t, caller, hidden.ID()); err != nil {
		t.Fatal(err)
	}
	for _, way := range [][2]*p2p.Host{{caller, hidden}, {hidden, caller}} {
		path, ok := way[0].Path(way[1].ID())
		if !ok || !path.Relayed {
			t.Errorf("the path is %+v", path)
		}
		want := bytes.Repeat([]byte("chorus"), 100_000)
		got, err := way[0].Call(t.Context(), way[1].ID(), rpc.Header{Method: methodEcho}, want)
		if err != nil || !bytes.Equal(got, want) {
			t.Errorf("%d of %d bytes came back, %v", len(got), len(want), err)
		}
	}
	path, _ := caller.Path(hidden.ID())
	gone, left := relay, other
	if strings.Contains(path.Addr, p2p.FormatPeerID(other.ID())) {
		gone, left = other, relay
	}
	if err := gone.Close(); err != nil {
		t.Error(err)
	}
	wait.For(t, "the other relay alone", func() bool { return slices.Equal(hidden.Reach().Relays, []chord.PeerID{left.ID()}) })
	wait.For(t, "calls through the other relay", func() bool {
		_, err := caller.Call(t.Context(), hidden.ID(), rpc.Header{Method: methodEcho}, nil)
		return err == nil
	})
	if path, _ := caller.Path(hidden.ID()); !strings.Contains(path.Addr, p2p.FormatPeerID(left.ID())) {
		t.Errorf("the path is %+v", path)
	}
}

// Two peers that have met at a relay connect directly if they can.
func TestHolePunched(t *testing.T) {
	tier.Real(t)
	relay, hidden, caller := far(t, false, quicToo), far(t, true, quicToo), far(t, true, quicToo)
	settle(t, hidden, relay)
	settle(t, caller, relay)
	caller.AddPeer(hidden.ID(), circuits(hidden))
	for _, way := range [][2]*p2p.Host{{caller, hidden}, {hidden, caller}} {
		wait.For(t, "a path without a relay", func() bool {
			if err := echo(t, way[0], way[1].ID()); err != nil {
				t.Fatal(err)
			}
			path, ok := way[0].Path(way[1].ID())
			return ok && !path.Relayed
		})
	}
}

// The gate also checks connections through a relay: a peer that the relay lets in may be refused by others. And
// only members are relayed.
func TestGateBehindRelay(t *testing.T) {
	lenient := func() *gate {
		g := newGate("member")
		g.good["guest"] = rpc.RoleMember
		return g
	}
	with := func(g p2p.Gate) func(*p2p.Config) { return func(c *p2p.Config) { c.Gate = g } }
	relay, hidden := far(t, false, with(lenient())), far(t, false, func(c *p2p.Config) { c.Gate = newGate("member"); nowhere(c) })
	settle(t, hidden, relay)
	member := far(t, false, with(newGate("member")))
	connect(t, member, relay)
	member.AddPeer(hidden.ID(), circuits(hidden))
	if err := echo(t, member, hidden.ID()); err != nil {
		t.Error(err)
	}
	if path, ok := member.Path(hidden.ID()); !ok || !path.Relayed {
		t.Errorf("the path is %+v", path)
	}
	for _, pass := range []string{"guest", "reader"} { // whom the relay takes for a member, and for less
		g := lenient()
		g.pass = pass
		who := far(t, true, with(g))
		connect(t, who, relay)
		who.AddPeer(hidden.ID(), circuits(hidden))
		if err := echo(t, who, hidden.ID()); err == nil {
			t.Errorf("%s was answered", pass)
		}
		if hidden.Libp2p().Network().Connectedness(peer.ID(who.ID())) != network.NotConnected {
			t.Errorf("%s is connected", pass)
		}
		if pass == "reader" {
			for _, suffix := range []string{"/reach/1", "/libp2p/circuit/relay/0.2.0/hop"} {
				if served(t, who, relay, suffix) {
					t.Errorf("a reader was served %s", suffix)
				}
			}
		}
	}
}

// served reports whether a peer answers a stream of a protocol that is for members.
func served(t *testing.T, from, to *p2p.Host, suffix string) bool {
	t.Helper()
	id := protocolOf(to, suffix)
	if id == "" {
		t.Fatalf("no protocol %s", suffix)
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	s, err := from.Libp2p().NewStream(ctx, peer.ID(to.ID()), id)
	if err != nil {
		return false
	}
	defer s.Reset()
	question := []byte{0, 0} // no ports
	ok := byte(0)            // any answer
	switch {
	case strings.HasSuffix(suffix, "hop"):
		question, ok = []byte{2, 8, 0}, 100 // a reservation; the status in its answer
	case strings.HasSuffix(suffix, "/admit/1"):
		question = []byte{22, 3, 1, 0, 4, 1, 0, 0, 0} // a hello of TLS that is none: the answer is an alert
	}
	_ = s.SetDeadline(time.Now().Add(patience))
	if _, err := s.Write(question); err != nil {
		return false
	}
	answer, err := io.ReadAll(io.LimitReader(s, 4<<10))
	if ok == 0 {
		return err == nil && len(answer) > 0
	}
	return err == nil && bytes.Contains(answer, []byte{0x28, ok})
}

// Only the IP address from which the question came is tried, whatever the question says.
func TestAt(t *testing.T) {
	for _, c := range []struct{ seen, listen, want string }{
		{"/ip4/1.2.3.4/tcp/5", "/ip4/10.0.0.1/tcp/4747", "/ip4/1.2.3.4/tcp/4747"},
		{"/ip4/1.2.3.4/udp/5/quic-v1", "/ip4/0.0.0.0/udp/4747/quic-v1", "/ip4/1.2.3.4/udp/4747/quic-v1"},
		{"/ip6/2606:4700::1/tcp/5", "/ip6/::/tcp/4747", "/ip6/2606:4700::1/tcp/4747"},
		{"/ip4/1.2.3.4/tcp/5", "/ip6/::/tcp/4747", ""},
		{"/ip4/1.2.3.4/tcp/5", "/p2p-circuit", ""},
		{"/ip4/1.2.3.4/tcp/5", "/ip4/9.9.9.9/tcp/1/ws", ""},
		{"/ip4/1.2.3.4/tcp/5", "/ip4/9.9.9.9/udp/1", ""},
		{"/dns4/example.com/tcp/5", "/dns4/example.org/tcp/1", ""},
	} {
		got := ""
		if a := p2p.At(ma.StringCast(c.seen), ma.StringCast(c.listen)); a != nil {
			got = a.String()
		}
		if got != c.want {
			t.Errorf("%s seen at %s: %q, want %q", c.listen, c.seen, got, c.want)
		}
	}
}

// Addresses that can be read are written back the same.
func FuzzLines(f *testing.F) {
	f.Add([]byte("/ip4/1.2.3.4/tcp/5\n/ip6/::1/udp/6/quic-v1\n"))
	f.Add([]byte("/ip4/1.2.3.4/tcp/5\n\n"))
	f.Add([]byte("/p2p-circuit"))
	f.Fuzz(func(t *testing.T, b []byte) {
		list, err := p2p.ParseLines(b)
		if err != nil {
			return
		}
		again, err := p2p.ParseLines(p2p.AppendLines(nil, list))
		if err != nil || len(again) > len(list) {
			t.Fatalf("%d addresses became %d, %v", len(list), len(again), err)
		}
		for i := range again {
			if !again[i].Equal(list[i]) {
				t.Errorf("%s became %s", list[i], again[i])
			}
		}
	})
}

// A message of admission has 4 KiB at most, whatever length it announces.
func FuzzReadMessage(f *testing.F) {
	f.Add([]byte("\x00\x02hi"))
	f.Add([]byte("\xff\xff"))
	f.Fuzz(func(t *testing.T, stream []byte) {
		m, err := p2p.ReadMessage(bytes.NewReader(stream))
		if err != nil {
			return
		}
		var b bytes.Buffer
		if err := p2p.WriteMessage(&b, m); err != nil || len(m) > 4<<10 || !bytes.HasPrefix(stream, b.Bytes()) {
			t.Fatalf("a message of %d bytes came back as %d, %v", len(m), b.Len(), err)
		}
	})
}

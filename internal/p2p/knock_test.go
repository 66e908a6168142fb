package p2p_test

import (
	"fmt"
	"net"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/p2p"
)

// The system answers for a process that does not: it accepts connections for one that hangs, and refuses them for one that ended.
func TestKnock(t *testing.T) {
	tier.Real(t)
	h := start(t, nil)
	id, err := p2p.IDOf(newKey(t))
	if err != nil {
		t.Fatal(err)
	}
	hangs, err := net.Listen("tcp", "127.0.0.1:0") // and never accepts
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = hangs.Close() })
	open := fmt.Sprintf("/ip4/127.0.0.1/tcp/%d", hangs.Addr().(*net.TCPAddr).Port)
	for _, tt := range []struct {
		addrs []string
		want  p2p.Knocked
	}{
		{nil, p2p.KnockedUnknown},
		{[]string{silentQUIC(t)}, p2p.KnockedUnknown},
		{[]string{refusingTCP(t)}, p2p.KnockedRefused},
		{[]string{refusingTCP(t), open}, p2p.KnockedOpen},
	} {
		if got := h.Knock(t.Context(), id, tt.addrs); got != tt.want {
			t.Errorf("%q: %d, want %d", tt.addrs, got, tt.want)
		}
	}
}

// A port that a dead peer shared with this one, or with another that runs, does not make the dead one seem halted.
func TestKnockAtSharedPort(t *testing.T) {
	tier.Real(t)
	a, b := start(t, nil), start(t, nil)
	connect(t, a, b)
	dead := idOf(t, newKey(t))
	for _, lives := range []*p2p.Host{a, b} {
		if got := a.Knock(t.Context(), dead, append(lives.Addrs(), refusingTCP(t))); got != p2p.KnockedRefused {
			t.Errorf("beside %q: %d", lives.Addrs(), got)
		}
	}
	if got := a.Knock(t.Context(), b.ID(), b.Addrs()); got != p2p.KnockedOpen {
		t.Errorf("at a peer's own port: %d", got)
	}
}

// Two connected hosts know of each other's packets, and how far it is to the other.
func TestLines(t *testing.T) {
	tier.Real(t)
	a, b := start(t, nil), start(t, nil)
	a.AddPeer(b.ID(), b.Addrs())
	if err := echo(t, a, b.ID()); err != nil {
		t.Fatal(err)
	}
	lines := a.Lines()
	if len(lines) != 1 || lines[0].Peer != b.ID() || lines[0].Best <= 0 {
		t.Fatalf("%+v", lines)
	}
	if d := a.Distance(t.Context(), b.ID()); d <= 0 {
		t.Errorf("a distance of %v", d)
	}
	if lines[0].Sent == 0 {
		t.Skip("this system does not count packets")
	}
	if lines[0].Sent > 1000 || lines[0].Lost > lines[0].Sent {
		t.Errorf("%+v after one call", lines[0])
	}
	a.CountPackets()
	a.CountPackets()
	if again := a.Lines(); again[0].Sent >= lines[0].Sent {
		t.Errorf("%d packets of %d are new", again[0].Sent, lines[0].Sent)
	}
}

package overlay

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
)

// lockedBuffer keeps what is logged while others log on.
type lockedBuffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.Write(p)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.String()
}

// TestUnreadableRingMessages has a member send what is no ring message, or holds a record that
// its peer has not signed: each is counted, and logged once.
func TestUnreadableRingMessages(t *testing.T) { virtual(t, testUnreadableRingMessages) }

func testUnreadableRingMessages(t *testing.T) {
	var out lockedBuffer
	warnings := &slog.HandlerOptions{Level: slog.LevelWarn} // an answer that is late is refused, too, and no fault
	a := joinTest(t, nil, Config{Logger: slog.New(slog.NewTextHandler(&out, warnings))})
	b := joinTest(t, a, Config{})
	forged := bytes.Clone(b.ring.Record.Get().Record)
	forged[len(forged)-1]++
	send := func(payload []byte) {
		t.Helper()
		if err := b.mesh.Host.Cast(t.Context(), a.mesh.Self.Peer, rpc.Header{Method: wire.MethodRing}, payload); err != nil {
			t.Fatal(err)
		}
	}
	const times = 5
	for range times {
		send([]byte("no ring message"))
		send(wire.AppendRing(nil, &chord.Message{Kind: chord.KindAsk, Req: 1, Peers: []*chord.Record{{Peer: chord.Peer{Record: forged}}}}))
	}
	wait.Until(t, "all are counted", func() error {
		_, values := scrape(t, a)
		for _, reason := range []chord.Reason{chord.ReasonMessage, chord.ReasonPeer} {
			name := fmt.Sprintf("chorus_ring_refused_total{reason=%q}", reason)
			if values[name] != fmt.Sprint(times) {
				return fmt.Errorf("%s is %s, want %d", name, values[name], times)
			}
		}
		return nil
	})
	if n := strings.Count(out.String(), "ring message refused"); n != 2 {
		t.Errorf("%d lines in the log, want one for each reason:\n%s", n, out.String())
	}
	if err := sees(2, a, b); err != nil {
		t.Error(err)
	}
}

// TestSuccessors has peers keep successor lists of the length that they are told to.
func TestSuccessors(t *testing.T) { virtual(t, testSuccessors) }

func testSuccessors(t *testing.T) {
	first := joinTest(t, nil, Config{Successors: 2})
	nodes := []*Node{first}
	for range 3 {
		nodes = append(nodes, joinTest(t, first, Config{})) // who joins goes by what the ring says
	}
	wait.Until(t, "lists of two peers", func() error {
		for _, n := range nodes {
			var lists []chord.Neighbours
			if err := n.ring.Driver.Loop.Do(t.Context(), func(core *chord.Ring) { lists = core.Neighbours() }); err != nil {
				return err
			}
			for _, l := range lists {
				named := map[chord.PeerID]bool{n.mesh.Self.Peer: true}
				for _, s := range l.Successors {
					named[s.Peer] = true
				}
				if got := len(named) - 1; got != 2 {
					return fmt.Errorf("a list of %s names %d peers, want 2", n.Name(), got)
				}
			}
		}
		return nil
	})
}

// TestLostIsNotUnreachable has a message lost on this side, since it is too large: that says nothing of the peer that it
// was for.
func TestLostIsNotUnreachable(t *testing.T) { virtual(t, testLostIsNotUnreachable) }

func testLostIsNotUnreachable(t *testing.T) {
	a := joinTest(t, nil, Config{})
	b := joinTest(t, a, Config{})
	wait.Until(t, "both are there", func() error { return alike([]*Node{a, b}, 2) })
	suspected := func() (n uint64) {
		if err := a.ring.Driver.Loop.Do(t.Context(), func(core *chord.Ring) { n = core.Stats().Suspected }); err != nil {
			t.Fatal(err)
		}
		return n
	}
	before := suspected()
	a.ring.Driver.Cast(&chord.Message{Kind: chord.KindAsk, To: b.mesh.Self.Peer, Finds: make([]chord.ID, 1<<16)})
	if n := suspected(); n != before {
		t.Errorf("%d suspicions, %d before", n, before)
	}
}

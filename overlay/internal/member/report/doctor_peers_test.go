package report

import (
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
)

// The doctor says why a peer does not answer.
func TestCheckPeers(t *testing.T) {
	t.Parallel()
	well := Visit{id: "a", Name: "anna"}
	hears := func(silent time.Duration) Visit {
		return Visit{id: "c", Name: "cora", told: wire.PeerFindings{Links: []wire.Link{{Peer: "b", Silent: silent}}}}
	}
	bert := func(knocked p2p.Knocked) Visit { return Visit{id: "b", Name: "bert", Err: errAway, knocked: knocked} }
	for _, tt := range []struct {
		name   string
		visits []Visit
		want   string // states, peers and a part of the text of each check
	}{
		{"alone", nil, "warn  alone"},
		{"all answer", []Visit{well, hears(0)}, "ok  all 2"},
		{"a process that ended", []Visit{well, bert(p2p.KnockedRefused)}, "warn bert not running"},
		{"a process that is halted", []Visit{well, bert(p2p.KnockedOpen)}, "warn bert halted"},
		{"a machine that is down", []Visit{well, bert(p2p.KnockedSilent), hears(time.Minute)}, "warn bert the machine is down"},
		{"a way that is cut", []Visit{well, bert(p2p.KnockedSilent), hears(time.Second)}, "warn bert other peers still reach"},
		{"no direct TCP address", []Visit{well, bert(p2p.KnockedUnknown)}, "warn bert no direct TCP address"},
		{"two reasons", []Visit{well, bert(p2p.KnockedSilent), {id: "d", Name: "dora", Err: errAway, knocked: p2p.KnockedRefused}}, "warn dora not running; warn bert the machine is down"},
		{"nobody answers", []Visit{bert(p2p.KnockedSilent)}, "fail  none of 1"},
		{"all others have ended", []Visit{bert(p2p.KnockedRefused)}, "fail bert not running"},
	} {
		got := checkPeers(tt.visits, func(id chord.PeerID) string { return string(id) })
		want := strings.Split(tt.want, "; ")
		if len(got) != len(want) {
			t.Errorf("%s: %+v", tt.name, got)
			continue
		}
		for i, c := range got {
			part := strings.SplitN(want[i], " ", 3)
			if string(c.State) != part[0] || strings.Join(c.Peers, ",") != part[1] || !strings.Contains(c.Detail, part[2]) || (c.State == client.CheckOK) != (c.Fix == "") {
				t.Errorf("%s: %+v, want %s", tt.name, c, want[i])
			}
		}
	}
}

// The command to forget names all peers of its finding, in words that can be pasted.
func TestForgetNamesAll(t *testing.T) {
	t.Parallel()
	visits := []Visit{{id: "a"}}
	for _, want := range []string{"it is gone for good: peer forget b", "they are gone for good: peer forget b b"} {
		visits = append(visits, Visit{id: "b", Name: "-b b", Err: errAway, knocked: p2p.KnockedRefused})
		if got := checkPeers(visits, func(id chord.PeerID) string { return string(id) }); !strings.HasSuffix(got[0].Fix, want) {
			t.Errorf("%+v, want %s", got, want)
		}
	}
}

// A peer whose ways are mostly bad is the cause. One bad way is between two peers.
func TestCheckLinks(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	peers := []chord.PeerID{"a", "b", "c", "d"}
	ring := func(is func(by, to chord.PeerID) wire.Link) map[chord.PeerID][]wire.Link {
		all := make(map[chord.PeerID][]wire.Link)
		for _, by := range peers {
			for _, to := range peers {
				if l := is(by, to); by != to {
					l.Peer, l.Best = to, ms
					all[by] = append(all[by], l)
				}
			}
		}
		return all
	}
	good, lossy, slow := wire.Link{Sent: 1000, Lost: 10}, wire.Link{Sent: 1000, Lost: 100}, wire.Link{Call: 100 * ms, RTT: 90 * ms}
	for _, tt := range []struct {
		name string
		is   func(by, to chord.PeerID) wire.Link
		want string
	}{
		{"all well", func(_, _ chord.PeerID) wire.Link { return good }, ""},
		{"too few packets", func(_, _ chord.PeerID) wire.Link { return wire.Link{Sent: 100, Lost: 50} }, ""},
		{"late answers over a good network", func(_, _ chord.PeerID) wire.Link { return wire.Link{Call: 100 * ms, RTT: ms} }, ""},
		{"a lossy cable", func(by, to chord.PeerID) wire.Link {
			if by == "b" || to == "b" {
				return lossy
			}
			return good
		}, "b loses packets"},
		{"a slow line", func(by, to chord.PeerID) wire.Link {
			if by == "b" || to == "b" {
				return slow
			}
			return good
		}, "b become slow"},
		{"one way", func(by, to chord.PeerID) wire.Link {
			if by == "a" && to == "c" {
				return lossy
			}
			return good
		}, "a,c loses packets"},
	} {
		got := checkLinks(ring(tt.is), func(id chord.PeerID) string { return string(id) })
		if tt.want == "" {
			if len(got) > 0 {
				t.Errorf("%s: %+v", tt.name, got)
			}
			continue
		}
		who, says, _ := strings.Cut(tt.want, " ")
		if len(got) != 1 || strings.Join(got[0].Peers, ",") != who || !strings.Contains(got[0].Detail, says) || got[0].Gain == "" || got[0].Cost == "" || got[0].Undo == "" {
			t.Errorf("%s: %+v, want %s", tt.name, got, tt.want)
		}
	}
}

// Failures come first, and causes before what they bring about.
func TestSortChecks(t *testing.T) {
	t.Parallel()
	checks := []client.Check{Odd("keys", "f", ""), Fine("peers", ""), Odd("sync", "f", ""), Broken("keys", "f", ""), Odd("peers", "f", "")}
	sortChecks(checks)
	got := ""
	for _, c := range checks {
		got += string(c.State) + " " + c.Name + "; "
	}
	if want := "fail keys; warn peers; warn sync; warn keys; ok peers; "; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

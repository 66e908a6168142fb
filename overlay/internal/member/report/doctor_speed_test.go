package report

import (
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/times"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// paceOf returns the times of a peer: of its disk, and of the answers of others.
func paceOf(id chord.PeerID, count uint64, sync time.Duration, answers map[chord.PeerID]time.Duration) pace {
	p := pace{word: string(id), id: id, name: string(id), times: wire.PeerTimes{{Stage: "disk.sync", Count: count, P50: sync}}}
	for from, took := range answers {
		p.times = append(p.times, wire.StageTimes{Stage: "answer", Peer: from, Count: count, P50: took})
	}
	return p
}

// far has the fastest answers of some peers take nearly as long as the others, as a long way does.
func far(p pace, peers ...chord.PeerID) pace {
	for i, s := range p.times {
		if slices.Contains(peers, s.Peer) {
			p.times[i].P1 = s.P50 - s.P50/10
		}
	}
	return p
}

// still has the process of a peer stand still for half of the time.
func still(p pace) pace {
	p.times = append(p.times, wire.StageTimes{Stage: "awake", Count: 200, Sum: 200 * mesh.WakeEvery})
	return p
}

// The doctor names the peer that is slow beside the others, and why. Without enough samples it says nothing.
func TestCheckSpeed(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	for _, tt := range []struct {
		name string
		all  []pace
		want string // the name of the finding and the peer
	}{
		{"one peer", []pace{paceOf("a", 1000, 50*ms, nil)}, ""},
		{"peers alike", []pace{
			paceOf("a", 1000, 5*ms, map[chord.PeerID]time.Duration{"b": 6 * ms, "c": 7 * ms}),
			paceOf("b", 1000, 7*ms, map[chord.PeerID]time.Duration{"a": 9 * ms, "c": 7 * ms}),
			paceOf("c", 1000, 6*ms, map[chord.PeerID]time.Duration{"a": 9 * ms, "b": 7 * ms}),
		}, ""},
		{"a slow disk, and answers that are late for that", []pace{
			paceOf("a", 1000, 1*ms, map[chord.PeerID]time.Duration{"b": 21 * ms, "c": 2 * ms}),
			paceOf("b", 1000, 20*ms, map[chord.PeerID]time.Duration{"a": 2 * ms, "c": 2 * ms}),
			paceOf("c", 1000, 1*ms, map[chord.PeerID]time.Duration{"a": 2 * ms, "b": 21 * ms}),
		}, "sync b"},
		{"too few samples", []pace{paceOf("a", 1000, 1*ms, nil), paceOf("b", 99, 20*ms, nil), paceOf("c", 1000, 1*ms, nil)}, ""},
		{"few writes, of other minutes", []pace{paceOf("a", 1000, 1*ms, nil), paceOf("b", 999, 20*ms, nil), paceOf("c", 1000, 1*ms, nil)}, ""},
		{"a peer that has just begun to keep keys, in a busy moment", []pace{paceOf("a", 40_000, 1*ms, nil), paceOf("b", 9000, 5*ms, nil), paceOf("c", 40_000, 1*ms, nil)}, ""},
		{"most peers have written too little to compare with", []pace{
			paceOf("a", 1000, 1*ms, nil), paceOf("b", 1000, 20*ms, nil), paceOf("c", 9, 1*ms, nil), paceOf("d", 9, 1*ms, nil),
		}, ""},
		{"late answers to one caller alone", []pace{
			paceOf("a", 1000, 1*ms, map[chord.PeerID]time.Duration{"b": 21 * ms, "c": 2 * ms}), paceOf("b", 1000, 1*ms, nil), paceOf("c", 1000, 1*ms, nil),
		}, ""},
		{"a slow peer", []pace{
			paceOf("a", 1000, 1*ms, map[chord.PeerID]time.Duration{"b": 21 * ms, "c": 2 * ms}),
			paceOf("b", 1000, 1*ms, map[chord.PeerID]time.Duration{"a": 2 * ms, "c": 2 * ms}),
			paceOf("c", 1000, 1*ms, map[chord.PeerID]time.Duration{"a": 2 * ms, "b": 21 * ms}),
		}, "answers b"},
		{"two peers here and two far away, who are far from each other for half of the callers", []pace{
			paceOf("a", 1000, 1*ms, map[chord.PeerID]time.Duration{"b": 1 * ms, "c": 90 * ms, "d": 90 * ms}),
			paceOf("b", 1000, 1*ms, map[chord.PeerID]time.Duration{"a": 1 * ms, "c": 90 * ms, "d": 90 * ms}),
			paceOf("c", 1000, 1*ms, map[chord.PeerID]time.Duration{"a": 90 * ms, "b": 90 * ms, "d": 1 * ms}),
			paceOf("d", 1000, 1*ms, map[chord.PeerID]time.Duration{"a": 90 * ms, "b": 90 * ms, "c": 1 * ms}),
		}, ""},
		{"two peers in a room and one far away", []pace{
			far(paceOf("a", 1000, 1*ms, map[chord.PeerID]time.Duration{"b": 90 * ms, "c": 2 * ms}), "b"),
			far(paceOf("b", 1000, 1*ms, map[chord.PeerID]time.Duration{"a": 90 * ms, "c": 90 * ms}), "a", "c"),
			far(paceOf("c", 1000, 1*ms, map[chord.PeerID]time.Duration{"a": 2 * ms, "b": 90 * ms}), "b"),
		}, ""},
		{"a process that stands still, which is not its disk's fault", []pace{
			paceOf("a", 1000, 1*ms, nil), still(paceOf("b", 1000, 20*ms, nil)), paceOf("c", 1000, 1*ms, nil),
		}, ""},
		{"a slow disk where all machines are busy", []pace{
			still(paceOf("a", 1000, 1*ms, nil)), still(paceOf("b", 1000, 20*ms, nil)), still(paceOf("c", 1000, 1*ms, nil)),
		}, "sync b"},
		{"a disk beside peers that keep keys in memory", []pace{paceOf("a", 1000, 10*time.Microsecond, nil), paceOf("b", 1000, 5*ms, nil), paceOf("c", 1000, 10*time.Microsecond, nil)}, ""},
	} {
		found := checkSpeed(tt.all)
		got := ""
		for _, c := range found {
			got += c.Name + " " + strings.Join(c.Peers, ",")
			if c.State != client.CheckWarn || c.Fix == "" || c.Gain == "" || c.Cost == "" || c.Undo == "" {
				t.Errorf("%s: %+v", tt.name, c)
			}
		}
		if got != tt.want {
			t.Errorf("%s: found %q, want %q", tt.name, got, tt.want)
		}
	}
}

// Each check of a peer's own speed has a case in which it speaks, and one beside it in which it does not.
func TestCheckOwnSpeed(t *testing.T) {
	t.Parallel()
	took := func(d time.Duration, count int) times.Summary {
		r := times.New(nil)
		r.Between(times.TaskRun, time.Unix(0, 0).Add(-d), time.Unix(0, 0), count)
		return r.Total(times.TaskRun)
	}
	relay := func(addrs ...string) []client.Check {
		if c, odd := checkRelay("bert", time.Millisecond, addrs); odd {
			return []client.Check{c}
		}
		return nil
	}
	const public = "/ip4/93.184.216.34/tcp/1"
	for _, tt := range []struct {
		name string
		got  []client.Check
		says string
	}{
		{"a hot key", checkHotKey(times.HotKey{Key: "a\x1b", Calls: 9000, All: 20_000}), `45% of the calls here are for one key, "a\x1b" (20000 calls`},
		{"a hot key in a quiet ring", checkHotKey(times.HotKey{Key: "a", Calls: 9000, All: 9000}), ""},
		{"many keys", checkHotKey(times.HotKey{Key: "a", Calls: 2000, All: 20_000}), ""},
		{"a tight memory limit", checkMemory(times.Work{All: time.Minute, Collector: 30 * time.Second}, 2, 60<<20, 64<<20), "takes 50% of the processor time (1m0s in the last 2 minutes)"},
		{"a busy collector with room left", checkMemory(times.Work{All: time.Minute, Collector: 30 * time.Second}, 2, 30<<20, 64<<20), ""},
		{"no memory limit", checkMemory(times.Work{All: time.Minute, Collector: 30 * time.Second}, 2, 60<<20, math.MaxInt64), ""},
		{"too few processors", checkLate(took(20*time.Millisecond, 1000), times.Summary{}), "goroutines wait 20ms"},
		{"enough processors", checkLate(took(time.Millisecond, 1000), took(20*time.Millisecond, 1000)), ""},
		{"a process that is halted now and then", checkLate(took(time.Millisecond, 1000), took(200*time.Millisecond, 1000)), "stands still for 29% of the time"},
		{"a process that was halted, and has just begun", checkLate(times.Summary{}, took(200*time.Millisecond, 99)), ""},
		{"tasks shorter than their steal", checkGrain(took(100*time.Microsecond, 1000), took(time.Millisecond, 200), 2), "half of 1000 ran for at most"},
		{"long tasks", checkGrain(took(time.Second, 1000), took(time.Millisecond, 200), 2), ""},
		{"tasks that nobody steals", checkGrain(took(100*time.Microsecond, 1000), took(time.Millisecond, 2), 2), ""},
		{"a relay beside a public address", relay("/ip4/10.0.0.1/tcp/1", public), "though it has the public address " + public},
		{"a relay that is needed", relay("/ip4/10.0.0.1/tcp/1", public+"/p2p-circuit"), ""},
	} {
		switch {
		case tt.says == "" && len(tt.got) > 0, tt.says != "" && len(tt.got) != 1:
			t.Errorf("%s: %+v", tt.name, tt.got)
		case tt.says != "" && (!strings.Contains(tt.got[0].Detail, tt.says) || tt.got[0].Fix == "" || tt.got[0].Gain == "" || tt.got[0].Cost == "" || tt.got[0].Undo == ""):
			t.Errorf("%s: %+v, want %q", tt.name, tt.got[0], tt.says)
		}
	}
}

func TestCheckReleases(t *testing.T) {
	t.Parallel()
	name := func(id chord.PeerID) string { return string(id) }
	of := func(id chord.PeerID, release string) heard {
		return heard{Peer: chord.Peer{ID: id}, report: &wire.PeerReport{Version: release}, older: release == ""}
	}
	same := []heard{of("a", "v2"), of("b", "v2")}
	if got := checkReleases(same, name); got != nil {
		t.Errorf("%+v, though both are alike", got)
	}
	got := checkReleases(append(same, of("c", "v1")), name)
	if len(got) != 1 || !strings.Contains(got[0].Detail, "v1 (c); v2 (a, b)") {
		t.Errorf("%+v", got)
	}
}

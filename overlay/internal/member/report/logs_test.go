package report

import (
	"context"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
)

// What the members of a log report becomes one finding. A member that does not know of the log, or is of an earlier release, is
// judged by its last entry.
func TestLogProblems(t *testing.T) {
	rp, _ := openReporter(t)
	const id = store.ShardID(3)
	config := store.Config{Epoch: 9}
	for _, peer := range []chord.PeerID{"a", "b", "c"} {
		joins(rp, peer)
		config.Voters = append(config.Voters, store.Voter{Peer: peer, Incarnation: 1})
	}
	seats := []wire.Seats{{Bits: []byte{1 << id}}}
	tells := func(state wire.ReplicaState, index uint64) *wire.PeerReport {
		return &wire.PeerReport{Examined: true, Seats: seats, Logs: []wire.LogReport{{Shard: id, State: state, Index: index, Namespaces: []string{"app"}}}}
	}
	whole, older := tells(wire.ReplicaWhole, 7), &wire.PeerReport{Seats: seats}
	for _, tt := range []struct {
		name     string
		b, c     *wire.PeerReport
		olderEnd uint64
		want     string // the state and a part of the detail
	}{
		{"all whole", whole, tells(wire.ReplicaWhole, 5), 0, ""},
		{"one copies", whole, tells(wire.ReplicaCopying, 0), 0, `warn a copy of ordered namespace "app"`},
		{"one has not heard of the log", whole, &wire.PeerReport{Examined: true, Seats: seats}, 0, "warn is behind"},
		{"one has no namespace yet", whole, tells(wire.ReplicaUnused, 2), 0, "warn is behind"},
		{"one is no member", whole, &wire.PeerReport{Examined: true}, 0, ""},
		{"an earlier release that is behind", whole, older, 6, "warn is behind"},
		{"an earlier release that is not", whole, older, 7, ""},
		{"one finds no leader", whole, tells(wire.ReplicaLeaderless, 7), 0, "fail no leader"},
		{"one cannot write", whole, tells(wire.ReplicaPaused, 7), 0, "fail cannot be stored"},
		{"one is damaged", whole, tells(wire.ReplicaDamaged, 7), 0, `fail "app" is damaged on disk`},
		{"two are damaged", tells(wire.ReplicaDamaged, 7), tells(wire.ReplicaDamaged, 7), 0, "fail (shard 3)"},
		{"two are behind", tells(wire.ReplicaBehind, 1), tells(wire.ReplicaCopying, 0), 0, "fail cannot be written"},
	} {
		rp.lastIndex = func(context.Context, store.ShardID, store.Voter) (uint64, bool) { return tt.olderEnd, true }
		s := Survey{Shards: map[store.ShardID]wire.ShardReport{id: {Shard: id, Config: config}}}
		s.logs = rp.compareLogs(t.Context(), []heard{
			{Peer: chord.Peer{ID: "a"}, report: whole}, {Peer: chord.Peer{ID: "b"}, report: tt.b}, {Peer: chord.Peer{ID: "c"}, report: tt.c},
		})
		got := rp.logProblems(s)
		state, text, wrong := strings.Cut(tt.want, " ")
		if wrong != (len(got) == 1) || wrong == s.logs[id].isWhole("c") || wrong && (string(got[0].State) != state || !strings.Contains(got[0].Detail, text)) {
			t.Errorf("%s: %+v, want %q", tt.name, got, tt.want)
		}
	}
}

// Peers that are still in the ring and do not answer are a failure when they are the majority of a shard.
func TestSilentMajorityFails(t *testing.T) {
	rp, _ := openReporter(t)
	joins(rp, "b")
	joins(rp, "c")
	voters := []store.Voter{rp.mesh.Self, {Peer: "b", Incarnation: 1}, {Peer: "c", Incarnation: 1}}
	if _, err := rp.replica.Shards.Learn(t.Context(), 3, store.Config{Epoch: 9, Voters: voters}); err != nil {
		t.Fatal(err)
	}
	silent := []heard{{Peer: chord.Peer{ID: "b"}, err: context.DeadlineExceeded}, {Peer: chord.Peer{ID: "c"}, err: context.DeadlineExceeded}}
	if h := rp.judge(Survey{peers: silent[:1]}); len(h.Problems) != 0 {
		t.Errorf("one of three is silent: %+v", h.Problems)
	}
	h := rp.judge(Survey{peers: silent})
	if c := checkCopies(client.Status{}, h, ""); len(h.Problems) != 1 || c.State != client.CheckFail || len(c.Peers) != 2 {
		t.Errorf("two of three are silent: %+v, and the doctor says %+v", h.Problems, c)
	}
}

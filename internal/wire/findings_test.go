package wire

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/chorus-net/chorus/internal/wire/pb"
	"github.com/chorus-net/chorus/store"
)

func someFindings() PeerFindings {
	return PeerFindings{
		Findings: []Finding{{Check: "disk", Fails: true, Detail: "full", Fix: "peer leave"}, {Check: "hotkey", About: "é", Gain: "a", Cost: "b", Undo: "c"}},
		Links:    []Link{{Peer: "p", Silent: time.Second, RTT: time.Millisecond, Call: time.Minute, Best: time.Microsecond, Sent: 3, Lost: 2}},
		Layout: &Layout{ElderIn: time.Hour, ProvenIn: time.Millisecond, Runs: []ShardRun{{
			First: 3, Count: 2, Config: store.Config{Epoch: 4, Voters: []store.Voter{{Peer: "p", Incarnation: 1}}}, Namespaces: []string{"app"}, Tables: []string{"clicks"},
		}}},
	}
}

func TestFindings(t *testing.T) {
	want := someFindings()
	back, err := ParseFindings(AppendFindings(nil, want))
	if diff := cmp.Diff(want, back); err != nil || diff != "" {
		t.Errorf("%v, reads as %s", err, diff)
	}
	// What is too long or no text is made to fit, so that the rest arrives.
	many := make([]Finding, 2*MaxFindings)
	many[0] = Finding{Check: "a\xffb", Detail: "a" + strings.Repeat("é", maxFindingText)}
	back, err = ParseFindings(AppendFindings(nil, PeerFindings{Findings: many, Links: make([]Link, 2*MaxLinks)}))
	if err != nil || len(back.Findings) != MaxFindings || len(back.Links) != MaxLinks || back.Findings[0].Check != "a?b" || len(back.Findings[0].Detail) != maxFindingText {
		t.Errorf("%d findings, %d links, %v", len(back.Findings), len(back.Links), err)
	}
	for _, m := range []*pb.Findings{
		{Findings: make([]*pb.Finding, MaxFindings+1)},
		{Links: make([]*pb.Link, MaxLinks+1)},
		{Links: []*pb.Link{{Rtt: 1 << 62}}},
		{Layout: &pb.Layout{ElderIn: 1 << 62}},
		{Layout: &pb.Layout{Runs: make([]*pb.ShardRun, MaxShardReports+1)}},
		{Layout: &pb.Layout{Runs: []*pb.ShardRun{{Count: 1}}}}, // it has no configuration
		{Layout: &pb.Layout{Runs: []*pb.ShardRun{{First: 1<<32 - 1, Count: 2, Config: encodeConfig(want.Layout.Runs[0].Config)}}}},
		{Links: []*pb.Link{{Peer: make([]byte, store.MaxPeerID+1)}}},
		{Findings: []*pb.Finding{{Undo: strings.Repeat("u", maxFindingText+1)}}},
	} {
		if back, err := ParseFindings(appendMessage(nil, m)); !errors.Is(err, ErrMalformed) {
			t.Errorf("%v reads as %+v, %v", m, back, err)
		}
	}
}

func FuzzParseFindings(f *testing.F) {
	f.Add(AppendFindings(nil, someFindings()))
	f.Fuzz(func(t *testing.T, b []byte) {
		all, err := ParseFindings(b)
		if err != nil {
			return
		}
		if back, err := ParseFindings(AppendFindings(nil, all)); err != nil || len(back.Findings) != len(all.Findings) || len(back.Links) != len(all.Links) {
			t.Errorf("%+v reads back as %+v, %v", all, back, err)
		}
	})
}

package report

import (
	"strings"
	"testing"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
)

// A disk fails the check only when the peer refuses data, and a small one that is mostly free passes it.
func TestCheckSpace(t *testing.T) {
	for _, test := range []struct {
		free, size, reserve int64 // MiB
		want                client.CheckState
	}{
		{127, 300, 128, client.CheckFail},
		{150, 300, 200, client.CheckFail},
		{150, 300, 128, client.CheckWarn},
		{241, 300, 128, client.CheckOK},
		{445, 500, 128, client.CheckOK},
		{445, 100_000, 128, client.CheckWarn},
		{2000, 100_000, 128, client.CheckOK},
	} {
		for _, hasQuota := range []bool{false, true} {
			got := checkSpace(test.free<<20, test.size<<20, test.reserve<<20, hasQuota)
			if got.State != test.want || strings.Contains(got.Fix, "--quota") != (test.want == client.CheckWarn && !hasQuota) {
				t.Errorf("%+v, with a quota: %t: %+v", test, hasQuota, got)
			}
		}
	}
}

// The doctor suggests a leave only if other peers have room for all replicas.
func TestSuggestLeave(t *testing.T) {
	for _, test := range []struct {
		full []bool
		want bool
	}{
		{[]bool{true, true, false}, false},
		{[]bool{true, true, false, false}, false},
		{[]bool{true, false, false, false}, true},
	} {
		var s Survey
		for i, full := range test.full {
			s.peers = append(s.peers, heard{Peer: chord.Peer{ID: chord.PeerID("abcd"[i : i+1]), Weight: 1}, report: &wire.PeerReport{Examined: true, Full: full}})
		}
		checks := []client.Check{checkSpace(0, 1<<30, 128<<20, false)}
		suggestLeave(checks, s, 3)
		if c := checks[0]; strings.Contains(c.Fix, "peer leave") != test.want || (c.Remedy.Command == "peer leave") != test.want {
			t.Errorf("%+v: %+v", test, c)
		}
	}
}

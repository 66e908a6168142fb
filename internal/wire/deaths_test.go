package wire

import (
	"encoding/hex"
	"slices"
	"testing"
	"time"

	"github.com/chorus-net/chorus/compute"
)

const goldenDeaths = "080112050807120161120a0807120162180220ac02"

func TestDeathsArePinned(t *testing.T) {
	deaths := []compute.Death{{Peer: "a"}, {Peer: "b", Watch: compute.WatchAlone, Ran: 300 * time.Millisecond}}
	b := AppendDeaths(nil, []compute.Suspect{{Key: 7, Deaths: deaths}})
	if got, err := ParseDeaths(b); err != nil || !slices.Equal(got[7], deaths) || hex.EncodeToString(b) != goldenDeaths {
		t.Errorf("%x is read as %v, %v", b, got, err)
	}
}

func FuzzDeathsAndLogs(f *testing.F) {
	b, _ := hex.DecodeString(goldenDeaths)
	f.Add(b)
	f.Add(AppendTaskLogs(nil, &TaskLogs{Job: compute.ID{1}, Logs: []TaskLog{{Task: compute.ID{2}, Size: 3, Text: []byte("abc")}}}))
	f.Fuzz(func(t *testing.T, b []byte) {
		_, _ = ParseDeaths(b)
		if logs, err := ParseTaskLogs(b); err == nil && len(logs.Logs) > MaxLogs {
			t.Errorf("%d logs", len(logs.Logs))
		}
	})
}

package page

import (
	"testing"
	"time"

	"github.com/chorus-net/chorus/overlay/client"
)

func at(s int) time.Time { return time.Unix(int64(s), 0) }

// Runs come in parts. The oldest of all peers together make room, and a peer that does not answer keeps its own.
func TestMergeRuns(t *testing.T) {
	runs := func(from, n int) (all []client.Run) {
		for i := range n {
			all = append(all, client.Run{Task: from + i, Started: at(from + i)})
		}
		return all
	}
	all := merge(nil, []client.PeerRuns{{ID: "b", Last: 6000, Runs: runs(0, 6000)}, {ID: "a", Last: 3000, Runs: runs(0, 3000)}})
	all = merge(all, []client.PeerRuns{{ID: "b", Error: "no answer"}, {ID: "a", Last: 5000, Runs: runs(3000, 2000)}, {ID: "c", Runs: runs(9000, 1)}})
	if len(all) != 3 || all[0].ID != "a" || all[0].Last != 5000 || all[1].Last != 6000 {
		t.Fatalf("%d peers, the first with runs up to %d, the second up to %d", len(all), all[0].Last, all[1].Last)
	}
	sum := 0
	for _, p := range all {
		sum += len(p.Runs)
		for i, r := range p.Runs {
			if r.Started.Before(at(500)) || i > 0 && r.Task != p.Runs[i-1].Task+1 {
				t.Fatalf("%s still has run %d, or not that before it", p.ID, r.Task)
			}
		}
	}
	if sum < maxRuns || sum > maxRuns+1 { // two began at the same time
		t.Errorf("%d runs are kept", sum)
	}
}

// A peer that falls silent keeps what it told last, and when. One that was stopped can be started, whether or not the ring knows it.
func TestSilentPeers(t *testing.T) {
	peer := func(state string, report *client.PeerReport) client.PeerOverview {
		return client.PeerOverview{PeerHealth: client.PeerHealth{ID: "a", Name: "ada", Zone: "north", Server: true, State: state, PeerReport: report}}
	}
	peers := follow(nil, []client.PeerOverview{peer("alive", &client.PeerReport{Keys: 7})}, at(1))
	peers = follow(peers, []client.PeerOverview{peer("silent", nil)}, at(2))
	peers = follow(peers, []client.PeerOverview{peer("gone", nil)}, at(3))
	if p := peers[0]; p.State != "gone" || p.PeerReport == nil || p.Keys != 7 || !p.Seen.Equal(at(1)) {
		t.Errorf("%+v", p)
	}
	peers = mark(peers, nil, map[string]string{"a": "ada", "b": "bela"})
	if len(peers) != 2 || peers[0].State != "stopped" || peers[1].Name != "bela" || peers[1].State != "stopped" {
		t.Errorf("%+v", peers)
	}
	if p := mark(nil, peers, map[string]string{"a": "ada"})[0]; p.Zone != "north" || !p.Server || p.Keys != 7 {
		t.Errorf("the ring has forgotten it: %+v", p)
	}
	if peers = mark(peers, peers, nil); len(peers) != 0 {
		t.Errorf("started again, and still there: %+v", peers)
	}
}

// A peer that has run nothing has an empty list: null in JSON would end the page.
func TestIdlePeerHasList(t *testing.T) {
	idle := []client.PeerRuns{{ID: "a", Runs: []client.Run{}}}
	if all := merge(merge(nil, idle), idle); len(all) != 1 || all[0].Runs == nil {
		t.Errorf("%+v", all)
	}
}

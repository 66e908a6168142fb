package raftlog

import (
	"testing"

	"github.com/chorus-net/chorus/store"
)

// Two members campaign at once, and all their messages cross. The earlier one wins, unless its log is shorter.
func TestCrossingCampaigns(t *testing.T) {
	voters := []store.Voter{{Peer: "a", Incarnation: 3}, {Peer: "b", Incarnation: 2}, {Peer: "c", Incarnation: 1}}
	longer := Saved{Head: Head{Term: 1, Last: 1}, Entries: []Entry{{Index: 1, Term: 1}}}
	for winner, logs := range [][2]Saved{{longer, longer}, {{Head: Head{Term: 1}}, longer}} {
		var pair [2]*Group
		for i := range pair {
			g, err := New(voters[i], store.Config{Epoch: 1, Voters: voters}, logs[i], 0)
			if err != nil {
				t.Fatal(err)
			}
			if err := g.Campaign(); err != nil {
				t.Fatal(err)
			}
			pair[i] = g
		}
		for range 4 { // pre-votes and votes, there and back
			sent := [2][]Message{drain(t, pair[0]), drain(t, pair[1])}
			for from, list := range sent {
				for _, m := range list {
					if to := pair[1-from]; m.To == to.self {
						if err := to.Step(voters[from], m.Data); err != nil {
							t.Fatal(err)
						}
					}
				}
			}
		}
		if !pair[winner].Leads() {
			t.Errorf("%s does not lead", voters[winner].Peer)
		}
	}
}

// drain has a member do all its work, and returns what it sends.
func drain(t *testing.T, g *Group) (sent []Message) {
	t.Helper()
	for g.HasWork() {
		w, err := g.Work()
		if err != nil {
			t.Fatal(err)
		}
		if sent = append(sent, w.Messages...); w.Save != nil {
			later, err := g.Saved(w.Save)
			if err != nil {
				t.Fatal(err)
			}
			sent = append(sent, later...)
		}
		if err := g.Done(); err != nil {
			t.Fatal(err)
		}
	}
	return sent
}

package raftlog

import (
	"testing"

	"github.com/chorus-net/chorus/store"
)

// readsOf has one replica work until it has nothing to do, and returns the reads that it confirms. Its messages are lost. With
// save unset, nothing comes to its disk.
func readsOf(t *testing.T, g *Group, save bool) (list []ReadyRead, unsaved []*Save) {
	t.Helper()
	for g.HasWork() {
		w, err := g.Work()
		switch {
		case err != nil || w.Save == nil:
		case save || !g.Leads():
			_, err = g.Saved(w.Save)
		default:
			unsaved = append(unsaved, w.Save)
		}
		if err == nil {
			err = g.Done()
		}
		if err != nil {
			t.Fatal(err)
		}
		list = append(list, w.Reads...)
	}
	return list, unsaved
}

// The commit index is saved late. So a lone voter can restart with confirmed entries behind it, and reads have to see them.
func TestLoneVoterReadsAfterRestart(t *testing.T) {
	a := store.Voter{Peer: "a", Incarnation: 1}
	saved := Saved{Head: Head{Term: 1, Vote: 1, Commit: 1, Last: 2}, Entries: []Entry{{1, 1, nil}, {2, 1, []byte("confirmed")}}}
	g, err := New(a, store.Config{Epoch: 1, Voters: []store.Voter{a}}, saved, 1)
	if err != nil {
		t.Fatal(err)
	}
	if err := g.Campaign(); err != nil {
		t.Fatal(err)
	}
	_, slow := readsOf(t, g, false)
	number, err := g.Read()
	if err != nil {
		t.Fatal(err)
	}
	early, _ := readsOf(t, g, false)
	for _, s := range slow {
		if _, err := g.Saved(s); err != nil {
			t.Fatal(err)
		}
	}
	late, _ := readsOf(t, g, true)
	if list := append(early, late...); len(list) != 1 || list[0].Number != number || list[0].Index < 2 {
		t.Errorf("read %d has to wait for entry 2, and is confirmed as %+v", number, list)
	}
}

// A read is under way when the last other voter leaves. No heartbeat is answered from then on, and the read needs none.
func TestReadWhileLastOtherVoterLeaves(t *testing.T) {
	a, b := store.Voter{Peer: "a", Incarnation: 1}, store.Voter{Peer: "b", Incarnation: 2}
	joint := store.Config{Epoch: 2, Voters: []store.Voter{a, b}, Next: []store.Voter{a}}
	all := make(members)
	for _, v := range joint.Voters {
		var err error
		if all[v], err = New(v, joint, Saved{}, 0); err != nil {
			t.Fatal(err)
		}
	}
	g := all[a]
	if err := g.Campaign(); err != nil {
		t.Fatal(err)
	}
	all.work(t, func(_, _ store.Voter) bool { return true })
	number, err := g.Read()
	if err != nil {
		t.Fatal(err)
	}
	if list, _ := readsOf(t, g, true); len(list) > 0 {
		t.Fatal("one of two voters has confirmed a read")
	}
	if err := g.Learn(store.Config{Epoch: 3, Voters: joint.Next}); err != nil {
		t.Fatal(err)
	}
	if list, _ := readsOf(t, g, true); len(list) != 1 || list[0].Number != number {
		t.Errorf("read %d is confirmed as %+v", number, list)
	}
}

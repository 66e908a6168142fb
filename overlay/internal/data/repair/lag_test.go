package repair

import (
	"testing"

	"github.com/chorus-net/chorus/store"
)

func TestLagsUnion(t *testing.T) {
	voters := []store.Voter{{Peer: "a", Incarnation: 1}, {Peer: "b", Incarnation: 1}, {Peer: "c", Incarnation: 1}}
	c, all := store.Config{Voters: voters}, func(store.Voter) bool { return true }
	l := newLags()
	expect := func(what string, keys int, known bool) {
		t.Helper()
		if k, all := l.Lacking(7, c, all); k != keys || all != known {
			t.Errorf("%s: %d keys, known %t, want %d, %t", what, k, all, keys, known)
		}
	}
	l.Note(7, voters[1], Lag{Items: []store.Item{{Path: 3}, {Path: 1}}})
	l.Note(7, voters[2], Lag{Items: []store.Item{{Path: 1, Sum: 1}, {Path: 2}}})
	l.Note(8, voters[2], Lag{Any: true})
	expect("a key that two lack", 3, true)
	l.Note(7, voters[0], Lag{Any: true})
	expect("one that may lack anything", 0, false)
	if k, known := l.Lacking(7, c, func(v store.Voter) bool { return v != voters[0] }); k != 3 || !known {
		t.Errorf("without it: %d, %t", k, known)
	}
	c.Voters = voters[1:]
	expect("it is no voter any more", 3, true)
	l.Note(7, voters[1], Lag{})
	l.Note(7, voters[2], Lag{})
	expect("all have caught up", 0, true)
}

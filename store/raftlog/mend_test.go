package raftlog

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/store"
)

// remainsFrom reads the remains of a log that begins with entry 1. Each digit is the term of an entry, and x is a damaged entry. The
// entries before a | are applied. A ? at the end says that the head is lost, and "-" that the member does not answer.
func remainsFrom(text string) *Remains {
	if text == "-" {
		return nil
	}
	text, unsure := strings.CutSuffix(text, "?")
	applied := uint64(max(strings.Index(text, "|"), 0))
	var s Saved
	for i, c := range strings.ReplaceAll(text, "|", "") {
		if s.Head.Last++; c != 'x' {
			s.Entries, s.Head.Term = append(s.Entries, Entry{Index: uint64(i + 1), Term: uint64(c - '0')}), uint64(c-'0')
		}
	}
	if unsure {
		s.Head = Head{}
	}
	return new(RemainsOf(s, !unsure, applied))
}

func TestMend(t *testing.T) {
	for _, c := range []struct{ why, a, b, c, want string }{
		{"applied entries are cut", "1x11|1", "-", "-", "3: a1 a1"},
		{"the term of the applied entry is needed", "11x|", "-", "-", "wait"},
		{"one replica has it", "11x|", "111|", "-", "3:"},
		{"a later entry proves whose entry fits", "1|x2", "111", "122", "1: c2 c2 from 0"},
		{"an entry of another leader is not taken for its own", "1|x2", "111", "-", "wait"},
		{"committed entries replace any", "1|2x", "133|", "-", "1: b3 b3 from 0"},
		{"its last entry may be committed with the absent one", "1|1x", "11", "-", "wait"},
		{"nobody else has it, so it was not committed", "1|1x", "11", "11", "1: a1 from 0"},
		{"all are damaged, and each entry has a copy", "1|x11", "11x1", "111x", "1: b1 a1 a1 from 0"},
		{"without its head it needs both others", "11|?", "111", "-", "wait"},
		{"it takes the log that would win an election", "11|1?", "1111", "112", "2: c2 from 0, voted"},
		{"two have lost all", "?", "?", "11|2", "0: c1 c1 c2, voted, risky"},
		{"an entry is damaged everywhere", "1|x1", "1x1", "1x1", "1: from 0, risky, lost"},
		{"all have lost their heads", "1|1?", "1|?", "?", "1: a1 from 0, voted, risky, blind"},
		{"only a state has the entry", "1|xx", "1xx|", "1", "copy"},
	} {
		var config store.Config
		all := map[store.Voter]*Remains{}
		for i, text := range []string{c.a, c.b, c.c} {
			v := store.Voter{Peer: chord.PeerID(rune('a' + i)), Incarnation: uint64(i + 1)}
			if config.Voters = append(config.Voters, v); text != "-" {
				all[v] = remainsFrom(text)
			}
		}
		p, err := Mend(config.Voters[0], config, all)
		if got := describePlan(p, all[config.Voters[0]].Applied, err); got != c.want {
			t.Errorf("%s: %q, want %q", c.why, got, c.want)
		}
	}
}

// A majority of five is not enough without the leader, which may count an acknowledgement that the replica has forgotten.
func TestMendNeedsLeader(t *testing.T) {
	var config store.Config
	all := map[store.Voter]*Remains{}
	for i, text := range []string{"?", "11", "11", "11", "-"} {
		v := store.Voter{Peer: chord.PeerID(rune('a' + i)), Incarnation: uint64(i + 1)}
		if config.Voters = append(config.Voters, v); text != "-" {
			all[v] = remainsFrom(text)
		}
	}
	for _, leads := range []bool{false, true} {
		all[config.Voters[1]].Leads = leads
		if _, err := Mend(config.Voters[0], config, all); (err == nil) != leads {
			t.Errorf("a leader has answered: %v; %v", leads, err)
		}
	}
}

// describePlan gives the source and term of each entry after the applied one, and says where the log begins if that is earlier.
func describePlan(p Plan, applied uint64, err error) string {
	switch {
	case errors.Is(err, ErrTooFew):
		return "wait"
	case p.Copy:
		return "copy"
	}
	if p.Head.StartIndex > 0 {
		applied = p.Head.StartIndex
	}
	text := fmt.Sprint(applied, ":")
	for _, piece := range p.Pieces {
		for i := max(piece.First, applied+1); i <= piece.Last; i++ {
			text += fmt.Sprintf(" %s%d", string(piece.From.Peer), piece.Term)
		}
	}
	for _, note := range []struct {
		is   bool
		text string
	}{{p.Head.StartIndex < applied, " from 0"}, {p.Head.Vote == 1, ", voted"}, {p.Risky, ", risky"}, {p.Blind, ", blind"}, {p.Lost, ", lost"}} {
		if note.is {
			text += note.text
		}
	}
	return text
}

package steps

import (
	"errors"
	"testing"
)

// A peer may die after its outputs were handed out. A program that then prints something else must not fail its whole list.
func TestShownBlockComesOutDifferently(t *testing.T) {
	for mayFail, want := range map[bool]error{false: ErrNotRepeatable, true: nil} {
		s := &stage{Step: Step{MayFail: mayFail}, tasks: []written{{index: inlineBlock(0, []byte("10:00")).index, ran: true, shown: true}}}
		if err := s.accept(0, inlineBlock(0, []byte("10:01")), nil); !errors.Is(err, want) {
			t.Errorf("tasks may fail: %v; got %v, want %v", mayFail, err, want)
		}
	}
}

package ordered

import (
	"testing"

	"github.com/chorus-net/chorus/chord"
)

// A peer by which three in four requests come is named once for each callsSeen of them, and nobody if they come by several.
func TestCallers(t *testing.T) {
	var c callers
	count := func(from ...chord.PeerID) (named []chord.PeerID) {
		for i := range 2 * callsSeen {
			if id, ended := c.note(from[i%len(from)]); ended {
				named = append(named, id)
			}
		}
		return named
	}
	if got := count("a", "b"); len(got) != 2 || got[0] != "" || got[1] != "" {
		t.Errorf("%q are named where two peers call", got)
	}
	if got := count("a", "a", "b", "a", "a"); len(got) != 2 || got[0] != "a" || got[1] != "a" {
		t.Errorf("%q are named, want a twice", got)
	}
}

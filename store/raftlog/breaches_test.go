package raftlog

import (
	"testing"

	"github.com/chorus-net/chorus/internal/dev/seeded"
)

// breach is a rule that the model breaks on purpose, to show that it matters.
type breach int

const (
	obeys        breach = iota
	noEpochs            // messages count under any configuration
	noMarker            // a joint configuration settles without an entry of its epoch
	keepsLeading        // a leader goes on although it skipped a configuration
	answersEarly        // an answer leaves before the entries are on disk
	writesNoTerm        // a Save without entries is not written, although it has a new term or vote
	cutsEarly           // the log is cut behind what is applied, not behind what is saved
	keepsLost           // who was not among the survivors of a force keeps what it has
	jumpsLate           // who goes on alone applies what the dead may have replaced before it tells that from what they did
)

// The model notices when a rule is broken.
func TestBreaches(t *testing.T) {
	for name, c := range map[string]struct {
		breach breach
		from   uint64 // the seed to begin with: one that is known to show it
	}{
		"messages of any epoch":                              {noEpochs, 772},
		"settled without a marker":                           {noMarker, 1},
		"a leader that skipped a configuration":              {keepsLeading, 442},
		"answers before the sync":                            {answersEarly, 6},
		"votes that are not written":                         {writesNoTerm, 448},
		"a log cut before its effects are on disk":           {cutsEarly, 8},
		"a peer that returns after a force with what it had": {keepsLost, 10},
		"a force that jumps behind what it found in the log": {jumpsLate, 3},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range seeded.Series(c.from, 20000) {
				if _, err := run(t, seed, c.breach); err != nil {
					t.Logf("seed %d: %v", seed, err)
					return
				}
			}
			t.Error("no schedule shows it")
		})
	}
}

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
	for name, b := range map[string]breach{
		"messages of any epoch": noEpochs, "settled without a marker": noMarker, "a leader that skipped a configuration": keepsLeading,
		"answers before the sync": answersEarly, "votes that are not written": writesNoTerm,
		"a log cut before its effects are on disk":           cutsEarly,
		"a peer that returns after a force with what it had": keepsLost, "a force that jumps behind what it found in the log": jumpsLate,
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range seeded.Series(1, 20000) {
				if _, err := run(t, seed, b); err != nil {
					t.Logf("seed %d: %v", seed, err)
					return
				}
			}
			t.Error("no schedule shows it")
		})
	}
}

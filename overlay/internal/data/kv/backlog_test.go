package kv

import (
	"errors"
	"sync/atomic"
	"testing"

	"github.com/chorus-net/chorus/chord"
)

// A peer gets any number of large writes whose callers wait, and none while it is behind with those that have ended.
func TestBacklogs(t *testing.T) {
	var all backlogs
	var ended atomic.Bool
	var answers []func()
	add := func(to string) error {
		answered, err := all.add(chord.PeerID(to), 1<<20, &ended)
		if err == nil {
			answers = append(answers, answered)
		}
		return err
	}
	for range 2 * maxBehind >> 20 {
		if err := add("slow"); err != nil {
			t.Fatal(err)
		}
	}
	ended.Store(true)
	if slow, other := add("slow"), add("other"); !errors.Is(slow, errBehind) || other != nil {
		t.Errorf("the peer that is behind: %v; another one: %v", slow, other)
	}
	half := maxBehind >> 20
	for _, answered := range answers[:half] {
		answered()
	}
	if err := add("slow"); err != nil {
		t.Errorf("when it has caught up: %v", err)
	}
	for _, answered := range answers[half:] {
		answered()
	}
	if len(all.of) != 0 {
		t.Errorf("%d peers are remembered", len(all.of))
	}
}

package disk

import (
	"errors"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/store"
)

// While the engine is being opened again, who must not wait is told so, and whether that can take long.
func TestTryViewDoesNotWait(t *testing.T) {
	s, err := Open(t.Context(), "", Options{Engine: Memory, Shards: 1})
	if err != nil {
		t.Fatal(err)
	}
	look := func() error {
		_, err := s.TryView(0, "ns", "key", func(store.View) error { return nil })
		return err
	}
	for failed, want := range map[bool]error{false: ErrReopening, true: ErrChecking} {
		c, opened := &committer{s: s, engine: s.engine}, make(chan error, 1) // the one of s belongs to its goroutine
		s.mu.RLock()                                                         // a read that is under way holds up the reopening
		go func() { opened <- c.reopen(failed) }()
		var err error
		wait.For(t, "the reopening begins", func() bool { err = look(); return err != nil })
		s.mu.RUnlock()
		if !errors.Is(err, want) {
			t.Errorf("while it is opened: %v, want %v", err, want)
		}
		if err := <-opened; err != nil {
			t.Error(err)
		}
		if err := look(); err != nil {
			t.Errorf("after that: %v", err)
		}
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}
}

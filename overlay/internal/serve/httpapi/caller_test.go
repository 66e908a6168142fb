package httpapi

import (
	"context"
	"errors"
	"testing"

	"github.com/chorus-net/chorus/overlay/client"
)

// A full room refuses at once, or has callers wait until there is a place.
func TestRoom(t *testing.T) {
	t.Parallel()
	r := newRoom(1, "things go on")
	end, err := r.take()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := r.take(); client.AsError(err).Code != client.CodeOverloaded {
		t.Errorf("full: %v", err)
	}
	gone, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := r.wait(gone); !errors.Is(err, context.Canceled) {
		t.Errorf("the caller has gone: %v", err)
	}
	go end()
	if end, err = r.wait(t.Context()); err != nil {
		t.Fatal(err)
	}
	end()
}

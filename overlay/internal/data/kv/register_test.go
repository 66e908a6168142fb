package kv

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
)

// Callers who update one register at a peer take turns, and nothing is left of the queue when the last
// is done, or gives up.
func TestUpdatesTakeTurns(t *testing.T) {
	kv := openStore(t)
	const callers = 50
	if err := kv.mesh.Each(t.Context(), callers, func(ctx context.Context, _ int) error {
		_, err := kv.Count(ctx, "visits", 1)
		return err
	}); err != nil {
		t.Fatal(err)
	}
	reg, err := kv.ReadRegister(t.Context(), "visits")
	if err != nil || string(reg.Value) != fmt.Sprint(callers) || reg.Version != callers {
		t.Errorf("%s after %d changes, want %d without an attempt in vain: %v", reg.Value, reg.Version, callers, err)
	}
	done, err := kv.updates.wait(t.Context(), "visits")
	if err != nil {
		t.Fatal(err)
	}
	gone, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := kv.Count(gone, "visits", 1); !errors.Is(err, context.Canceled) {
		t.Errorf("update without time: %v", err)
	}
	done()
	if len(kv.updates.queues) != 0 {
		t.Errorf("%d queues are left", len(kv.updates.queues))
	}
	if _, err := kv.CompareAndSwap(t.Context(), "visits", 1, nil); !errors.Is(err, client.ErrConflict) {
		t.Errorf("a change of an old version: %v", err)
	}
}

// A caller may change the value of a register that it has read. The slowest replica is sent the state only
// after that, and must accept the value that the others have.
func TestRegisterValueIsACopy(t *testing.T) {
	state := store.CASState{Version: 1, Value: []byte("decided")}
	reg := RegisterOf("visits", state)
	copy(reg.Value, "changed")
	if string(state.Value) != "decided" {
		t.Errorf("the state that replicas are sent has %q", state.Value)
	}
}

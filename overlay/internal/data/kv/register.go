package kv

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// CompareAndSwap does the work of Node.CompareAndSwap, where it is documented.
func (kv *Store) CompareAndSwap(ctx context.Context, key string, version uint64, value []byte) (client.Register, error) {
	return kv.setRegister(ctx, key, store.Change{Expect: version, Value: value}, false)
}

// ReadRegister does the work of Node.ReadRegister, where it is documented.
func (kv *Store) ReadRegister(ctx context.Context, key string) (client.Register, error) {
	_, reg, err := kv.ChangeRegister(ctx, "read", key, store.Change{Read: true}, false)
	return reg, err
}

// SetRegister does the work of Node.SetRegister, where it is documented.
func (kv *Store) SetRegister(ctx context.Context, key string, version uint64, value []byte, opts ...client.PutOption) (client.Register, error) {
	ttl, err := client.RegisterTTL(key, opts)
	if err != nil {
		return client.Register{}, err
	}
	return kv.setRegister(ctx, key, store.Change{Expect: version, Value: value, TTL: ttl.Milliseconds()}, true)
}

// DeleteRegister does the work of Node.DeleteRegister, where it is documented.
func (kv *Store) DeleteRegister(ctx context.Context, key string, version uint64) error {
	ctx, cancel := mesh.Bounded(ctx)
	defer cancel()
	for pause := outbidPause; ; pause = min(2*pause, outbidPauseMax) {
		// A deletion expects a version above 0. So for any version the present one is read first, and the deletion is
		// tried again if others change the register in between.
		at := version
		if version == client.AnyVersion || version == 0 {
			reg, err := kv.ReadRegister(ctx, key)
			switch {
			case err != nil || reg.Version == 0:
				return err
			case version == 0:
				return reg.Conflict(0)
			}
			at = reg.Version
		}
		_, err := kv.setRegister(ctx, key, store.Change{Expect: at, Delete: true}, true)
		if version != client.AnyVersion || !errors.Is(err, client.ErrConflict) || !mesh.Sleep(ctx, rand.N(pause)) {
			return err
		}
	}
}

// Update does the work of Node.Update, where it is documented.
func (kv *Store) Update(ctx context.Context, key string, change func(old []byte, exists bool) ([]byte, error), opts ...client.PutOption) (client.Register, error) {
	done, err := kv.updates.wait(ctx, key)
	if err != nil {
		return client.Register{}, err
	}
	defer done()
	return client.UpdateAt(ctx, kv, key, change, opts...)
}

// Count does the work of Node.Count, where it is documented.
func (kv *Store) Count(ctx context.Context, key string, by int64) (int64, error) {
	sum := int64(0)
	_, err := kv.Update(ctx, key, client.Add(key, by, &sum))
	return sum, err
}

// setRegister checks a change other than a read against the limits and settings, and makes it. For insist
// see runCAS.
func (kv *Store) setRegister(ctx context.Context, key string, change store.Change, insist bool) (client.Register, error) {
	if len(change.Value) > store.MaxRegister {
		return client.Register{}, registerTooLarge(key, len(change.Value))
	}
	ns, _ := store.SplitKey(key)
	o := client.PutOptions{W: client.LevelQuorum, Forever: true, Size: int64(len(change.Value))}
	if _, _, err := kv.WriteOptions(ctx, ns, o); err != nil {
		return client.Register{}, fmt.Errorf("set register %q: %w", key, err)
	}
	// The caller may change its value after this call, when the slowest replica has yet to be asked.
	change.Value = bytes.Clone(change.Value)
	verb := "swap"
	if change.Delete {
		verb = "delete"
	}
	verdict, reg, err := kv.ChangeRegister(ctx, verb, key, change, insist)
	if err == nil && verdict == store.Conflict {
		err = reg.Conflict(change.Expect)
	}
	return reg, err
}

// registerTooLarge refuses a value that only a plain key could have.
func registerTooLarge(key string, size int) error {
	return &client.Error{
		Code:    client.CodeValueTooLarge,
		Message: fmt.Sprintf("register %q: the value has %d bytes, the limit of a register is %d", key, size, store.MaxRegister),
		Fix:     "peer put KEY2 --file FILE, and peer put KEY KEY2 --if-version N: let the register name the key that holds the value",
	}
}

// ChangeRegister changes or reads a register of a user's. verb names the operation in errors. For insist
// see runCAS.
func (kv *Store) ChangeRegister(ctx context.Context, verb, key string, change store.Change, insist bool) (verdict store.Verdict, _ client.Register, err error) {
	ns, name := store.SplitKey(key)
	if err := mesh.CheckKey(ns, name); err != nil {
		return 0, client.Register{}, err
	}
	if store.IsOwned(ns) {
		return 0, client.Register{}, mesh.Usage("%s %.60q: an owned namespace has no registers: nothing signs them", verb, key)
	}
	defer kv.Metrics.End("cas", kv.Metrics.Begin(), &err)
	ctx, cancel := mesh.Bounded(ctx)
	defer cancel()
	verdict, state, err := kv.runCAS(ctx, verb, key, change, insist)
	if err != nil {
		return 0, client.Register{}, err
	}
	if verdict == store.Unsure {
		return 0, client.Register{}, OutcomeUnknown(mesh.QuorumLost(verb, key, "an attempt was cut short, and others have changed the register since"))
	}
	return verdict, RegisterOf(key, state), nil
}

// RegisterOf returns the state of a register as users see it. One that was deleted or has expired has
// version 0. The value is a copy, which the user may change: the request to the slowest replica, or to this
// peer's own disk, may still refer to the state.
func RegisterOf(key string, state store.CASState) client.Register {
	if state.Gone() {
		return client.Register{Key: key}
	}
	reg := client.Register{Key: key, Value: bytes.Clone(state.Value), Version: state.Version}
	if at := state.Expires(); at > 0 {
		reg.Expires = time.UnixMilli(at)
	}
	return reg
}

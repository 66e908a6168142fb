package worker

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"

	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/compute/wasm"
)

// Sandbox runs WebAssembly modules in the child processes of a wasm.Pool. It may be used from any
// goroutine.
type Sandbox struct {
	Pool *wasm.Pool
	// Fetch returns the bytes of a module. Their hash must be the one that code names. It is called when no
	// child of the pool has the module.
	Fetch func(ctx context.Context, code compute.Code) ([]byte, error)
	// Store returns an object that serves the keys of one namespace, and no others, to a module that was
	// granted this namespace.
	Store func(namespace string) wasm.Store
}

var _ ModuleRunner = (*Sandbox)(nil)

// RunModule runs one attempt. The random bytes that a module gets are derived from its code and its input.
// So every run gives the same output, and the answers of several peers can be compared.
//
// A failure that another peer may not have counts as a crash, and the task runs again: the module could not
// be fetched, the sandbox failed, or this peer allows less than the task needs. What the module itself did
// wrong is an error.
func (s *Sandbox) RunModule(ctx context.Context, t *compute.Task) compute.Result {
	var store wasm.Store
	if t.Limits.Grant != "" {
		store = s.Store(t.Limits.Grant)
	}
	out, err := s.Pool.Run(ctx, wasm.Request{
		Hash:   t.Code.Module,
		Fetch:  func(ctx context.Context) ([]byte, error) { return s.Fetch(ctx, t.Code) },
		Input:  t.Input,
		Parts:  t.Parts,
		Seed:   seed(t),
		Store:  store,
		Log:    Log(ctx),
		Limits: wasm.Limits{Time: t.Limits.Time, Memory: t.Limits.Memory, Output: t.Limits.Output},
	})
	r := compute.Result{Output: out.Output, Fork: out.Spawned}
	if !InTask(ctx) {
		r.Log = out.Log // no pool has kept it
	}
	if err != nil {
		r.Err, r.Crashed = errorText(err), elsewhere(err)
	}
	return r
}

// seed returns the hash of the module, the input, and the outputs that are to be joined. Each is preceded
// by its length.
func seed(t *compute.Task) [32]byte {
	h := sha256.New()
	add := func(b []byte) {
		var n [8]byte
		binary.LittleEndian.PutUint64(n[:], uint64(len(b)))
		h.Write(n[:])
		h.Write(b)
	}
	add(t.Code.Module[:])
	add(t.Input)
	for _, p := range t.Parts {
		add(p)
	}
	return [32]byte(h.Sum(nil))
}

// elsewhere reports whether another peer may succeed where this one has failed.
func elsewhere(err error) bool {
	var failure *wasm.Error
	if !errors.As(err, &failure) {
		return true
	}
	return failure.Kind == wasm.KindCrashed || failure.Kind == wasm.KindLimits
}

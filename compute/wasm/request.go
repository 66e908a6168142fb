package wasm

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"time"
)

// These are limits of a run, in bytes unless they say otherwise.
const (
	MaxInput     = 64 << 20  // of an input
	MaxParts     = 1024      // how many parts a run may spawn or join
	MaxPartBytes = 1 << 20   // of all inputs that a run spawns together, or of all outputs that it joins
	MaxKey       = 1 << 10   // of a key in the store
	MaxValue     = 512 << 10 // of a value in the store
)

// Request describes one run of a module.
type Request struct {
	// Module has the bytes of the module. If it is nil, Fetch returns them. Fetch is called only if no
	// child has the module already.
	Module []byte
	Fetch  func(context.Context) ([]byte, error)
	// Hash is the SHA-256 of the module. It is required with Fetch. Otherwise it is computed from Module if
	// it is zero.
	Hash [32]byte
	// Input is what the module reads.
	Input []byte
	// Parts has the outputs of the parts into which an earlier run divided its task. If there are any, this
	// run joins them, and Input is the output of the earlier run.
	Parts [][]byte
	// Seed determines the random bytes that the module gets.
	Seed   [32]byte
	Limits Limits
	// Store carries out the module's calls to the store. nil means that the module may not use it.
	Store Store
	// Log, if not nil, gets all that the module logs while it runs, on the goroutine that called Run. Its errors are ignored.
	Log io.Writer
}

// Store is the store as far as a module may use it. The module may ask for any key, so the store has to
// check each. Calls come one at a time, from the goroutine that called Run, and end with their context.
type Store interface {
	// Get returns the value of a key. Its error wraps ErrNoKey or ErrNotGranted, or is another one.
	Get(ctx context.Context, key string) ([]byte, error)
	// Put sets the value of a key. Its error wraps ErrNotGranted, or is another one.
	Put(ctx context.Context, key string, value []byte) error
}

// Result is what a run has left. If the run failed, it has only the time and the log up to then.
type Result struct {
	Output []byte
	// Spawned has the inputs of the parts into which the run divided its task. If there are any, Output is
	// for the run that joins them.
	Spawned    [][]byte
	Log        []byte        // beyond Limits.Log: its beginning and its end, and between them a line that says how much is missing
	LogDropped int64         // bytes of log that were over the limit
	Memory     int64         // the largest size of the module's memory, in bytes
	Warm       bool          // the reactor was ready from an earlier run
	Elapsed    time.Duration // without the time for waiting and compiling
}

// check returns an error for requests that no pool can run. It also sets the hash if it is missing.
func (r *Request) check() error {
	none := r.Hash == [hashSize]byte{}
	switch size := sizeOf(r.Parts); {
	case len(r.Input) > MaxInput:
		return failure(KindLimits, "the input has %d bytes; at most %d are allowed", len(r.Input), MaxInput)
	case len(r.Parts) > MaxParts || size > MaxPartBytes:
		return failure(KindLimits, "%d parts of %d bytes are to be joined; at most %d of %d are allowed", len(r.Parts), size, MaxParts, MaxPartBytes)
	case r.Module == nil && (none || r.Fetch == nil):
		return failure(KindModule, "the request holds neither a module nor its hash and a way to fetch it")
	case none:
		r.Hash = sha256.Sum256(r.Module)
	}
	return nil
}

// read returns the module after checking its hash, and what it needs.
func (r *Request) read(ctx context.Context) ([]byte, facts, error) {
	code := r.Module
	if code == nil {
		var err error
		if code, err = r.Fetch(ctx); err != nil {
			return nil, facts{}, fmt.Errorf("wasm: fetch module: %w", err)
		}
	}
	if sha256.Sum256(code) != r.Hash {
		return nil, facts{}, failure(KindModule, "its bytes do not match its hash %x", r.Hash[:8])
	}
	found, err := inspect(code)
	return code, facts{memory: found.memory}, err
}

// sizeOf returns the size of all blobs together.
func sizeOf(blobs [][]byte) int {
	n := 0
	for _, b := range blobs {
		n += len(b)
	}
	return n
}

package job

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/compute/wasm"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/overlay/internal/work/durable"
)

// Submit does the work of Node.Submit, where it is documented.
func (d *Driver) Submit(ctx context.Context, spec client.JobSpec) (string, error) {
	id, err := d.SubmitAs(ctx, spec, "")
	if err != nil {
		return "", err
	}
	return id.String(), nil
}

// SubmitAs starts a job on behalf of a guest of the ring, or of this peer ("").
func (d *Driver) SubmitAs(ctx context.Context, spec client.JobSpec, by chord.PeerID) (compute.ID, error) {
	return d.SubmitKept(ctx, spec, nil, by)
}

// SubmitKept is SubmitAs for a job whose inputs may be in a file already. This call takes the file over: it
// is dropped when the job ends, or at once if the job is refused.
func (d *Driver) SubmitKept(ctx context.Context, spec client.JobSpec, kept *KeptInputs, by chord.PeerID) (compute.ID, error) {
	return d.submitNear(ctx, spec, kept, nil, by)
}

// submitNear is SubmitKept for a job that may name, for each input, the peers that should run its task.
func (d *Driver) submitNear(ctx context.Context, spec client.JobSpec, kept *KeptInputs, near [][]chord.PeerID, by chord.PeerID) (id compute.ID, err error) {
	if kept != nil {
		file := kept.File
		defer func() {
			if err != nil {
				file.Drop()
			}
		}()
		if spec.Durable { // its inputs are kept in the ring
			if err := durable.Check(len(kept.Blobs), kept.size()); err != nil {
				return id, err
			}
			if spec.Inputs, err = kept.load(); err != nil {
				return id, fmt.Errorf("submit: %w", err)
			}
			file.Drop()
			kept = nil
		}
	}
	if err := checkSpec(&spec, kept != nil); err != nil {
		return id, err
	}
	if spec.Memory != 0 && spec.Code.Func != "" { // programs that set it have to keep working, so it is not refused
		d.Scheduler.idleMemory.Do(func() {
			d.mesh.Log.Warn("a job's memory limit does nothing for a function of Go, which shares the memory of its peer", "func", spec.Code.Func)
		})
	}
	s := compute.Spec{
		By: by, Inputs: spec.Inputs, Limits: compute.Limits{Time: spec.Time, Memory: spec.Memory, Grant: spec.Grant},
		Priority: int8(spec.Priority), Verify: spec.Verify, MaxErrors: 1 + spec.Retries, Run: spec.Run, Step: spec.Step,
		Near: near, NoBackups: spec.NoBackups,
	}
	if spec.Deadline > 0 {
		s.Deadline = time.Now().Add(spec.Deadline)
	}
	needs, err := needsOf(&spec)
	if err != nil {
		return id, err
	}
	if s.Code, err = d.codeOf(ctx, &spec); err != nil {
		return id, err
	}
	s.Code.Needs = needs
	if spec.Each != "" {
		if s.Inputs, err = d.ordered.ListInputs(ctx, spec.Each); err != nil {
			return id, err
		}
	}
	// From here on the inputs are known. A job whose function nobody has is refused before any of it is
	// stored.
	if err := d.Scheduler.findFunction(ctx, s.Code, spec.Require); err != nil {
		return id, err
	}
	byKey := spec.Keys || spec.Each != "" // the inputs are keys
	if spec.Durable {
		id, err = d.Durable.Submit(ctx, s, byKey, by)
		return id, submitError(err)
	}
	// The scheduler sends a task that reads a key to a peer that stores the key, if it can.
	if byKey && kept == nil {
		s.Near = d.kv.HoldersOf(ctx, s.Inputs)
	}
	id, err = durable.SubmitStep(ctx, &s, func() (compute.ID, error) { return d.Scheduler.submit(ctx, s, kept) })
	return id, submitError(err)
}

// checkSpec refuses a job that makes no sense. hasKept tells that it has inputs in a file.
func checkSpec(spec *client.JobSpec, hasKept bool) error {
	switch {
	case spec.Priority < -compute.MaxPriority || spec.Priority > compute.MaxPriority:
		return mesh.Usage("submit: priority %d, want %d to %d", spec.Priority, -compute.MaxPriority, compute.MaxPriority)
	case spec.Grant != "" && spec.Code.Func != "":
		return mesh.Usage("submit: a namespace is granted to modules only; a function of Go uses the peer that runs it")
	case spec.Each != "" && (len(spec.Inputs) > 0 || hasKept):
		return mesh.Usage("submit: both inputs and a prefix of keys are given")
	case spec.Verify < 0 || spec.Verify > compute.MaxVerify:
		return mesh.Usage("submit: verified by %d peers, want up to %d", spec.Verify, compute.MaxVerify)
	case spec.Retries < 0 || spec.Retries > compute.MaxRetries:
		return mesh.Usage("submit: %d retries, want up to %d", spec.Retries, compute.MaxRetries)
	case spec.NoBackups && spec.Durable:
		return mesh.Usage("submit: a durable job cannot do without backups of slow tasks; a durable list can")
	case spec.Deadline < 0:
		return mesh.Usage("submit: negative deadline %s", spec.Deadline)
	case spec.Code.Func != "" && (len(spec.Code.Module) > 0 || spec.Code.Hash != ""):
		return mesh.Usage("submit: both a function and a module are named")
	}
	return nil
}

// codeOf returns the code of a job: a function of Go or, if it names none, a module.
func (d *Driver) codeOf(ctx context.Context, spec *client.JobSpec) (compute.Code, error) {
	if len(spec.Code.Module) > 0 || spec.Code.Hash != "" {
		if err := CheckGrant(spec.Grant); err != nil {
			return compute.Code{}, err
		}
		return d.moduleCode(ctx, spec.Code)
	}
	name, err := compute.FuncName(spec.Code.Func)
	if err != nil {
		return compute.Code{}, mesh.Usage("submit: %w", err)
	}
	return compute.Code{Func: name}, nil
}

// moduleCode returns the code of a WebAssembly module that a job brings along, or names by its hash.
func (d *Driver) moduleCode(ctx context.Context, code client.Code) (compute.Code, error) {
	if d.modules == nil {
		return compute.Code{}, &client.Error{
			Code:    client.CodeNotAvailable,
			Message: "submit: this program does not lend itself as the sandbox of WebAssembly tasks",
			Fix:     "call overlay.Init() first in the program's main function",
		}
	}
	if code.Hash == "" {
		if err := wasm.Check(code.Module); err != nil {
			return compute.Code{}, &client.Error{
				Code: client.CodeNotWasm, Message: fmt.Sprintf("submit: %v", err),
				Fix: "GOOS=wasip1 GOARCH=wasm go build -o task.wasm . (or another compiler for WASI preview 1)",
			}
		}
		return d.modules.put(ctx, code.Module)
	}
	b, err := hex.DecodeString(code.Hash)
	switch {
	case err != nil || len(b) != sha256.Size:
		return compute.Code{}, mesh.Usage("submit: hash %.80q: want 64 hex digits, the SHA-256 of a module", code.Hash)
	case len(code.Module) > 0:
		return compute.Code{}, mesh.Usage("submit: both a module and the hash of one are given")
	}
	// A hash alone names a module that an earlier job stored.
	found, err := d.modules.find(ctx, [sha256.Size]byte(b))
	if errors.Is(err, client.ErrNotFound) {
		return compute.Code{}, &client.Error{
			Code: client.CodeNotFound, Message: fmt.Sprintf("submit: module %s: the ring does not have it", code.Hash),
			Fix: "peer submit FILE.wasm, which stores the module",
		}
	}
	return found, err
}

// submitError gives a refusal of the scheduler the code and the advice that a person meets.
func submitError(err error) error {
	switch {
	case errors.Is(err, compute.ErrQueueFull):
		return &client.Error{Code: client.CodeOverloaded, Message: "submit: " + err.Error(), Fix: "peer job ls (wait for one to end), or submit fewer tasks at a time"}
	case errors.Is(err, compute.ErrTooLarge):
		return &client.Error{Code: client.CodeValueTooLarge, Message: "submit: " + err.Error(), Fix: "store the input under a key and let the task read it"}
	case errors.Is(err, compute.ErrBadSpec):
		return mesh.Usage("submit: %w", err)
	case errors.Is(err, compute.ErrDraining):
		return client.ErrClosed
	}
	return err
}

package durable

import (
	"context"
	"crypto/rand"
	"fmt"
	"math"
	mathrand "math/rand/v2"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// Check refuses a job that has too many tasks, or bytes of inputs, to be durable.
func Check(tasks int, bytes int64) error {
	switch {
	case tasks > compute.MaxDurable:
		return mesh.Usage("submit: a durable job has at most %d tasks, not %d", compute.MaxDurable, tasks)
	case bytes > wire.MaxDurableInputs:
		return client.DurableTooLarge(bytes)
	}
	return nil
}

// Submit starts a durable job for a peer, and returns its ID when the register says that this peer
// owns it. From then on the job outlives this peer. If byKey is set its inputs are keys, and each task
// runs near the replicas of its own.
func (js *Jobs) Submit(ctx context.Context, spec compute.Spec, byKey bool, by chord.PeerID) (compute.ID, error) {
	j, step, err := js.Prepare(ctx, spec, byKey, by)
	if err != nil {
		return compute.ID{}, err
	}
	return j.ID, j.Open(ctx, step)
}

// Prepare stores the records of a new job and starts its tasks. What is left to do is to set the
// register, which is the step that it returns.
func (js *Jobs) Prepare(ctx context.Context, spec compute.Spec, byKey bool, by chord.PeerID) (*Job, compute.DurableStep, error) {
	var id compute.ID
	rand.Read(id[:]) // it does not fail
	return js.prepare(ctx, id, spec, byKey, by)
}

// prepare is Prepare for a job whose ID the caller has chosen.
func (js *Jobs) prepare(ctx context.Context, id compute.ID, spec compute.Spec, byKey bool, by chord.PeerID) (*Job, compute.DurableStep, error) {
	var none compute.DurableStep
	size := int64(0)
	for _, in := range spec.Inputs {
		size += int64(len(in))
	}
	if err := Check(len(spec.Inputs), size); err != nil {
		return nil, none, err
	}
	for i, in := range spec.Inputs {
		if len(in) > MaxBlob {
			return nil, none, fmt.Errorf("%w: input %d of a durable job has %d bytes, the limit is %d", compute.ErrTooLarge, i, len(in), MaxBlob)
		}
	}
	j := newJob(js, id, wire.DurableSpec{
		Code: spec.Code, Limits: spec.Limits, Tasks: len(spec.Inputs), Submitted: time.Now(),
		Priority: spec.Priority, Verify: spec.Verify, Retries: spec.MaxErrors - 1, Keys: byKey, Deadline: spec.Deadline, Submitter: by, At: js.mesh.Self.Peer,
	}, spec.Inputs)
	js.origins.put(id, OriginOf(&j.spec))
	// The nonce tells this peer's own ledger from another's, when the outcome of the first swap is not
	// known. It is never 0.
	nonce := 1 + mathrand.Uint64N(math.MaxUint64)
	step, err := j.core.Open(spec.Code, len(spec.Inputs), nonce)
	if err != nil {
		return nil, none, err
	}
	if err := j.store(ctx); err != nil {
		return nil, none, fmt.Errorf("store durable job: %w", err)
	}
	if j.IsLed() {
		return j, step, nil
	}
	// The tasks start before the register is set. That saves the time of a write, and costs nothing if the
	// register is refused: the run is dropped.
	if err := j.startRun(ctx); err != nil {
		return nil, none, err
	}
	return j, step, nil
}

// Open sets the register, by the step that Prepare returned, and begins to work at the job. It may
// take so long that a keeper claims the job meanwhile. Then the job is submitted, and the keeper's.
func (j *Job) Open(ctx context.Context, step compute.DurableStep) error {
	j.jobs.SetOpening(j.ID, true)
	defer j.jobs.SetOpening(j.ID, false)
	step, err := j.Settle(ctx, step)
	switch {
	// The register may have been set all the same. Then keepers find that nobody works at the job, and one
	// of them takes it over.
	case err != nil:
		j.DropRun()
		return fmt.Errorf("open durable job %s, which may go on all the same: %w", j.ID, err)
	case step.Kind == compute.DurableIdle:
		return j.jobs.Own(j)
	// This peer never owned the job, so the register held something else before.
	case j.core.Epoch() == 0:
		j.DropRun()
		return fmt.Errorf("open durable job %s: its register is in use", j.ID)
	}
	j.DropRun()
	j.jobs.mesh.Log.Info("another peer already runs this durable job", "job", j.ID.String(), "owner", j.jobs.mesh.FormatID(j.core.Ledger().Owner))
	return nil
}

// SetOpening records that this peer begins, or is done, with the opening of a job. Meanwhile it
// answers keepers that it owns the job, and does not take the job over from itself.
func (js *Jobs) SetOpening(id compute.ID, opening bool) {
	js.mu.Lock()
	defer js.mu.Unlock()
	if opening {
		js.opening[id] = true
	} else {
		delete(js.opening, id)
	}
}

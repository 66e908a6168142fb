package durable

import (
	"context"
	"fmt"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

const (
	// leadAgain is the pause before a leader goes on that the ring has failed. It doubles up to mostPause.
	leadAgain = time.Second
	mostPause = 30 * time.Second
)

// Leader does the work of jobs that are led: see the package's documentation.
type Leader interface {
	// Lead does the work of a job and returns its output. An error is the job's result, unless the context has ended.
	// If the owner is lost, or is replaced, Lead is called at the next one.
	Lead(ctx context.Context, j Led) ([]byte, error)
	// Ended is called after Lead when the job has ended. done tells that what Lead returned is its output: it was not
	// cancelled, and did not fail.
	Ended(ctx context.Context, j Led, done bool)
	// Replaced is called after Lead when another peer owns the job. If this peer stops, neither is called.
	Replaced(j Led, next chord.PeerID)
}

// Led is a job that is led, at one of its owners.
type Led struct {
	ID    compute.ID
	Epoch uint64       // counts the owners: each has a higher one than those before it
	Input []byte       // of the job's only task
	By    chord.PeerID // the guest that submitted it; "" for a member
	// Expires is when the records of the job go. What belongs to it should go then as well.
	Expires time.Time
}

// LeadBy has jobs of a function led. It must be called before Open.
func (js *Jobs) LeadBy(function string, l Leader) { js.leaders[function] = l }

// Leads reports whether jobs of a function are led.
func (js *Jobs) Leads(function string) bool { return js.leaders[function] != nil }

// SubmitLed starts a led job, under an ID that was never used.
func (js *Jobs) SubmitLed(ctx context.Context, id compute.ID, function string, input []byte, by chord.PeerID) error {
	spec := compute.Spec{Code: compute.Code{Func: function}, Inputs: [][]byte{input}, MaxErrors: 1}
	j, step, err := js.prepare(ctx, id, spec, false, by)
	if err != nil {
		return err
	}
	return j.Open(ctx, step)
}

// leader returns who leads the job; nil if the scheduler has its tasks.
func (j *Job) leader() Leader {
	if len(j.inputs) != 1 {
		return nil
	}
	return j.jobs.leaders[j.spec.Code.Func]
}

// IsLed reports whether the owner does the work of the job itself.
func (j *Job) IsLed() bool { return j.leader() != nil }

// lead works at a led job until it has ended or another peer owns it.
func (j *Job) lead(ctx context.Context, by Leader) {
	led := Led{
		ID: j.ID, Epoch: j.core.Epoch(), Input: j.inputs[0], By: j.spec.Submitter, Expires: j.spec.Submitted.Add(Retention),
	}
	working, stop := context.WithCancel(context.WithValue(ctx, ledKey{}, j))
	defer stop()
	results := make(chan wire.DurableResult, 1)
	if !j.jobs.mesh.Group.Start(func() { results <- j.callLeader(working, by, led) }) {
		return
	}
	var done []wire.DurableResult
	var step compute.DurableStep
	for step.Kind == compute.DurableIdle {
		select {
		case r := <-results:
			done = append(done, r)
		case <-j.wake:
		case <-ctx.Done():
			return
		}
		var err error
		if j.newest.Load() > j.version.Load() { // another peer may have claimed or cancelled the job
			step, err = j.readRegister(ctx)
		}
		if err == nil && step.Kind == compute.DurableIdle && len(done) > 0 {
			step, err = j.commit(ctx, done)
		}
		if err == nil {
			continue
		}
		step = compute.DurableStep{}
		if ctx.Err() == nil {
			j.jobs.mesh.Log.Warn("work at durable job", "job", j.ID.String(), "err", err)
		}
		if !mesh.Sleep(ctx, askEvery) {
			return
		}
		j.nudge() // what this round was for is still to be done
	}
	if stop(); len(done) == 0 {
		<-results
	}
	switch ledger := j.core.Ledger(); {
	case ctx.Err() != nil:
	case step.Kind == compute.DurableLost:
		j.jobs.mesh.Log.Info("another peer has taken over a durable job", "job", j.ID.String(), "owner", j.jobs.mesh.FormatID(ledger.Owner))
		by.Replaced(led, ledger.Owner)
	default:
		by.Ended(ctx, led, ledger.State == compute.LedgerDone && ledger.Failed == 0)
	}
}

// callLeader returns what Lead gives as the result of the job's task. While the ring fails, it calls Lead again.
func (j *Job) callLeader(ctx context.Context, by Leader, led Led) wire.DurableResult {
	began := time.Now()
	output, err := by.Lead(ctx, led)
	for pause := leadAgain; err != nil && passes(err) && time.Now().Before(led.Expires) && mesh.Sleep(ctx, pause); pause = min(2*pause, mostPause) {
		j.jobs.mesh.Log.Warn("work at durable job", "job", j.ID.String(), "err", err)
		output, err = by.Lead(ctx, led)
	}
	r := wire.DurableResult{
		Peer: j.jobs.mesh.Self.Peer, Attempts: 1, Output: output, Started: began, Elapsed: time.Since(began),
	}
	if err != nil {
		r.Output, r.Err = nil, err.Error()
		if code := client.AsError(err).Code; code != client.CodeInternal {
			r.Code = string(code)
		}
	}
	if sizeOfResult(&r) > MaxBlob {
		r.Output, r.Err = nil, fmt.Sprintf("an output of %d bytes, or an error of %d, is more than a durable job keeps", len(r.Output), len(r.Err))
	}
	return r
}

// passes reports whether an error tells of the ring as it is now, or of a peer that stops, and is no result of the job.
func passes(err error) bool {
	switch client.AsError(err).Code {
	case client.CodeQuorumLost, client.CodeTimeout, client.CodeNoAnswer, client.CodeOverloaded, client.CodeClosed, client.CodeInterrupted:
		return true
	default:
		return false
	}
}

// AddStep tells that a job of the scheduler's is a step of a led one. Until RemoveStep is called, people see the led job in its place.
func (js *Jobs) AddStep(led, step compute.ID) {
	if j := js.Owned(led); j != nil {
		js.addRun(step, j)
	}
}

// RemoveStep forgets a step, when it has ended.
func (js *Jobs) RemoveStep(step compute.ID) { js.removeRun(step) }

// Put writes a record of a job, beside those that this package writes. The name must not begin like theirs.
func (js *Jobs) Put(ctx context.Context, id compute.ID, name string, value []byte, expires time.Time) error {
	return js.write(ctx, id, store.Record{Key: name, Value: value, Expires: expires.UnixMilli()})
}

// Get reads a record that Put has written. The error is client.ErrNotFound if there is none.
func (js *Jobs) Get(ctx context.Context, id compute.ID, name string) ([]byte, error) {
	return js.get(ctx, id, name, store.LevelQuorum)
}

// Remove deletes a record that Put has written.
func (js *Jobs) Remove(ctx context.Context, id compute.ID, name string) error {
	return js.write(ctx, id, store.Record{Key: name, Tombstone: true})
}

// write writes a record of a job, whose Key is the name behind the ID.
func (js *Jobs) write(ctx context.Context, id compute.ID, rec store.Record) error {
	rec.Namespace, rec.Key = Namespace, id.String()+"/"+rec.Key
	rec.Position = store.Route(Namespace, rec.Key)
	_, err := js.keys.Write(ctx, "", rec, store.LevelQuorum)
	// An owner that cannot write gives the job up after a while, as one does that cannot commit results.
	if j := js.Owned(id); j != nil && err == nil {
		j.unsaved.Store(0)
	} else if j != nil {
		j.unsaved.CompareAndSwap(0, time.Now().UnixNano())
	}
	return err
}

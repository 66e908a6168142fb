package steps

import (
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/overlay/internal/work/blocks"
	"github.com/chorus-net/chorus/overlay/internal/work/durable"
	"github.com/chorus-net/chorus/overlay/internal/work/job"
	"github.com/chorus-net/chorus/store"
)

const (
	// DurableFunc is the function of a durable run's job. The owner of that job leads the run.
	DurableFunc = job.MapReduceFunc
	// PlanFunc is that of a durable Plan. It has another name, so that a peer of a release without plans does not try to lead it.
	PlanFunc = job.PlanFunc
	// maxDurableSteps bounds the steps of a durable Plan, and maxDurableStats the bytes of their statistics. These are in the output of
	// its job and in the head of its journal, each of which is one record. The figures of a step take about figuresBytes beside its texts.
	maxDurableSteps, maxDurableStats, figuresBytes = 1024, 400 << 10, 128
	// maxLed is the most durable runs that a peer leads at once. Further ones wait.
	maxLed = 64
	// parallelCopies is how many files are copied into the ring at once.
	parallelCopies = 4
	// specName is the file that holds a durable run's spec.
	specName = "run"
	// maxSpec is the most bytes of that file, enough for a few hundred thousand inputs.
	maxSpec = 64 << 20
)

// durableInput is the input of the job of a durable run, as JSON: add fields, never rename one.
type durableInput struct {
	Size int64 `json:"size"` // of the file specName
	// Join is the final query of a durable query. Only Follow reads it, so owners need not know the field.
	Join string `json:"join,omitempty"`
	// Plan is what people see of the run. Owners need not know this field either.
	Plan *job.Plan `json:"plan,omitempty"`
}

// durableSpec is the content of the file specName, as JSON: add fields, never rename one.
type durableSpec struct {
	Spec     *Spec     `json:"spec,omitempty"` // in place of Plan, so that an older peer can take the run over
	Plan     *Plan     `json:"plan,omitempty"`
	Deadline time.Time `json:"deadline,omitzero"` // of the Plan
	Sizes    Sizes     `json:"sizes"`             // all owners must split the inputs the same way
}

// durableOutput is the output of the job of a durable run, as JSON: add fields, never rename one.
type durableOutput struct {
	Rows  int64                 `json:"rows"`
	Bytes int64                 `json:"bytes"` // of the file that has the rows
	Epoch uint64                `json:"epoch"` // of the owner that wrote it
	Stats client.MapReduceStats `json:"stats"`
	// The file of a Plan has, in this order: Head bytes of a storedHead, and Rows outputs. Each of these is an Output as JSON and
	// its Data, both behind their length as a uvarint.
	Head int64 `json:"head,omitempty"`
}

func rowsName(epoch uint64) string { return fmt.Sprintf("rows/%d", epoch) }

func copyName(input int) string { return fmt.Sprintf("file/%d", input) }

// Submit copies a run's files into the ring, starts it as a durable run, and returns the ID of its job. Once Submit has returned, the run
// outlives this peer.
func (s *Steps) Submit(ctx context.Context, spec client.MapReduceSpec) (id compute.ID, err error) {
	run, err := s.describe(ctx, &spec)
	if err != nil {
		return id, err
	}
	if err := s.job.RequireFunction(ctx, run.Func); err != nil {
		return id, err
	}
	plan, sizes, err := run.plan(run.sizes(s.Sizes))
	if err != nil {
		return id, err
	}
	planned, err := s.runOfPlan(plan, sizes, "")
	if err != nil {
		return id, err
	}
	in := durableInput{Plan: planned.about(time.Time{})}
	if spec.Part != nil {
		in.Join = spec.Part.Join
	}
	return s.submit(ctx, DurableFunc, in, &durableSpec{Spec: run, Sizes: run.sizes(s.Sizes)}, run.Progress)
}

// SubmitPlan is Submit for a Plan, which must not read a Kept.
func (s *Steps) SubmitPlan(ctx context.Context, plan *Plan) (id compute.ID, err error) {
	if len(plan.Steps) > maxDurableSteps {
		return id, mesh.Usage("a durable plan has up to %d steps, and this one has %d; save a result in between", maxDurableSteps, len(plan.Steps))
	}
	if err := job.CheckOptions(&plan.Job); err != nil { // its submitter may be gone when the first step would be refused
		return id, err
	}
	own := *plan // its inputs are marked when they are copied
	own.Steps = slices.Clone(plan.Steps)
	required := make(map[string]bool)
	for i := range own.Steps {
		step := &own.Steps[i]
		if slices.ContainsFunc(step.Reads, func(r Read) bool { return r.Kept != nil }) {
			return id, mesh.Usage("a durable plan cannot read a result that is kept at this peer, since it may outlive the peer")
		}
		if step.Inputs = slices.Clone(step.Inputs); step.Func != "" && !required[step.Func] && (plan.Job.Require || step.Items == nil) {
			if err := s.job.RequireFunction(ctx, step.Func); err != nil {
				return id, err
			}
			required[step.Func] = true
		}
	}
	run, err := s.runOfPlan(&own, s.Sizes, "")
	if err != nil {
		return id, err
	}
	if b, _ := json.Marshal(run.stats.Steps); len(b)+figuresBytes*len(own.Steps) > maxDurableStats { // it has only texts and numbers
		return id, mesh.Usage("the names of %d steps and their functions are too long for a durable plan; shorten them, or save a result in between", len(own.Steps))
	}
	if code := &own.Job.Code; len(code.Module) > 0 { // the plan names it by its hash
		stored, err := s.job.StoreModule(ctx, *code)
		if err != nil {
			return id, err
		}
		*code = client.Code{Hash: hex.EncodeToString(stored.Module[:])}
	}
	spec := &durableSpec{Plan: &own, Sizes: s.Sizes}
	if plan.Job.Deadline > 0 {
		spec.Deadline = time.Now().Add(plan.Job.Deadline)
	}
	return s.submit(ctx, PlanFunc, durableInput{Plan: run.about(spec.Deadline)}, spec, plan.Progress)
}

// about returns what people see of a durable run, which has not begun.
func (r *Run) about(deadline time.Time) *job.Plan {
	o := &r.options
	about := &job.Plan{Name: r.name, Needs: o.Needs, Where: o.Where, Priority: o.Priority, Verify: o.Verify, Deadline: deadline}
	for _, step := range r.stats.Steps {
		about.Tasks += step.Planned
	}
	return about
}

// inputs returns the inputs of all steps, in their order.
func (d *durableSpec) inputs() (all []*Input) {
	add := func(inputs []Input) {
		for i := range inputs {
			all = append(all, &inputs[i])
		}
	}
	if d.Spec != nil {
		add(d.Spec.Inputs)
		return all
	}
	for i := range d.Plan.Steps {
		add(d.Plan.Steps[i].Inputs)
	}
	return all
}

// submit stores a run in the ring, and starts its job, which has a function and an input.
func (s *Steps) submit(ctx context.Context, function string, in durableInput, spec *durableSpec, progress func(client.MapReduceStats)) (id compute.ID, err error) {
	inputs := spec.inputs()
	for _, input := range inputs {
		input.Copied = input.Source != nil
	}
	b, err := json.Marshal(spec)
	if err != nil {
		return id, err
	}
	if len(b) > maxSpec {
		return id, &client.Error{
			Code:    client.CodeOverloaded,
			Message: fmt.Sprintf("the names of %d inputs and the values in the plan take %d MiB, and a durable run has room for %d", len(inputs), len(b)>>20+1, maxSpec>>20),
			Fix:     "put small files together; save large parameters and lists of rows as tables, and read those",
		}
	}
	id = compute.ID(newRunID())
	defer func() {
		if err != nil {
			s.mesh.Group.Start(func() { s.clean(s.mesh.Ctx, id, "") })
		}
	}()
	expires := time.Now().Add(durable.Retention)
	if err := s.copyFiles(ctx, id, inputs, progress, expires); err != nil {
		return id, err
	}
	if in.Size, err = s.durable.WriteFile(ctx, id, specName, bytes.NewReader(b), expires); err != nil {
		return id, err
	}
	input, err := json.Marshal(in)
	if err != nil {
		return id, err
	}
	return id, s.durable.SubmitLed(ctx, id, function, input, mesh.CallerOf(ctx).ID)
}

// BeginDurable starts a durable run, or finds the one that the spec names, and returns when its rows can be read.
func (s *Steps) BeginDurable(ctx context.Context, spec client.MapReduceSpec) (*StoredRows, error) {
	if spec.Job != "" {
		id, err := job.ParseJob(spec.Job)
		if err != nil {
			return nil, err
		}
		return s.Follow(ctx, id, spec.Progress)
	}
	id, err := s.Submit(ctx, spec)
	if err != nil {
		return nil, err
	}
	if spec.Progress != nil {
		spec.Progress(client.MapReduceStats{Step: "map", Job: id.String()})
	}
	return s.Follow(ctx, id, spec.Progress)
}

// copyFiles copies the inputs that only the caller can read into the ring.
func (s *Steps) copyFiles(ctx context.Context, id compute.ID, inputs []*Input, progress func(client.MapReduceStats), expires time.Time) error {
	var files []int
	copied := int64(0)
	stats := client.MapReduceStats{Step: "copy", Inputs: len(inputs)}
	for i, in := range inputs {
		if stats.Bytes += in.Size; in.Source != nil {
			files, copied = append(files, i), copied+max(in.Size, 0)
		}
	}
	if mesh.CallerOf(ctx).ID != "" && copied > wire.MaxDurableInputs { // a guest must not fill the members' disks
		return client.DurableTooLarge(copied)
	}
	var mu sync.Mutex
	return s.mesh.EachAbreast(ctx, len(files), parallelCopies, func(ctx context.Context, i int) error {
		in := inputs[files[i]]
		reader := newRemote(ctx, s.mesh, in.Size, in.Source.ReadRange)
		defer reader.Close()
		if _, err := s.durable.WriteFile(ctx, id, copyName(files[i]), io.NewSectionReader(reader, 0, in.Size), expires); err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		if stats.Done++; progress != nil {
			progress(stats)
		}
		return nil
	})
}

// copied reads the copy of a file that a durable run has in the ring.
type copied struct {
	jobs *durable.Jobs
	id   compute.ID
	name string
}

// ReadRange implements blocks.Source. If too few replicas answer, the input is not at fault, and the task is retried.
func (c *copied) ReadRange(ctx context.Context, p []byte, at int64) error {
	err := c.jobs.ReadFile(ctx, c.id, c.name, p, at)
	if err != nil && !errors.Is(err, client.ErrNotFound) {
		return fmt.Errorf("%w for now: %w", blocks.ErrGone, err)
	}
	return err
}

// clean removes a durable run's files from the ring, but for the file except. The records of its job stay.
func (s *Steps) clean(ctx context.Context, id compute.ID, except string) {
	err := s.cleanAll(ctx, id, except)
	if err != nil && ctx.Err() == nil {
		s.mesh.Log.Warn("remove the records of a durable run: they expire with the job", "job", id.String(), "err", err)
	}
}

func (s *Steps) cleanAll(ctx context.Context, id compute.ID, except string) error {
	const page = 128
	prefix := durable.RegisterKey(id) + "/"
	keys := s.kv.NewKeyIterator(prefix, "", page).InBank(0) // bank 0 holds the system's records
	for more := true; more; {
		var names []string
		for len(names) < page && more {
			var key store.Entry
			var err error
			if key, more, err = keys.Next(ctx); err != nil {
				return err
			}
			name := strings.TrimPrefix(key.Key, prefix)
			if more && isOfRun(name) && (except == "" || !strings.HasPrefix(name, except+"/")) {
				names = append(names, name)
			}
		}
		err := s.mesh.Each(ctx, len(names), func(ctx context.Context, i int) error { return s.durable.Remove(ctx, id, names[i]) })
		if err != nil {
			return err
		}
	}
	return nil
}

// isOfRun reports whether a record of a job was written by this package.
func isOfRun(name string) bool {
	kind, _, _ := strings.Cut(name, "/")
	switch kind {
	case specName, "file", "rows", "blocks", "head", "saved":
		return true
	}
	return false
}

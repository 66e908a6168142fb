package steps

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/compute/shuffle"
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
	DurableFunc = "mapreduce-durable/v1"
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
}

// durableSpec is the content of the file specName, as JSON: add fields, never rename one.
type durableSpec struct {
	Spec  *Spec `json:"spec"`
	Sizes Sizes `json:"sizes"` // all owners must split the inputs the same way
}

// durableOutput is the output of the job of a durable run, as JSON: add fields, never rename one.
type durableOutput struct {
	Rows  int64                 `json:"rows"`
	Bytes int64                 `json:"bytes"` // of the file that has the rows
	Epoch uint64                `json:"epoch"` // of the owner that wrote it
	Stats client.MapReduceStats `json:"stats"`
}

func rowsName(epoch uint64) string { return fmt.Sprintf("rows/%d", epoch) }

func copyName(input int) string { return fmt.Sprintf("file/%d", input) }

// Leader leads the durable runs whose jobs this peer owns.
type Leader struct {
	steps *Steps
	room  chan struct{} // holds a token for each run that this peer leads

	mu   sync.Mutex
	runs map[compute.ID]*ledRun
}

// ledRun is a durable run that this peer owns.
type ledRun struct {
	*Run
	ready bool               // the run has begun, or was taken over from an earlier owner
	stop  context.CancelFunc // stops the saving of its journal; set once it is ready
}

var _ durable.Leader = (*Leader)(nil)

// NewLeader returns the Leader of a peer.
func NewLeader(s *Steps) *Leader {
	return &Leader{steps: s, room: make(chan struct{}, maxLed), runs: make(map[compute.ID]*ledRun)}
}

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
	if _, err := s.newRun(run, s.Sizes); err != nil { // it refuses a run that would have too many tasks
		return id, err
	}
	rand.Read(id[:]) // it does not fail
	defer func() {
		if err != nil {
			s.mesh.Group.Start(func() { s.clean(s.mesh.Ctx, id, "") })
		}
	}()
	expires := time.Now().Add(durable.Retention)
	if err := s.copyFiles(ctx, id, run, expires); err != nil {
		return id, err
	}
	b, err := json.Marshal(durableSpec{Spec: run, Sizes: s.Sizes})
	if err != nil {
		return id, err
	}
	if len(b) > maxSpec {
		return id, &client.Error{
			Code: client.CodeOverloaded, Message: fmt.Sprintf("mapreduce: the names of %d inputs take %d MiB, and a durable run has room for %d", len(run.Inputs), len(b)>>20, maxSpec>>20),
			Fix: "put small files together, or read them in several runs",
		}
	}
	size, err := s.durable.WriteFile(ctx, id, specName, bytes.NewReader(b), expires)
	if err != nil {
		return id, err
	}
	in := durableInput{Size: size}
	if spec.Part != nil {
		in.Join = spec.Part.Join
	}
	input, err := json.Marshal(in)
	if err != nil {
		return id, err
	}
	return id, s.durable.SubmitLed(ctx, id, DurableFunc, input, run.By)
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
func (s *Steps) copyFiles(ctx context.Context, id compute.ID, run *Spec, expires time.Time) error {
	var files []int
	copied := int64(0)
	stats := client.MapReduceStats{Step: "copy", Inputs: len(run.Inputs)}
	for i := range run.Inputs {
		if stats.Bytes += run.Inputs[i].Size; run.Inputs[i].Source != nil {
			files, copied = append(files, i), copied+max(run.Inputs[i].Size, 0)
		}
	}
	if run.By != "" && copied > wire.MaxDurableInputs { // a guest must not fill the members' disks
		return client.DurableTooLarge(copied)
	}
	var mu sync.Mutex
	return s.mesh.EachAbreast(ctx, len(files), parallelCopies, func(ctx context.Context, i int) error {
		in := &run.Inputs[files[i]]
		reader := newRemote(ctx, s.mesh, in.Size, in.Source.ReadRange)
		defer reader.Close()
		if _, err := s.durable.WriteFile(ctx, id, copyName(files[i]), io.NewSectionReader(reader, 0, in.Size), expires); err != nil {
			return err
		}
		in.Copied = true
		mu.Lock()
		defer mu.Unlock()
		if stats.Done++; run.Progress != nil {
			run.Progress(stats)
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

// Lead implements durable.Leader.
func (l *Leader) Lead(ctx context.Context, j durable.Led) ([]byte, error) {
	select {
	case l.room <- struct{}{}:
		defer func() { <-l.room }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	l.mu.Lock()
	r := l.runs[j.ID]
	l.mu.Unlock()
	if r == nil {
		run, err := l.steps.readRun(ctx, j)
		if err != nil {
			return nil, err
		}
		r = &ledRun{Run: run}
		l.mu.Lock()
		l.runs[j.ID] = r
		l.mu.Unlock()
	}
	// After a temporary failure of the ring, this peer continues from its state in memory.
	if err := l.prepare(ctx, r); err != nil {
		return nil, err
	}
	if err := r.work(ctx); err != nil {
		return nil, err
	}
	r.shown = false // rows of an earlier attempt do not count
	rows := newRowReader(r.Rows(ctx))
	defer rows.close()
	size, err := l.steps.durable.WriteFile(ctx, j.ID, rowsName(j.Epoch), rows, j.Expires)
	if err != nil {
		return nil, err
	}
	out := durableOutput{Rows: rows.rows, Bytes: size, Epoch: j.Epoch, Stats: r.stats}
	out.Stats.Job = j.ID.String()
	return json.Marshal(&out)
}

// readRun loads a durable run from its spec in the ring.
func (s *Steps) readRun(ctx context.Context, j durable.Led) (*Run, error) {
	var in durableInput
	if err := json.Unmarshal(j.Input, &in); err != nil || in.Size < 1 || in.Size > maxSpec {
		return nil, mesh.Usage("this function does the work of durable runs, and cannot be submitted alone: peer mapreduce --durable")
	}
	b := make([]byte, in.Size)
	if err := s.durable.ReadFile(ctx, j.ID, specName, b, 0); err != nil {
		return nil, err
	}
	var spec durableSpec
	if err := json.Unmarshal(b, &spec); err != nil || spec.Spec == nil || spec.Sizes.Part < 1 || spec.Spec.Parts < 0 || spec.Spec.Parts > shuffle.MaxParts {
		return nil, fmt.Errorf("read a durable run: %w", errors.Join(err, errTask))
	}
	for i := range spec.Spec.Inputs {
		if input := &spec.Spec.Inputs[i]; input.Copied {
			input.Source = &copied{s.durable, j.ID, copyName(i)}
		}
	}
	spec.Spec.By = j.By
	r, err := s.newRun(spec.Spec, spec.Sizes)
	if err != nil {
		return nil, err
	}
	r.journal = &journal{steps: s, job: j}
	return r, nil
}

// prepare makes this peer the owner of a durable run's blocks, once. It can be called again after an error.
func (l *Leader) prepare(ctx context.Context, r *ledRun) error {
	if r.ready {
		return nil
	}
	held, log := l.steps.blocks, r.journal
	if r.id == (wire.RunID{}) {
		head, err := l.steps.readHead(ctx, log.job.ID, log.job.Epoch)
		if err != nil {
			return err
		}
		log.head = head
		if len(head.Run) == len(r.id) {
			id := wire.RunID(head.Run)
			held.Take(id)
			r.begun(id)
		} else {
			r.begun(held.Begin())
		}
	}
	if err := r.resume(ctx, &log.head); err != nil {
		return err
	}
	log.head.Run, log.dirty = r.id[:], true
	// Save the run's ID before any block exists, so that the next owner can take all blocks over.
	if err := log.save(ctx); err != nil {
		return err
	}
	ctx, r.stop = context.WithCancel(l.steps.mesh.Ctx)
	l.steps.mesh.Group.Start(func() { log.keep(ctx) })
	r.ready = true
	return nil
}

// Ended implements durable.Leader.
func (l *Leader) Ended(ctx context.Context, j durable.Led, done bool) {
	rows := ""
	if done {
		rows = rowsName(j.Epoch)
	}
	if r := l.take(j.ID); r != nil {
		r.Close()
	}
	l.steps.clean(ctx, j.ID, rows)
	// A write in flight may land after that cleanup, so clean again later.
	l.steps.mesh.Group.Start(func() {
		if mesh.Sleep(l.steps.mesh.Ctx, mesh.OpTimeout+time.Second) {
			l.steps.clean(l.steps.mesh.Ctx, j.ID, rows)
		}
	})
}

// Replaced implements durable.Leader.
func (l *Leader) Replaced(j durable.Led, next chord.PeerID) {
	if r := l.take(j.ID); r != nil {
		l.steps.blocks.Release(r.id, next)
	}
}

// take removes a run that this peer no longer leads, and returns it.
func (l *Leader) take(id compute.ID) *ledRun {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.runs[id]
	if delete(l.runs, id); r != nil && r.stop != nil {
		r.stop()
	}
	return r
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
	case specName, "file", "rows", "blocks", "head":
		return true
	}
	return false
}

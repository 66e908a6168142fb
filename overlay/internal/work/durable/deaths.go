package durable

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

const (
	// maxSuspects bounds the tasks in the record of deaths. Those that run here come first, then those with the most deaths.
	maxSuspects = 128
	// maxLookBack is how many earlier epochs a new owner searches for that record. An owner may have written none.
	maxLookBack = 64
	// ownerKey names no task. Under it the record has the death of its writer, which the next owner counts for all tasks that the
	// record does not name.
	ownerKey = math.MaxUint64
)

// deaths is what an owner knows of the tasks that may have ended their peers. Package compute has the protocol.
type deaths struct {
	epoch  uint64        // of this owner
	before chord.PeerID  // the owner before it
	wake   chan struct{} // holds a token when the scheduler has something to record

	turn    chan struct{}              // whoever has put a token into it may use the fields below
	past    map[uint64][]compute.Death // as the earlier owners left them; nil: not read yet
	runs    []watchedRun               // in the order of their submission
	session uint64                     // see compute.Past.Session
	own     []compute.Suspect          // the entry under ownerKey; the first owner needs none
	written []byte                     // the record as the next owner would find it
}

// watchedRun is a job of the scheduler's that has tasks of the durable job, with the suspects that it last had.
type watchedRun struct {
	id       compute.ID
	suspects []compute.Suspect
}

// deathsName names the record of an owner, behind the ID of its job.
func deathsName(epoch uint64) string { return fmt.Sprintf("deaths/%d", epoch) }

// take waits for the turn. The caller must give it back.
func (d *deaths) take(ctx context.Context) error {
	select {
	case d.turn <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// ledKey is the key under which the context of a Leader has its Job.
type ledKey struct{}

// numbersKey is the key under which a context has the numbers of WithNumbers.
type numbersKey struct{}

// WithNumbers returns a context for SubmitStep that has the number of each task in its step. All owners must number the tasks alike.
func WithNumbers(ctx context.Context, numbers []int) context.Context {
	return context.WithValue(ctx, numbersKey{}, numbers)
}

// SubmitStep calls submit, which gives spec to the scheduler. If ctx comes from that of a Leader by WithNumbers, the deaths of the job's
// tasks count across the owners of the led job. A task is known by the name of its step and by its number.
func SubmitStep(ctx context.Context, spec *compute.Spec, submit func() (compute.ID, error)) (compute.ID, error) {
	j, _ := ctx.Value(ledKey{}).(*Job)
	numbers, _ := ctx.Value(numbersKey{}).([]int)
	if j == nil || len(numbers) != len(spec.Inputs) {
		return submit()
	}
	step := uint64(crc32.ChecksumIEEE([]byte(spec.Step))) << 32
	keys := make([]uint64, len(numbers))
	for i, n := range numbers {
		keys[i] = step | uint64(n)
	}
	return j.submitWatched(ctx, spec, keys, submit)
}

// submitWatched adds what earlier owners knew to spec, calls submit, and keeps the suspects of the new job on record from then on.
func (j *Job) submitWatched(ctx context.Context, spec *compute.Spec, keys []uint64, submit func() (compute.ID, error)) (id compute.ID, err error) {
	d := &j.deaths
	if err := d.take(ctx); err != nil {
		return id, err
	}
	defer func() { <-d.turn }()
	if d.past == nil {
		if d.past, err = j.readDeaths(ctx); err != nil {
			return id, err
		}
		j.noteOwners()
		d.written = wire.AppendDeaths(nil, d.record(true))
	}
	spec.Past = &compute.Past{Owners: int(d.epoch - 1), Owner: d.before, Session: d.session, Keys: keys, Deaths: make(map[uint64][]compute.Death)}
	for _, s := range d.record(false) {
		spec.Past.Deaths[s.Key] = s.Deaths
	}
	if id, err = submit(); err != nil {
		return id, err
	}
	d.runs = append(d.runs, watchedRun{id: id})
	mesh.Signal(d.wake)
	return id, nil
}

// noteOwners finds a time at which the owner before this one was alive, and prepares the same for the next one. The caller has the turn.
func (j *Job) noteOwners() {
	d := &j.deaths
	switch last := d.past[ownerKey]; {
	case d.epoch == 1:
		return
	case d.epoch == 2:
		d.session = uint64(j.spec.Submitted.UnixNano())
	case len(last) == 1 && last[0].Peer == d.before:
		d.session = last[0].Session
	}
	delete(d.past, ownerKey)
	d.own = []compute.Suspect{{Key: ownerKey, Deaths: []compute.Death{{Peer: j.jobs.mesh.Self.Peer, Session: uint64(time.Now().UnixNano())}}}}
}

// readDeaths reads the latest record that an earlier owner has written.
func (j *Job) readDeaths(ctx context.Context) (map[uint64][]compute.Death, error) {
	for epoch := j.deaths.epoch - 1; epoch > 0 && j.deaths.epoch-epoch <= maxLookBack; epoch-- {
		b, err := j.jobs.get(ctx, j.ID, deathsName(epoch), store.LevelQuorum)
		if errors.Is(err, client.ErrNotFound) {
			continue
		}
		if err != nil {
			return nil, err
		}
		past, err := wire.ParseDeaths(b)
		if err == nil {
			return past, nil
		}
		// The job can go on without it. At worst a task ends some more peers.
		j.jobs.mesh.Log.Warn("read which tasks of a durable job have ended peers", "job", j.ID.String(), "err", err)
	}
	return make(map[uint64][]compute.Death), nil
}

// record returns the suspects of all runs and of the earlier owners. If ends is set, it is what holds should this peer end now.
func (d *deaths) record(ends bool) []compute.Suspect {
	all := make(map[uint64]compute.Suspect)
	for key, deaths := range d.past {
		all[key] = compute.Suspect{Key: key, Deaths: deaths}
	}
	for _, run := range d.runs {
		for _, s := range run.suspects {
			if s.Here && !ends {
				s = spared(s)
			}
			all[s.Key] = s
		}
	}
	list := slices.DeleteFunc(slices.Collect(maps.Values(all)), func(s compute.Suspect) bool { return len(s.Deaths) == 0 })
	slices.SortFunc(list, func(a, b compute.Suspect) int {
		switch {
		case a.Here == b.Here:
			return cmp.Or(cmp.Compare(len(b.Deaths), len(a.Deaths)), cmp.Compare(a.Key, b.Key))
		case a.Here:
			return -1
		}
		return 1
	})
	return list[:min(len(list), maxSuspects)]
}

// spared returns a suspect without the death that this peer has not died.
func spared(s compute.Suspect) compute.Suspect {
	if s.Here {
		s.Deaths, s.Here = s.Deaths[:len(s.Deaths)-1], false
	}
	return s
}

// keepDeaths keeps the record up to date until ctx ends.
func (j *Job) keepDeaths(ctx context.Context) {
	var due <-chan time.Time
	for {
		select {
		case <-j.deaths.wake:
		case <-due:
		case <-ctx.Done():
			return
		}
		again, err := j.saveDeaths(ctx)
		if err != nil {
			j.jobs.mesh.Log.Debug("store the suspects of a durable job", "job", j.ID.String(), "err", err)
			again = askEvery
		}
		if due = nil; again > 0 {
			due = time.After(again)
		}
	}
}

// saveDeaths writes the record if it has changed, and lets the runs begin that have waited for that. It returns when it is due again,
// 0 if only after a change.
func (j *Job) saveDeaths(ctx context.Context) (again time.Duration, err error) {
	d := &j.deaths
	if err := d.take(ctx); err != nil {
		return 0, err
	}
	defer func() { <-d.turn }()
	if len(d.runs) == 0 {
		return 0, nil
	}
	// The look may still happen after an error, so it changes copies.
	runs, versions, next := slices.Clone(d.runs), make([]uint64, len(d.runs)), make([]time.Duration, len(d.runs))
	err = j.jobs.tasks.Look(ctx, func(core *compute.Scheduler) {
		for i := range runs {
			runs[i].suspects, versions[i], next[i] = core.Suspects(time.Now(), runs[i].id)
		}
	})
	if err != nil {
		return 0, err
	}
	d.runs = runs
	if record := wire.AppendDeaths(nil, append(d.record(true), d.own...)); !bytes.Equal(record, d.written) {
		d.written = nil // a write that fails may have its effect all the same
		if err := j.put(ctx, deathsName(d.epoch), record); err != nil {
			return 0, err
		}
		d.written = record
	}
	for i, run := range runs {
		if next[i] == 0 {
			continue // no suspect of this run is here
		}
		again = min(cmp.Or(again, next[i]), next[i])
		if err := j.jobs.tasks.Saved(ctx, run.id, versions[i]); err != nil {
			return 0, err
		}
	}
	return again, nil
}

// ownedJobs returns the jobs at which this peer works.
func (js *Jobs) ownedJobs() []*Job {
	js.mu.Lock()
	defer js.mu.Unlock()
	return slices.DeleteFunc(slices.Collect(maps.Values(js.owned)), func(j *Job) bool { return j == nil })
}

// SuspectsChanged has the records of deaths brought up to date. The scheduler's goroutine calls it, so it does not block.
func (js *Jobs) SuspectsChanged() {
	for _, j := range js.ownedJobs() {
		mesh.Signal(j.deaths.wake)
	}
}

// Stopping strikes the deaths out that were recorded in advance. Call it once the scheduler drains, so that an orderly stop of this peer
// is blamed on no task.
func (js *Jobs) Stopping(ctx context.Context) {
	for _, j := range js.ownedJobs() {
		if _, err := j.saveDeaths(ctx); err != nil {
			js.mesh.Log.Debug("store the suspects of a durable job", "job", j.ID.String(), "err", err)
		}
	}
}

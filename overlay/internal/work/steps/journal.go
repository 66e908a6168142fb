package steps

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/overlay/internal/work/durable"
)

const (
	// saveEvery is how often the owner of a durable run saves its journal, if that has changed.
	saveEvery = time.Second
	// The head lists all files of entries, and has to fit into one record for as long as a run takes. So each mergedFiles files are
	// written once more as one, unless they have more than mergedBytes.
	mergedFiles, mergedBytes = 256, 32 << 20
)

// journal records the valid blocks of a durable run, so that another owner can continue with them. Entries are saved in order, so the ring
// always holds a past state of the run. Each record's name includes the owner's epoch, so a replaced owner cannot overwrite what its successor
// saved.
//
// A run that is not durable has a nil journal, whose methods do nothing.
type journal struct {
	steps *Steps
	job   durable.Led

	mu    sync.Mutex
	new   []entry // not saved yet
	head  journalHead
	dirty bool // the head has changed

	files int // files that this owner began to write; numbers the next one
	tail  tail
}

// tail is what the last files of a journal's head have, which were not merged yet.
type tail struct {
	entries []entry
	files   int
	bytes   int64
}

// entry names the valid block of a task, or says something of a whole step. It is stored as JSON: add fields, never rename one.
type entry struct {
	Reduce bool   `json:"reduce,omitempty"` // in place of Step, see older.go
	Step   int    `json:"step,omitempty"`
	Task   int    `json:"task"`
	Peer   []byte `json:"peer,omitempty"` // empty: no peer has a valid block of the task
	Block  []byte `json:"block,omitempty"`
	Index  []byte `json:"index,omitempty"`

	Inline bool               `json:"inline,omitempty"`
	Data   []byte             `json:"data,omitempty"`
	Failed bool               `json:"failed,omitempty"`
	Note   []byte             `json:"note,omitempty"`
	MS     float64            `json:"ms,omitempty"`
	Result *client.TaskResult `json:"result,omitempty"`

	// An entry with one of these is about its step.
	Shares []share `json:"shares,omitempty"`
	Saved  uint64  `json:"saved,omitempty"` // the epoch of the owner that has saved the step's blocks in the ring
}

// journalHead lists the saved files of entries. It is stored as JSON.
type journalHead struct {
	Run   []byte                `json:"run"`             // wire.RunID
	Saved []savedEntries        `json:"saved,omitempty"` // in their order
	Stats client.MapReduceStats `json:"stats"`
}

// savedEntries names a file with entries.
type savedEntries struct {
	Name string `json:"name"`
	Size int64  `json:"size"`
}

func headName(epoch uint64) string { return fmt.Sprintf("head/%d", epoch) }

// add records an entry of a stage.
func (j *journal) add(s *stage, e entry) {
	if e.Step = s.number; s.older {
		e.older()
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.new = append(j.new, e)
}

// done records the valid block of a task.
func (j *journal) done(s *stage, task int, w *written) {
	if j == nil {
		return
	}
	e := entry{Task: task, Block: w.block, Index: w.index.AppendTo(nil), Inline: w.inline, Data: w.data, Failed: w.failed(), Note: w.note, MS: w.ms, Result: w.result}
	if len(w.holders) > 0 {
		e.Peer = []byte(w.holders[0])
	}
	j.add(s, e)
}

// spoiled records that the block of a task is no longer valid.
func (j *journal) spoiled(s *stage, task int) {
	if j != nil {
		j.add(s, entry{Task: task})
	}
}

// divided records the shares of a stage.
func (j *journal) divided(s *stage) {
	if j != nil && len(s.shares) > 0 {
		j.add(s, entry{Shares: s.shares})
	}
}

// saved records that the ring has all blocks of a stage.
func (j *journal) saved(s *stage) { j.add(s, entry{Saved: j.job.Epoch}) }

// progress records the run's statistics.
func (j *journal) progress(s client.MapReduceStats) {
	if j == nil {
		return
	}
	s.Job, s.Jobs = j.job.ID.String(), slices.Clone(s.Jobs)
	j.mu.Lock()
	defer j.mu.Unlock()
	j.head.Stats, j.dirty = s, true
}

// step registers a job as a step of the run, until ended is called.
func (j *journal) step(id compute.ID) (ended func()) {
	if j == nil {
		return func() {}
	}
	j.steps.durable.AddStep(j.job.ID, id)
	return func() { j.steps.durable.RemoveStep(id) }
}

// holds is called when a peer first reports a block. It tells the peer who owns the run, since the peer may still know an earlier owner.
func (j *journal) holds(id wire.RunID, peer chord.PeerID) {
	if j == nil || j.job.Epoch == 1 {
		return
	}
	if _, err := j.steps.blocks.TakeFrom(j.steps.mesh.Ctx, id, peer); err != nil {
		j.steps.mesh.Log.Debug("tell of the owner of a run", "peer", j.steps.mesh.FormatID(peer), "err", err)
	}
}

// keep saves the journal periodically, until ctx ends.
func (j *journal) keep(ctx context.Context) {
	for mesh.Sleep(ctx, saveEvery) {
		if err := j.save(ctx); err != nil && ctx.Err() == nil {
			j.steps.mesh.Log.Warn("save the state of a durable run", "job", j.job.ID.String(), "err", err)
		}
	}
}

// save writes the unsaved entries and the head. Only one goroutine may call it.
func (j *journal) save(ctx context.Context) error {
	j.mu.Lock()
	entries, head, dirty := j.new, j.head, j.dirty
	j.new, j.dirty = nil, false
	j.mu.Unlock()
	if len(entries) == 0 && !dirty {
		return nil
	}
	err := j.write(ctx, entries, &head)
	j.mu.Lock()
	defer j.mu.Unlock()
	if err != nil {
		j.new, j.dirty = append(entries, j.new...), true
		return err
	}
	j.head.Saved = head.Saved
	return nil
}

// write writes entries, and then a head that names them.
func (j *journal) write(ctx context.Context, entries []entry, head *journalHead) error {
	jobs, next := j.steps.durable, j.tail
	if len(entries) > 0 {
		next.entries, next.files = append(next.entries, entries...), next.files+1
		if head.Saved = slices.Clip(head.Saved); next.files == mergedFiles {
			entries, head.Saved = next.entries, slices.Clip(head.Saved[:len(head.Saved)-j.tail.files])
		}
		b, err := json.Marshal(entries)
		if err != nil {
			return err
		}
		j.files++
		file := savedEntries{Name: fmt.Sprintf("blocks/%d.%d", j.job.Epoch, j.files)}
		if file.Size, err = jobs.WriteFile(ctx, j.job.ID, file.Name, bytes.NewReader(b), j.job.Expires); err != nil {
			return err
		}
		head.Saved = append(head.Saved, file)
		if next.bytes += file.Size; next.files == mergedFiles || next.bytes > mergedBytes {
			next = tail{}
		}
	}
	b, err := json.Marshal(head)
	if err == nil {
		err = jobs.Put(ctx, j.job.ID, headName(j.job.Epoch), b, j.job.Expires)
	}
	if err == nil {
		j.tail = next
	}
	return err
}

// readHead returns the latest head that was saved in the given epoch or before. Its Run is nil if there is none.
func (s *Steps) readHead(ctx context.Context, id compute.ID, epoch uint64) (head journalHead, err error) {
	for ; epoch > 0; epoch-- {
		b, err := s.durable.Get(ctx, id, headName(epoch))
		if errors.Is(err, client.ErrNotFound) {
			continue // that owner was lost before it saved anything
		}
		if err != nil {
			return head, err
		}
		return head, json.Unmarshal(b, &head)
	}
	return head, nil
}

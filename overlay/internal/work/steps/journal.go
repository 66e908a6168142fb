package steps

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/compute/shuffle"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/overlay/internal/work/durable"
)

// saveEvery is how often the owner of a durable run saves its journal, if that has changed.
const saveEvery = time.Second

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
}

// entry names the valid block of a task. It is stored as JSON: add fields, never rename one.
type entry struct {
	Reduce bool   `json:"reduce,omitempty"` // it is a reduce task
	Task   int    `json:"task"`
	Peer   []byte `json:"peer,omitempty"` // empty: the task's block is no longer valid
	Block  []byte `json:"block,omitempty"`
	Index  []byte `json:"index,omitempty"`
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

// done records the valid block of a task. A nil w invalidates the previous one.
func (j *journal) done(reduce bool, task int, w *written) {
	if j == nil {
		return
	}
	e := entry{Reduce: reduce, Task: task}
	if w != nil {
		e.Peer, e.Block, e.Index = []byte(w.peer), w.block, w.index.AppendTo(nil)
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.new = append(j.new, e)
}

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
	jobs := j.steps.durable
	if len(entries) > 0 {
		b, err := json.Marshal(entries)
		if err != nil {
			return err
		}
		j.files++
		file := savedEntries{Name: fmt.Sprintf("blocks/%d.%d", j.job.Epoch, j.files)}
		if file.Size, err = jobs.WriteFile(ctx, j.job.ID, file.Name, bytes.NewReader(b), j.job.Expires); err != nil {
			return err
		}
		head.Saved = append(slices.Clip(head.Saved), file)
	}
	b, err := json.Marshal(head)
	if err != nil {
		return err
	}
	return jobs.Put(ctx, j.job.ID, headName(j.job.Epoch), b, j.job.Expires)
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

// resume replays an earlier owner's journal, and takes over the blocks that still exist.
func (r *Run) resume(ctx context.Context, head *journalHead) error {
	saved := make([][]entry, len(head.Saved))
	err := r.steps.mesh.Each(ctx, len(saved), func(ctx context.Context, i int) error {
		file := r.steps.openFile(ctx, r.journal.job.ID, head.Saved[i].Name, head.Saved[i].Size)
		defer file.Close()
		b, err := io.ReadAll(io.NewSectionReader(file, 0, head.Saved[i].Size)) // allocates only for bytes that exist
		if err != nil {
			return err
		}
		return json.Unmarshal(b, &saved[i])
	})
	if err != nil {
		return err
	}
	for _, entries := range saved {
		for i := range entries {
			if err := r.replay(&entries[i]); err != nil {
				return err
			}
		}
	}
	before := &head.Stats
	r.stats.Again, r.stats.Moved, r.stats.Jobs = before.Again, before.Moved, before.Jobs
	r.stats.Steps, r.stats.MedianRecords = before.Steps, before.MedianRecords
	r.forgetLost()
	holders := make(map[chord.PeerID]bool)
	for _, all := range [][]written{r.maps, r.reduces} {
		for i := range all {
			if all[i].peer != "" {
				holders[all[i].peer] = false
			}
		}
	}
	r.takeBlocks(ctx, holders)
	for _, all := range [][]written{r.maps, r.reduces} {
		for i := range all {
			if !holders[all[i].peer] {
				all[i].peer = ""
			}
		}
	}
	return nil
}

// takeBlocks tells the holders of blocks who the owner is, and notes which of them still have some.
func (r *Run) takeBlocks(ctx context.Context, holders map[chord.PeerID]bool) {
	peers := make([]chord.PeerID, 0, len(holders))
	for peer := range holders {
		peers = append(peers, peer)
	}
	has := make([]bool, len(peers))
	_ = r.steps.mesh.Each(ctx, len(peers), func(ctx context.Context, i int) (err error) {
		if has[i], err = r.steps.blocks.TakeFrom(ctx, r.id, peers[i]); err != nil {
			r.steps.mesh.Log.Debug("take blocks over", "peer", r.steps.mesh.FormatID(peers[i]), "err", err)
		}
		return nil // the tasks of its blocks run again
	})
	for i, peer := range peers {
		holders[peer] = has[i]
		if has[i] {
			r.peers[peer] = true
		}
	}
}

// replay applies an entry of the journal.
func (r *Run) replay(e *entry) error {
	all, parts := r.maps, r.parts
	if e.Reduce {
		all, parts = r.reduces, 1
	}
	if e.Task < 0 || e.Task >= len(all) {
		return fmt.Errorf("a durable run of %d tasks has saved one with number %d", len(all), e.Task)
	}
	if len(e.Peer) == 0 {
		all[e.Task].peer = ""
		return nil
	}
	index, err := shuffle.DecodeIndex(e.Index)
	if err != nil || len(index) != parts || len(e.Block) != len(wire.BlockName{}) {
		return fmt.Errorf("a durable run has saved a block that none of its tasks can have written: %w", errors.Join(errTask, err))
	}
	w := written{peer: chord.PeerID(e.Peer), block: e.Block, index: index}
	for i := range index {
		w.sums = append(w.sums, index[i].Sum)
	}
	all[e.Task] = w
	return nil
}

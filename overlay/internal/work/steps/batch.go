package steps

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/compute/shuffle"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
)

const (
	// maxInline is the largest block that travels in the result of its task. All those of a step have up to inlineOfStep bytes.
	maxInline    = 32 << 10
	inlineOfStep = 64 << 20
	// maxCarried is how many bytes of inline blocks travel in the input of a task, and carriedOfJob in all inputs of a job. Tasks fetch the
	// rest from the owner.
	maxCarried   = 64 << 10
	carriedOfJob = 8 << 20
)

// batch is some tasks of a stage that run as one job of the scheduler.
type batch struct {
	stage   *stage
	spoiled int    // of the stage, when the tasks were made
	reads   []edge // of the stage, then
	list    []int  // numbers of the tasks in the stage
	tasks   []task
	near    [][]chord.PeerID // of each task; nil: any peer will do
	again   bool             // all of them have run before
	done    int              // tasks whose results were taken in
}

// newBatch describes the tasks that are missing among those with some numbers. It returns nil if there are none, or if a block is
// missing that they read.
func (r *Run) newBatch(s *stage, numbers []int) *batch {
	gone := r.steps.gone()
	r.steps.graph.Lock()
	defer r.steps.graph.Unlock()
	if list := s.missing(numbers, gone); len(list) == 0 || !s.ready(list, gone) {
		return nil
	}
	for _, e := range s.reads {
		r.findHeaviestJoinKey(e.from.tasks)
	}
	if s.shareHeavy() {
		r.journal.divided(s)
		r.change(s, func(row *client.StepStats) { row.Planned = len(s.tasks) })
		if s == r.last {
			r.stats.Reduces = len(s.tasks)
		}
	}
	r.steps.use(s)
	b := &batch{stage: s, spoiled: s.spoiled, reads: s.reads, list: s.missing(numbers, gone), again: true}
	for _, e := range s.reads {
		r.steps.use(e.from)
	}
	for _, i := range b.list {
		b.again = b.again && s.tasks[i].ran
		b.add(i, r.steps.mesh.Self.Peer, r.options.Verify > 1)
	}
	return b
}

// add describes a task, with the places of all blocks that it reads.
func (b *batch) add(i int, owner chord.PeerID, verified bool) {
	s := b.stage
	step := &stepTask{Number: s.partOf(i), Parts: s.Parts, Inline: min(maxInline, inlineOfStep/len(s.tasks)), Pieces: s.shared, Sorted: s.Sorted}
	if i >= s.width {
		step.Share = i
	}
	if s.pieces != nil {
		step.Pieces = slices.Concat(s.pieces[step.Number], s.shared)
	}
	if s.Items != nil {
		step.Item = s.Items[step.Number]
	}
	var near []chord.PeerID
	var largest int64
	room := b.room()
	known := make(map[chord.PeerID]int)
	for read, e := range s.reads {
		from := taskRead{Run: e.from.space.id[:], Whole: e.how != ByPart}
		s.eachBlock(i, read, func(task int, w *written, p *shuffle.Part) {
			peer := owner
			if len(w.holders) > 0 {
				peer = w.holders[0]
			}
			at, ok := known[peer]
			if !ok {
				at = len(step.Peers)
				known[peer], step.Peers = at, append(step.Peers, []byte(peer))
			}
			x := blockRange{Task: task, Peer: at, Name: w.block, At: p.Offset, Size: p.Length, Sum: p.Sum[:], Rows: p.Records}
			if w.inline && p.Length <= room {
				x.Data, room = w.data[p.Offset:p.Offset+p.Length], room-p.Length
			}
			if e.how == ByTask && p.Length > largest && len(w.holders) > 0 {
				near, largest = w.holders, p.Length
			}
			from.Blocks = append(from.Blocks, x)
		})
		step.Reads = append(step.Reads, from)
	}
	if near != nil && !verified {
		if b.near == nil {
			b.near = make([][]chord.PeerID, len(b.list))
		}
		b.near[len(b.tasks)] = near
	}
	b.tasks = append(b.tasks, task{Run: s.space.id[:], Owner: []byte(owner), Params: s.Params, Step: step, Verified: verified})
}

// room returns how many bytes of inline blocks the input of each task may carry. The places of very many blocks fill an input alone.
func (b *batch) room() int64 {
	if b.stage.blocksRead() > maxMaps/2 {
		return 0
	}
	return int64(min(maxCarried, carriedOfJob/len(b.list)))
}

// runBatch runs a batch, and takes in each result as it comes.
func (r *Run) runBatch(ctx context.Context, b *batch) (err error) {
	s := b.stage
	r.enter(s.Name)
	spec, err := r.jobOf(ctx, b)
	if err != nil || len(spec.Inputs) == 0 {
		return err
	}
	id, err := r.job.Submit(ctx, spec, b.list, b.near, s.Plain)
	if err != nil {
		return err
	}
	defer r.journal.step(id)()
	defer func() {
		if err != nil {
			_ = r.steps.job.CancelJob(context.WithoutCancel(ctx), id.String()) // it may have ended
		}
	}()
	r.stats.Jobs = append(r.stats.Jobs, id.String())
	began, before := time.Now(), 0.0
	r.change(s, func(row *client.StepStats) { row.Job, before = id.String(), row.MS })
	r.progress()
	for res, err := range client.Results(ctx, client.ResultsQuery{ID: id.String()}, r.results) {
		if err != nil && !r.tolerates(s, &res) {
			return r.failed(s, &res, err)
		}
		r.change(s, func(row *client.StepStats) { row.MS = before + float64(time.Since(began).Microseconds())/1000 })
		if err := r.take(b, res.Index, &res); err != nil {
			return err
		}
	}
	return nil
}

// jobOf returns the job of a batch.
func (r *Run) jobOf(ctx context.Context, b *batch) (client.JobSpec, error) {
	spec := r.options
	spec.Inputs, spec.Each, spec.Durable, spec.Step = nil, "", false, b.stage.Name
	spec.Require = r.journal == nil && (spec.Require || b.stage.Items == nil) // a durable run was checked at Submit; later it waits for the function
	if !r.deadline.IsZero() {
		spec.Deadline = max(time.Until(r.deadline), 1)
	}
	if b.again && b.stage.Items != nil { // the reader of outputs waits for it, and many tasks may be in the queue
		spec.Priority = min(spec.Priority+1, compute.MaxPriority)
	}
	if b.stage.Plain {
		err := r.plainInputs(ctx, b, &spec)
		return spec, err
	}
	spec.Code, spec.Keys, spec.Grant = client.Code{Func: b.stage.Func}, false, ""
	for i := range b.tasks {
		t := &b.tasks[i]
		if b.stage.older {
			t = t.older()
		}
		input, err := json.Marshal(t)
		if err != nil {
			return spec, err
		}
		spec.Inputs = append(spec.Inputs, input)
	}
	return spec, nil
}

// tolerates reports whether the run goes on although a task has ended without a block.
func (r *Run) tolerates(s *stage, res *client.TaskResult) bool {
	// What the ring or a stopping peer did to a task is no result of a durable run.
	return s.MayFail && res.Index >= 0 && (r.journal == nil || !noAnswer(res) && res.Error != "")
}

// noAnswer reports whether a task failed because peers did not answer.
func noAnswer(res *client.TaskResult) bool {
	code, _, _ := strings.Cut(res.Code, ",")
	return code == string(client.CodeNoAnswer)
}

// failed returns the error of a task that ends the run.
func (r *Run) failed(s *stage, res *client.TaskResult, err error) error {
	switch {
	case res.Index < 0:
		return err
	case r.journal != nil && noAnswer(res):
		return &client.Error{Code: client.CodeNoAnswer, Message: err.Error(), Err: err} // the owner of a durable run tries again later
	}
	message := err.Error()
	if s.About != "" && s.Items == nil { // a time limit, for one, names no function
		message = fmt.Sprintf("step %q (%s): %s", s.Name, s.About, message)
	}
	fix := "peer job show " + r.ID()
	if !r.owns(s) {
		message = "a part of a kept set was lost, and cannot be computed again: " + message
		fix = "if an input has changed since the set was kept, drop the set and run again"
	}
	return &client.Error{Code: client.CodeTaskFailed, Message: message, Err: err, Fix: fix}
}

// take takes in the result of the task at an index of a batch.
func (r *Run) take(b *batch, at int, res *client.TaskResult) error {
	s, task := b.stage, b.list[at]
	w, missed, err := b.read(at, res)
	if err != nil {
		return fmt.Errorf("task %d of %s: %w", task, s.Name, err)
	}
	var peer chord.PeerID
	if !w.failed() {
		if peer, err = p2p.ParsePeerID(res.Peer); err != nil {
			return err
		}
		r.meet(b, peer)
	}
	if s == r.last && !s.Sorted {
		res.Index, res.Output = task, nil
		w.result = res
	}
	accepted := false
	r.locked(func() {
		for _, m := range missed {
			b.reads[m.Read].from.tasks[m.Task].dropHolders(func(p chord.PeerID) bool { return p == chord.PeerID(m.Peer) })
		}
		if accepted = len(missed) == 0 && s.spoiled == b.spoiled && !s.saved; accepted {
			err = r.accept(b, at, w, peer)
		}
	})
	if err != nil {
		return err
	}
	b.done++
	r.stats.Step, r.stats.Done = s.Name, b.done
	r.progress()
	if accepted && s == r.last && r.ended != nil {
		return r.ended(task)
	}
	return nil
}

// accept makes w, which a peer has written, the block of the task at an index of a batch. The caller holds the lock.
func (r *Run) accept(b *batch, at int, w written, peer chord.PeerID) error {
	s, task := b.stage, b.list[at]
	if !w.inline && !w.failed() {
		w.holders = []chord.PeerID{peer}
	}
	again := s.tasks[task].ran
	if err := s.accept(task, w, r.journal.spoiled); err != nil {
		return err
	}
	if w.inline && (s != r.last || s.Keep) {
		r.steps.serve(s, &w)
	}
	r.journal.done(s, task, &w)
	r.keepNote(s, task, w.note)
	r.count(s, &w, again)
	if !w.failed() { // the peer now has a copy of each whole block that the task read
		for read, from := range b.tasks[at].Step.Reads {
			for _, x := range from.Blocks {
				if source := &b.reads[read].from.tasks[x.Task]; from.Whole && !x.carried() && slices.Equal(source.block, x.Name) {
					source.addHolder(peer)
				}
			}
		}
	}
	return nil
}

// meet notes that a peer has run a task of a batch. So it may have blocks of the stage, and copies of those that it reads.
func (r *Run) meet(b *batch, peer chord.PeerID) {
	var news []wire.RunID
	r.locked(func() {
		for _, e := range append([]edge{{from: b.stage}}, b.reads...) {
			if x := e.from.space; !x.peers[peer] && (e.from == b.stage || e.how != ByPart) {
				x.peers[peer], news = true, append(news, x.id)
			}
		}
	})
	for _, id := range news {
		r.journal.holds(id, peer)
	}
}

// read reads the result of the task at an index: its block without the holder, or which blocks it has missed.
func (b *batch) read(at int, res *client.TaskResult) (w written, missed []miss, err error) {
	s := b.stage
	switch {
	case res.Err() != nil:
		return written{settled: true}, nil, nil
	case s.Plain:
		return inlineBlock(b.list[at], res.Output), nil, nil
	}
	var out result
	if err := json.Unmarshal(res.Output, &out); err != nil {
		return w, nil, &client.Error{
			Code: client.CodeUsage, Message: fmt.Sprintf("the function is no MapReduce, and no dataset: its output is not that of a step (%v)", err),
			Fix: "name a function that overlay.MapReduce has made, or the modules of a map and a reduce function; run any other function as a job",
		}
	}
	if out.readOlder(b.tasks[at].Step); len(out.Missed) > 0 {
		return w, out.Missed, b.tasks[at].Step.checkMisses(out.Missed)
	}
	w = written{block: out.Block, figures: out.Figures, ms: res.MS, note: out.Note, inline: out.Inline, atOwner: out.Inline, data: out.Data}
	if w.index, err = shuffle.DecodeIndex(out.Index); err != nil {
		return w, nil, errors.Join(errTask, err)
	}
	return w, nil, s.checkBlock(&w)
}

// checkBlock refuses a block that no task of the stage can have written.
func (s *stage) checkBlock(w *written) error {
	switch {
	case len(w.index) != s.Parts:
		return fmt.Errorf("it wrote %d parts instead of %d", len(w.index), s.Parts)
	case len(w.block) != len(wire.BlockName{}), w.inline && (s.older || int64(len(w.data)) != w.size()):
		return errTask
	}
	return nil
}

// checkMisses refuses a block that the task was not told of.
func (t *stepTask) checkMisses(missed []miss) error {
	for _, m := range missed {
		if m.Read < 0 || m.Read >= len(t.Reads) || !slices.ContainsFunc(t.Reads[m.Read].Blocks, func(x blockRange) bool { return x.Task == m.Task }) {
			return errors.New("it misses a block that it does not read")
		}
	}
	return nil
}

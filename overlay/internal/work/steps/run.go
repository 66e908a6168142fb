package steps

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute/shuffle"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
)

// maxRounds bounds how often tasks are done again whose blocks were lost.
const maxRounds = 16

// Run is a run that this peer owns. It is used by one goroutine.
type Run struct {
	steps *Steps
	spec  *Spec
	id    wire.RunID
	parts int

	maps    []written // of each map task
	reduces []written // of each part, whose rows are the result; the same as maps if there is no second step
	pieces  [][]piece // of each map task
	shared  []piece   // inputs that all reduce tasks read
	peers   map[chord.PeerID]bool
	given   int64   // rows that the present reader has
	shown   bool    // some rows were handed out
	medians []int64 // of reduce tasks, sorted
	shares  []share // of heavy parts; nil until there is one
	stats   client.MapReduceStats
	journal *journal // of a durable run; else nil
}

// written is the block of a task that is done.
type written struct {
	peer  chord.PeerID // "": the task has to run
	block []byte
	index shuffle.Index
	sums  [][32]byte // of the parts, also of a block that was lost since
	figures
}

// Start runs all steps, and returns when the rows can be read. The caller must close the Run.
func (s *Steps) Start(ctx context.Context, spec *Spec) (*Run, error) {
	r, err := s.newRun(spec, s.Sizes)
	if err != nil {
		return nil, err
	}
	r.begun(s.blocks.Begin())
	if err := r.work(ctx); err != nil {
		r.Close()
		return nil, err
	}
	return r, nil
}

// newRun divides the inputs of a run among its tasks. The run has no ID yet.
func (s *Steps) newRun(spec *Spec, sizes Sizes) (*Run, error) {
	if spec.Direct { // the caller has already sized the inputs for tasks
		sizes.Piece, sizes.Least = 4*sizes.Piece, 1
	}
	pieces, parts := sizes.plan(spec.Inputs)
	if len(pieces) > maxMaps {
		return nil, &client.Error{
			Code: client.CodeOverloaded, Message: fmt.Sprintf("mapreduce: %d inputs are too many at once: they would make %d tasks, and %d are allowed", len(spec.Inputs), len(pieces), maxMaps),
			Fix: "put small files together, or read them in several runs",
		}
	}
	r := &Run{steps: s, spec: spec, pieces: pieces, parts: parts, peers: make(map[chord.PeerID]bool)}
	if spec.Parts > 0 {
		r.parts, r.shared = spec.Parts, takeShared(r.pieces)
	}
	r.maps, r.reduces = make([]written, len(r.pieces)), make([]written, r.parts)
	r.stats = client.MapReduceStats{Inputs: len(spec.Inputs), Maps: len(r.maps), Reduces: r.parts}
	if spec.Direct {
		r.parts, r.reduces, r.stats.Reduces = 1, r.maps, 0
	}
	for i := range spec.Inputs {
		r.stats.Bytes += spec.Inputs[i].Size
	}
	if len(r.pieces) == 0 { // no input has any records
		r.reduces, r.stats.Reduces = nil, 0
	}
	return r, nil
}

// begun sets the ID under which peers keep the run's blocks, and starts serving its inputs to tasks.
func (r *Run) begun(id wire.RunID) {
	r.id = id
	for i := range r.spec.Inputs {
		if source := r.spec.Inputs[i].Source; source != nil {
			r.steps.blocks.AddSource(id, sourceName(i), source)
		}
	}
}

// Close removes all blocks of the run.
func (r *Run) Close() { r.steps.blocks.End(r.id, slices.Collect(maps.Keys(r.peers))) }

// Stats returns what the run did so far.
func (r *Run) Stats() client.MapReduceStats { return r.stats }

// work runs tasks until each part has its block.
func (r *Run) work(ctx context.Context) error {
	for range maxRounds {
		r.forgetLost()
		if err := r.runMaps(ctx); err != nil {
			return err
		}
		if err := r.runReduces(ctx); err != nil {
			return err
		}
		if len(missing(r.reduces)) == 0 {
			return nil
		}
	}
	return &client.Error{
		Code: client.CodeNoAnswer, Message: fmt.Sprintf("blocks were lost %d times: peers leave faster than their work can be done again", maxRounds),
		Fix: "peer ring (to see who is missing), and start the run again",
	}
}

// forgetLost gives up the blocks of peers that are not in the ring any more.
func (r *Run) forgetLost() {
	in := map[chord.PeerID]bool{r.steps.mesh.Self.Peer: true}
	for _, id := range r.steps.mesh.Others() {
		in[id] = true
	}
	for _, all := range [][]written{r.maps, r.reduces} {
		for i := range all {
			if !in[all[i].peer] {
				all[i].peer = ""
			}
		}
	}
}

// missing returns the numbers of the tasks that have to run.
func missing(all []written) (list []int) {
	for i := range all {
		if all[i].peer == "" {
			list = append(list, i)
		}
	}
	return list
}

// runMaps runs the map tasks that have no block.
func (r *Run) runMaps(ctx context.Context) error {
	return r.runTasks(ctx, "map", missing(r.maps), func(i int) *task {
		return &task{Map: &mapTask{Number: i, Parts: r.parts, Pieces: r.pieces[i]}}
	}, func(i int, w written, _ []int) error {
		if len(w.index) != r.parts {
			return fmt.Errorf("map task %d wrote %d parts instead of %d", i, len(w.index), r.parts)
		}
		if r.maps[i].sums != nil {
			r.stats.Again++
		}
		if r.spec.Direct {
			if err := r.checkAgain(i, w); err != nil {
				return err
			}
			r.maps[i] = w
			r.journal.done(false, i, &w)
			return nil
		}
		for p, sum := range r.maps[i].sums {
			if w.sums[p] != sum { // the reduce task has read other records
				r.forgetPart(p)
				r.journal.done(true, p, nil)
			}
		}
		r.maps[i] = w
		r.journal.done(false, i, &w)
		return nil
	})
}

// runReduces runs the reduce tasks that have no block. If blocks of map tasks were lost, some have none afterwards.
func (r *Run) runReduces(ctx context.Context) error {
	if len(missing(r.maps)) > 0 || r.spec.Direct {
		return nil
	}
	r.findHeaviest()
	r.shareHeavy()
	return r.runTasks(ctx, "reduce", missing(r.reduces), func(p int) *task { return &task{Reduce: r.reduceTask(p)} }, func(p int, w written, lost []int) error {
		for _, i := range lost {
			if i < 0 || i >= len(r.maps) {
				return fmt.Errorf("reduce task %d misses a block of map task %d, and there are %d", p, i, len(r.maps))
			}
			r.maps[i].peer = ""
		}
		if len(lost) > 0 {
			return nil
		}
		if r.reduces[p].sums != nil {
			r.stats.Again++
		}
		if len(w.index) != 1 {
			return fmt.Errorf("reduce task %d wrote %d parts instead of 1", p, len(w.index))
		}
		if err := r.checkAgain(p, w); err != nil {
			return err
		}
		r.reduces[p] = w
		r.journal.done(true, p, &w)
		return nil
	})
}

// checkAgain returns an error if a part has other rows than the first time, and some were handed out already.
func (r *Run) checkAgain(part int, w written) error {
	if old := r.reduces[part].sums; !r.shown || len(old) == 0 || old[0] == w.sums[0] {
		return nil
	}
	return &client.Error{
		Code:    client.CodeTaskFailed,
		Message: fmt.Sprintf("%s does not give the same each time: a peer was lost, and part %d has other rows now that it was done again", r.spec.Func, part),
		Fix:     "let its functions depend on their arguments alone: no clock, no random numbers, no order of Go maps",
	}
}

// findHeaviest finds the key with most bytes of values, among the heaviest ones of each block.
func (r *Run) findHeaviest() {
	if r.spec.Parts > 0 { // a shuffled query's blocks are keyed by chunk, not by join key
		r.findHeaviestJoinKey()
		return
	}
	all, most := make(map[string]shuffle.Weight), int64(0)
	for i := range r.maps {
		for p := range r.maps[i].index {
			h := &r.maps[i].index[p].Heaviest
			sum := all[string(h.Key)]
			sum.Records, sum.Bytes = sum.Records+h.Records, sum.Bytes+h.Bytes
			if all[string(h.Key)] = sum; sum.Bytes > most {
				most = sum.Bytes
				r.stats.Heaviest, r.stats.HeaviestRecords = string(h.Key), sum.Records
			}
		}
	}
}

// reduceTask makes a reduce task: where its part lies in the block of each map task.
func (r *Run) reduceTask(number int) *reduceTask {
	t := &reduceTask{Number: number, Shared: r.shared}
	part := r.partOf(number)
	known := make(map[chord.PeerID]int)
	for i := range r.maps {
		w := &r.maps[i]
		p := &w.index[part]
		if p.Records == 0 || r.leavesOut(number, i) {
			continue
		}
		at, ok := known[w.peer]
		if !ok {
			at = len(t.Peers)
			known[w.peer] = at
			t.Peers = append(t.Peers, []byte(w.peer))
		}
		t.Blocks = append(t.Blocks, blockRange{Task: i, Peer: at, Name: w.block, At: p.Offset, Size: p.Length, Sum: p.Sum[:]})
	}
	return t
}

// runTasks runs the listed tasks as one job. For each it calls take with the block that it wrote, or with the map tasks whose blocks it could
// not read.
func (r *Run) runTasks(ctx context.Context, step string, list []int, make func(int) *task, take func(i int, w written, lost []int) error) (err error) {
	if len(list) == 0 {
		return nil
	}
	r.begin(step)
	spec := client.JobSpec{
		Code: client.Code{Func: r.spec.Func}, Time: r.spec.Time, Priority: r.spec.Priority, Verify: r.spec.Verify, Retries: r.spec.Retries,
		Require: r.journal == nil, // a durable run was checked at Submit; later it waits for the function
		Run:     hex.EncodeToString(r.id[:]), Step: step,
	}
	for _, i := range list {
		t := make(i)
		t.Run, t.Owner, t.Params, t.Verified = r.id[:], []byte(r.steps.mesh.Self.Peer), r.spec.Params, r.spec.Verify > 1
		input, err := json.Marshal(t)
		if err != nil {
			return err
		}
		spec.Inputs = append(spec.Inputs, input)
	}
	id, err := r.steps.job.SubmitAs(ctx, spec, r.spec.By)
	if err != nil {
		return err
	}
	r.stats.Jobs = append(r.stats.Jobs, id.String())
	count := r.count(step, id.String())
	defer r.journal.step(id)()
	r.progress()
	defer func() {
		if err != nil {
			_ = r.steps.job.CancelJob(context.WithoutCancel(ctx), id.String()) // it may have ended
		}
	}()
	for res, err := range client.Results(ctx, client.ResultsQuery{ID: id.String()}, r.steps.job.ResultsPart) {
		if err != nil {
			return r.failed(&res, err)
		}
		w, lost, err := r.read(&res)
		if err == nil {
			before := r.stats.Again
			err = take(list[res.Index], w, lost)
			count(&w, r.stats.Again-before)
		}
		if err != nil {
			return err
		}
		r.stats.Done++
		r.progress()
	}
	return nil
}

// begin tells that a step begins, or is done again.
func (r *Run) begin(step string) {
	r.stats.Step, r.stats.Done = step, 0
	r.progress()
}

// progress tells of what was done.
func (r *Run) progress() {
	r.journal.progress(r.stats)
	if r.spec.Progress != nil {
		r.spec.Progress(r.stats)
	}
}

// read reads the output of a task.
func (r *Run) read(res *client.TaskResult) (w written, lost []int, err error) {
	var out result
	if err := json.Unmarshal(res.Output, &out); err != nil {
		return w, nil, fmt.Errorf("read what a task wrote: %w", err)
	}
	if len(out.Lost) > 0 {
		return w, out.Lost, nil
	}
	w.block, w.figures = out.Block, out.Figures
	if w.index, err = shuffle.DecodeIndex(out.Index); err != nil || len(w.block) != len(wire.BlockName{}) {
		return w, nil, errors.Join(errTask, err)
	}
	if w.peer, err = p2p.ParsePeerID(res.Peer); err != nil {
		return w, nil, err
	}
	for i := range w.index {
		p := &w.index[i]
		w.sums = append(w.sums, p.Sum)
		r.stats.Moved += p.Length
	}
	if !r.peers[w.peer] {
		r.journal.holds(r.id, w.peer)
	}
	r.peers[w.peer] = true
	return w, nil, nil
}

// failed returns the error of a task that ends the run.
func (r *Run) failed(res *client.TaskResult, err error) error {
	if res.Index < 0 {
		return err
	}
	if code, _, _ := strings.Cut(res.Code, ","); r.journal != nil && code == string(client.CodeNoAnswer) {
		return &client.Error{Code: client.CodeNoAnswer, Message: err.Error(), Err: err} // the owner of a durable run tries again later
	}
	e := &client.Error{Code: client.CodeTaskFailed, Message: err.Error(), Err: err}
	if len(r.stats.Jobs) > 0 {
		e.Fix = "peer job show " + r.stats.Jobs[len(r.stats.Jobs)-1]
	}
	return e
}

package job

import (
	"context"
	cryptorand "crypto/rand"
	"errors"
	"fmt"
	"math/bits"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/compute/worker"
	"github.com/chorus-net/chorus/internal/drive"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/times"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/overlay/internal/work/durable"
)

// Scheduler drives the scheduler core. One goroutine, that of Loop, owns the core. The core answers
// each call with what is to be done: messages go to other peers, and tasks go to the workers.
type Scheduler struct {
	mesh            *mesh.Peer
	Loop            *drive.Loop[stepper, compute.Message, compute.Output] // Loop runs the core
	workers         runner                                                // run the tasks
	files           *InputFiles                                           // have the inputs of large jobs
	jobsChanged     func([]compute.ID)                                    // is told of changes on the loop, and must not block
	suspectsChanged func()                                                // likewise

	// changed wakes those who wait for results of a job, and ended those who wait for its end.
	changed, ended signals

	has compute.Resources // what this peer has for tasks

	asked steal // the last request for tasks

	idleMemory sync.Once // warns of a memory limit for a function of Go

	mu     sync.Mutex
	inputs map[compute.ID]*InputFile // of jobs that have not ended
}

// steal is a request for tasks of another peer. There is never more than one under way.
type steal struct {
	mu   sync.Mutex
	seq  uint64 // 0: it was answered
	sent time.Time
}

// send notes that a message is sent, if it is such a request.
func (s *steal) send(m *compute.Message) {
	if m.Kind == compute.KindSteal {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.seq, s.sent = m.Seq, time.Now()
	}
}

// answered returns when the request was sent that a message answers. It is the zero time if the message answers none.
func (s *steal) answered(m *compute.Message) (sent time.Time) {
	if m.Kind != compute.KindGive || m.Re == 0 {
		return sent
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if m.Re == s.seq {
		s.seq, sent = 0, s.sent
	}
	return sent
}

var _ durable.Scheduler = (*Scheduler)(nil)

// runner runs attempts at tasks. The pool of package compute/worker does.
type runner interface {
	// Start runs a task and reports its result once, from another goroutine.
	Start(t compute.Task, report func(compute.Result))
	// Stop ends a run early.
	Stop(compute.Ref)
	// Idle reports whether a run waits for other tasks, and Resume lets it go on afterwards.
	Idle(compute.Ref) bool
	Resume(compute.Ref)
}

// stepper makes compute.Scheduler a core that a loop can drive. A message that the core refuses is
// logged and dropped.
type stepper struct {
	*compute.Scheduler
	refused func(error)
}

// Step implements drive.Core.
func (s stepper) Step(now time.Time, m compute.Message) compute.Output {
	out, err := s.Scheduler.Step(now, m)
	if err != nil {
		s.refused(err)
	}
	return out
}

// newScheduler returns a scheduler with a new core. Its workers must have been opened.
func newScheduler(d *Driver, cfg compute.Config) (*Scheduler, error) {
	// The seed is random, so that peers do not choose the same victims when they steal tasks.
	var seed [32]byte
	cryptorand.Read(seed[:]) // it does not fail
	core, err := compute.New(cfg, time.Now(), rand.New(rand.NewChaCha8(seed)))
	if err != nil {
		return nil, err
	}
	s := &Scheduler{mesh: d.mesh, workers: d.Workers.Pool, files: d.Inputs, jobsChanged: d.Durable.RunsChanged, suspectsChanged: d.Durable.SuspectsChanged, inputs: make(map[compute.ID]*InputFile)}
	s.has, _ = core.Resources()
	refused := func(err error) { d.mesh.Log.Debug("task message refused", "err", err) }
	s.Loop = drive.New(stepper{core, refused}, s.output, drive.Config{Inbox: 16 << 10})
	return s, nil
}

// Look runs a function on the loop, to look at the core.
func (s *Scheduler) Look(ctx context.Context, read func(core *compute.Scheduler)) error {
	return s.whenRoom(ctx, func() error { return s.Loop.Do(ctx, func(c stepper) { read(c.Scheduler) }) })
}

// act runs a function on the loop that gives the core a command.
func (s *Scheduler) act(ctx context.Context, command func(core *compute.Scheduler, now time.Time) compute.Output) error {
	return s.whenRoom(ctx, func() error {
		return s.Loop.Act(ctx, func(c stepper, now time.Time) compute.Output { return command(c.Scheduler, now) })
	})
}

// whenRoom makes a call of the loop as soon as its inbox has room. Thousands may wait for jobs at once.
func (s *Scheduler) whenRoom(ctx context.Context, call func() error) error {
	for {
		err := call()
		if !errors.Is(err, drive.ErrFull) {
			return s.mesh.OrClosed(err)
		}
		if !mesh.Sleep(ctx, time.Millisecond) {
			return ctx.Err()
		}
	}
}

// Submit implements durable.Scheduler.
func (s *Scheduler) Submit(ctx context.Context, spec compute.Spec) (compute.ID, error) {
	return s.submit(ctx, spec, nil)
}

// submit starts a job. Its inputs are in a file already if kept is not nil. If not, and they are large,
// they are put into one.
func (s *Scheduler) submit(ctx context.Context, spec compute.Spec, kept *KeptInputs) (id compute.ID, err error) {
	if kept == nil {
		if kept, err = s.files.keep(spec.Inputs); err != nil {
			return id, err
		}
	}
	// The core gets blobs, which say where an input is in the file, in place of the inputs.
	if kept != nil {
		spec.Inputs, spec.Blobs = make([][]byte, len(kept.Blobs)), kept.Blobs
	}
	spec.Nested = worker.InTask(ctx)
	var refused error
	err = s.act(ctx, func(core *compute.Scheduler, now time.Time) (out compute.Output) {
		id, out, refused = core.Submit(now, spec)
		// The job may end as soon as this function returns, and dropInputs must find its file then.
		if refused == nil && kept != nil {
			s.mu.Lock()
			s.inputs[id] = kept.File
			s.mu.Unlock()
		}
		return out
	})
	if err == nil {
		err = refused
	}
	if err != nil && kept != nil {
		kept.File.Drop()
	}
	return id, err
}

// Drop cancels a job and forgets it at once. It implements durable.Scheduler.
func (s *Scheduler) Drop(ctx context.Context, id compute.ID) error {
	var refused error
	err := s.act(ctx, func(core *compute.Scheduler, now time.Time) (out compute.Output) {
		out, refused = core.Cancel(now, id)
		core.Forget(id)
		return out
	})
	return errors.Join(err, refused)
}

// Saved implements durable.Scheduler.
func (s *Scheduler) Saved(ctx context.Context, id compute.ID, version uint64) error {
	return s.act(ctx, func(core *compute.Scheduler, now time.Time) compute.Output { return core.Saved(now, id, version) })
}

// Wait returns when a job has ended.
func (s *Scheduler) Wait(ctx context.Context, id compute.ID) error {
	var wait Waiter
	defer wait.End()
	for {
		ended := s.ended.next(id) // before the look, so that the end is not missed
		var known, final bool
		err := s.Look(ctx, func(core *compute.Scheduler) {
			st, ok := core.Job(id)
			known, final = ok, !st.Finished.IsZero()
		})
		if err != nil || !known || final {
			s.ended.fire(id) // the others look again, and no channel is left
		}
		switch {
		case err != nil:
			return err
		case !known:
			return ErrNoJob(id)
		case final:
			return nil
		}
		if err := wait.Begin(ctx); err != nil {
			return err
		}
		select {
		case <-ended:
		case <-ctx.Done():
			return s.whyWaiting(id, ctx.Err())
		case <-s.mesh.Ctx.Done():
			return client.ErrClosed
		}
	}
}

// Drain gives tasks of other peers back to their owners, so that these need not notice that this peer is
// gone. It calls begun once the core takes no more tasks, and returns when all is done, or the context ends.
func (s *Scheduler) Drain(ctx context.Context, begun func(context.Context)) {
	err := s.Loop.Act(ctx, func(c stepper, now time.Time) compute.Output { return c.Drain(now) })
	if err == nil {
		begun(ctx)
	}
	for drained := false; err == nil && !drained; {
		if err = s.Loop.Do(ctx, func(c stepper) { drained = c.Drained() }); err == nil && !drained && !mesh.Sleep(ctx, 10*time.Millisecond) {
			return
		}
	}
}

// panicLog is how many bytes of the end of a task's log go into the peer's log after a panic. The stack stands there.
const panicLog = 8 << 10

// output does what a call of the core asks for. It runs on the loop, so it does not block.
func (s *Scheduler) output(out compute.Output) {
	for i := range out.Send {
		s.send(out.Send[i])
	}
	for _, task := range out.Run {
		s.mesh.Times.Add(times.TaskQueue, task.Waited)
		s.workers.Start(task, func(r compute.Result) {
			s.mesh.Times.Add(times.TaskRun, r.Elapsed)
			if r.Panicked() {
				s.mesh.Log.Error("a task panicked", "func", task.Code.String(), "job", task.Job.String(), "task", task.Index,
					"owner", s.mesh.FormatID(task.Owner), "err", r.Err, "stack", string(r.Log[max(len(r.Log)-panicLog, 0):]))
			}
			s.ran(r)
		})
	}
	for _, ref := range out.Stop {
		s.workers.Stop(ref)
	}
	for _, ref := range out.Resume {
		s.workers.Resume(ref)
	}
	for _, f := range out.Fatal {
		s.mesh.Log.Error("a task has ended its peers and was given up", "job", f.Job.String(), "err", f.Why)
	}
	if out.Suspects {
		s.suspectsChanged()
	}
	s.jobsChanged(out.Changed)
	s.changed.fire(out.Changed...)
	s.ended.fire(out.Finished...)
	s.dropInputs(out.Finished)
}

// ran hands the result of a run to the core, however full its inbox is. If a result were lost, the
// slot of its worker would never come free.
func (s *Scheduler) ran(r compute.Result) {
	// It fails only when the peer stops.
	_ = s.act(s.mesh.Ctx, func(core *compute.Scheduler, now time.Time) compute.Output { return core.Ran(now, r) })
}

// dropInputs drops the files of jobs that have ended.
func (s *Scheduler) dropInputs(ended []compute.ID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range ended {
		if file := s.inputs[id]; file != nil {
			file.Drop()
			delete(s.inputs, id)
		}
	}
}

// send sends a message in the background, since the peer may have to be dialled first. An error needs
// no answer: the ring notices a peer that is gone, and the core repeats messages.
func (s *Scheduler) send(m compute.Message) {
	s.asked.send(&m)
	// Tasks whose inputs are in a file are read in the background, since reading may block. Others are
	// encoded here, while the core does not change them.
	stored := slices.ContainsFunc(m.Tasks, func(task compute.Task) bool { return task.Blob.Size > 0 })
	var payload []byte
	if !stored {
		payload = wire.AppendTask(nil, &m)
	}
	s.mesh.Group.Start(func() {
		if stored {
			if err := s.readInputs(&m); err != nil {
				if !errors.Is(err, errInputGone) {
					s.mesh.Log.Error("read the inputs of tasks", "err", err)
				}
				return
			}
			payload = wire.AppendTask(nil, &m)
		}
		// The time covers dialling the peer as well.
		ctx, cancel := context.WithTimeout(s.mesh.Ctx, mesh.OpTimeout)
		defer cancel()
		if err := s.mesh.Host.Cast(ctx, m.To, rpc.Header{Method: wire.MethodTask}, payload); err != nil {
			s.mesh.Log.Debug("send task message", "kind", m.Kind.String(), "err", err)
		}
	})
}

// readInputs puts inputs that are in files into a message.
func (s *Scheduler) readInputs(m *compute.Message) error {
	m.Tasks = slices.Clone(m.Tasks) // the core goes on using the others
	for i := range m.Tasks {
		task := &m.Tasks[i]
		if task.Blob.Size == 0 {
			continue
		}
		input, err := s.files.read(task.Blob)
		if err != nil {
			return err
		}
		task.Input, task.Blob = input, compute.Blob{}
	}
	return nil
}

// Receive handles a message of another peer's scheduler.
func (s *Scheduler) Receive(_ context.Context, req *rpc.Request) ([]byte, error) {
	m, err := wire.ParseTask(req.Detach())
	if err != nil {
		return nil, fmt.Errorf("read task message: %w", err)
	}
	m.From, m.To = req.From, s.mesh.Self.Peer
	if sent := s.asked.answered(&m); !sent.IsZero() {
		s.mesh.Times.Since(times.TaskSteal, sent, 1)
	}
	return nil, s.Loop.Post(m)
}

// Neighbours returns the peers of a view from which the scheduler may steal. Its lifelines are the
// peers at distances of powers of two in the order of peer IDs: a graph of the shape of Chord's
// fingers, which connects all peers by few steps. The peers of a zone have such a graph among
// themselves too, so that work which has reached a zone spreads within it.
func (d *Driver) Neighbours(v *chord.View) []compute.Neighbor {
	peers := v.Peers()
	self := slices.IndexFunc(peers, func(p chord.Peer) bool { return p.ID == v.Self() })
	ns := make([]compute.Neighbor, 0, len(peers))
	var inZone uint // the distance among the peers of this zone
	for step := range peers {
		// Distances are counted around the ring of peers. A power of two has a single bit set.
		distance, p := uint(step+1), peers[(self+step+1)%len(peers)]
		if p.ID == v.Self() {
			continue
		}
		n := compute.Neighbor{ID: p.ID, RTT: d.mesh.Host.RTT(p.ID), Lifeline: bits.OnesCount(distance) == 1, SameZone: d.mesh.SharesZone(p)}
		if n.SameZone {
			inZone++
			n.Lifeline = n.Lifeline || bits.OnesCount(inZone) == 1
		}
		ns = append(ns, n)
	}
	return ns
}

// SetPeers tells the core from whom it may steal.
func (s *Scheduler) SetPeers(ctx context.Context, ns []compute.Neighbor) {
	err := s.Loop.Act(ctx, func(c stepper, now time.Time) compute.Output { return c.SetPeers(now, ns) })
	if err != nil && ctx.Err() == nil {
		s.mesh.Log.Error("update peers of the scheduler", "err", err)
	}
}

// PeerDown tells the core that a peer is gone for now.
func (s *Scheduler) PeerDown(id chord.PeerID) {
	err := s.Loop.Act(s.mesh.Ctx, func(c stepper, now time.Time) compute.Output { return c.PeerDown(now, id) })
	if err != nil && s.mesh.Ctx.Err() == nil {
		s.mesh.Log.Error("report peer to the scheduler", "err", err)
	}
}

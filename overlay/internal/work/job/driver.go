package job

import (
	"context"
	"errors"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/compute/wasm"
	"github.com/chorus-net/chorus/compute/worker"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/kv"
	"github.com/chorus-net/chorus/overlay/internal/data/ordered"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/overlay/internal/work/durable"
)

// Driver runs jobs. It starts them, reports their state, and runs tasks of this peer's jobs and of others'.
type Driver struct {
	// The parts of this peer that jobs use: its identity and connections, its own copies of records, and the
	// keys of the ring.
	mesh    *mesh.Peer
	replica *replica.Local
	kv      *kv.Store
	ordered *ordered.Logs

	// Durable has the jobs that go on when their owner is gone.
	Durable *durable.Jobs
	// SavedSteps returns the steps that the owner of a durable job has saved, or nil if the job is no run. Package steps sets it.
	// output reads the output of the job's one task, which j lacks if the query was bare.
	SavedSteps func(ctx context.Context, j *client.Job, output func() []byte) []client.StepStats
	runs       runs
	plans      endedPlans
	// ready is closed when tasks may run here. Before that the store is not open yet.
	ready chan struct{}

	// OpenTasks sets these fields. They are nil in a guest, which runs no tasks.
	Scheduler *Scheduler
	Workers   *Workers
	Inputs    *InputFiles
	modules   *modules // also nil if the program does not lend itself as the sandbox of modules
}

// maxMessage bounds a message of the scheduler, in bytes.
const maxMessage = 1<<20 - 4<<10

// New returns a driver, for which OpenTasks and Start have yet to be called.
func New(mesh *mesh.Peer, replica *replica.Local, kv *kv.Store, ordered *ordered.Logs) *Driver {
	return &Driver{mesh: mesh, replica: replica, kv: kv, ordered: ordered, Durable: durable.New(mesh, replica, kv), ready: make(chan struct{})}
}

// Register adds the calls of other peers that this part serves. The scheduler does not exist yet when the calls are registered.
func (d *Driver) Register(add rpc.Add) {
	add(wire.MethodTask, rpc.Spec{Name: "task", MaxBytes: maxMessage, Inline: true}, func(ctx context.Context, req *rpc.Request) ([]byte, error) {
		return d.Scheduler.Receive(ctx, req)
	})
	add(wire.MethodLogs, rpc.Spec{Name: "task.logs", MaxBytes: maxMessage}, d.serveLogs)
	add(wire.MethodRunLogs, rpc.Spec{Name: "task.runlogs", MaxBytes: maxMessage}, d.serveRunLogs)
	d.Durable.Register(add)
}

// Start takes care of durable jobs in the background.
func (d *Driver) Start() { d.Durable.Start() }

// Admit lets tasks run here. It is called once, when all that they may use is open.
func (d *Driver) Admit() { close(d.ready) }

// SetPeers tells the scheduler who is in the ring. It does nothing before Admit, so that no tasks are taken from others.
func (d *Driver) SetPeers(v *chord.View) {
	if d.IsReady() {
		d.Scheduler.SetPeers(d.mesh.Ctx, d.Neighbours(v))
	}
}

// PeerDown tells the scheduler that a peer is gone.
func (d *Driver) PeerDown(id chord.PeerID) { d.Scheduler.PeerDown(id) }

// Stop ends the scheduler and the workers, as far as OpenTasks has started them.
func (d *Driver) Stop() error {
	var errs []error
	if d.Scheduler != nil {
		errs = append(errs, d.Scheduler.Loop.Close())
	}
	if d.Workers != nil {
		errs = append(errs, d.Workers.Close())
	}
	return errors.Join(errs...)
}

// Close closes the files with the inputs of jobs. Call it after Stop, once the peer's goroutines, which use them, have ended.
func (d *Driver) Close() {
	if d.Inputs != nil {
		d.Inputs.Close()
	}
}

// drainTimeout bounds Drain. What is not back by then runs again at its submitter, once that misses this peer.
const drainTimeout = 1500 * time.Millisecond

// Drain gives tasks of other peers back to them, as far as that is quick. Afterwards this peer takes no more.
func (d *Driver) Drain() {
	if d.Scheduler == nil {
		return
	}
	ctx, cancel := context.WithTimeout(d.mesh.Ctx, drainTimeout)
	defer cancel()
	d.Scheduler.Drain(ctx, d.Durable.Stopping)
}

// IsReady reports whether tasks may run here.
func (d *Driver) IsReady() bool {
	select {
	case <-d.ready:
		return true
	default:
		return false
	}
}

// Look lets a function read the state of the scheduler. It runs on the scheduler's loop, and must not block.
func (d *Driver) Look(ctx context.Context, read func(*compute.Scheduler)) error {
	return d.Scheduler.Look(ctx, read)
}

// CreateInputs makes a file for the inputs of a job that is about to be submitted.
func (d *Driver) CreateInputs() (*InputFile, error) { return d.Inputs.Create() }

// DurableLeft returns how many tasks of a durable job have no result yet. It is 0 if this peer does not own the job.
func (d *Driver) DurableLeft(id compute.ID) int { return d.Durable.Left(id) }

// Functions returns what can run here: the names of functions, and compute.CapWASM for modules.
func (d *Driver) Functions() []string { return d.Workers.Names() }

// Slots returns how many tasks run here at once.
func (d *Driver) Slots() int { return d.Workers.Slots }

// Stats are counters since the start of the peer.
type Stats struct {
	Funcs   worker.Stats
	Modules wasm.Stats // zero without a sandbox
	Refused uint64     // messages that were lost since the scheduler's inbox was full
}

// Stats returns the counters.
func (d *Driver) Stats() Stats {
	s := Stats{Funcs: d.Workers.Pool.Stats(), Refused: d.Scheduler.Loop.Stats().Refused}
	if d.Workers.Sandbox != nil {
		s.Modules = d.Workers.Sandbox.Stats()
	}
	return s
}

package durable

import (
	"context"
	"sync"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// Jobs are the durable jobs that this peer owns, keeps or lists.
type Jobs struct {
	mesh    *mesh.Peer
	replica *replica.Local
	keys    Keys
	tasks   Scheduler
	call    func(ctx context.Context, to chord.PeerID, method rpc.Method, payload []byte) ([]byte, error)

	leaders map[string]Leader // by the functions whose jobs they lead
	origins cache[compute.ID, Origin]
	batches cache[string, []wire.DurableResult] // without their outputs, by the names of their records

	mu      sync.Mutex
	tracked map[compute.ID]*tracked // every job of whose register this peer has heard
	ended   []endedJob              // those of tracked that are final, in the order in which this peer heard of it
	owned   map[compute.ID]*Job     // jobs that this peer works at; nil while it is taking one over
	opening map[compute.ID]bool     // jobs that are being submitted here: their registers may be set before they are in owned
	runs    map[compute.ID]*Job     // jobs that this peer works at, by the IDs of their runs
}

// Keys is the store of the ring, where durable jobs are kept.
type Keys interface {
	// Write stores a record.
	Write(ctx context.Context, placedBy string, rec store.Record, level store.Level) (client.Receipt, error)
	// LookUp reads a record. The error is client.ErrNotFound if there is none.
	LookUp(ctx context.Context, ns, name string, level store.Level) (client.Record, error)
	// CAS reads or changes a register.
	CAS(ctx context.Context, verb, key string, change store.Change) (store.Verdict, store.CASState, error)
	// HoldersOf returns for each key the peers that hold it.
	HoldersOf(ctx context.Context, keys [][]byte) [][]chord.PeerID
}

// Scheduler runs the tasks of the jobs that this peer owns.
type Scheduler interface {
	// Submit starts an ordinary job, and returns its ID.
	Submit(ctx context.Context, spec compute.Spec) (compute.ID, error)
	// Look lets a function read the scheduler's state.
	Look(ctx context.Context, read func(*compute.Scheduler)) error
	// Saved tells the scheduler that a version of a job's suspects is stored.
	Saved(ctx context.Context, id compute.ID, version uint64) error
	// Drop cancels a job and forgets it. The error is compute.ErrNoJob if there is none.
	Drop(ctx context.Context, id compute.ID) error
}

// New returns the part, which has yet to be opened.
func New(mesh *mesh.Peer, replica *replica.Local, keys Keys) *Jobs {
	return &Jobs{
		mesh: mesh, replica: replica, keys: keys,
		call: func(ctx context.Context, to chord.PeerID, method rpc.Method, payload []byte) ([]byte, error) {
			return mesh.Host.Call(ctx, to, rpc.Header{Method: method}, payload)
		},
		origins: cache[compute.ID, Origin]{limit: 2 * maxEnded, sizeOf: func(Origin) int { return 1 }},
		batches: cache[string, []wire.DurableResult]{limit: maxBatchCache, sizeOf: sizeOfBatch},
		leaders: make(map[string]Leader), tracked: make(map[compute.ID]*tracked), owned: make(map[compute.ID]*Job),
		opening: make(map[compute.ID]bool), runs: make(map[compute.ID]*Job),
	}
}

// Open sets the scheduler. It must be called before any job is submitted or taken over.
func (js *Jobs) Open(tasks Scheduler) { js.tasks = tasks }

// Start begins to check, in the background, whether the owners of jobs still work at them.
func (js *Jobs) Start() { js.mesh.Loop(js.keep, js.follow) }

// Own records that this peer owns a job, and begins to work at it.
func (js *Jobs) Own(j *Job) error {
	js.mu.Lock()
	js.owned[j.ID] = j
	js.mu.Unlock()
	if js.mesh.Group.Start(func() { j.work(js.mesh.Ctx) }) {
		return nil
	}
	js.disown(j)
	return client.ErrClosed
}

// disown forgets a job at which this peer works no more.
func (js *Jobs) disown(j *Job) {
	js.mu.Lock()
	defer js.mu.Unlock()
	// The job may have been taken over anew meanwhile, and then has another Job here.
	if js.owned[j.ID] == j {
		delete(js.owned, j.ID)
	}
}

// isOwned reports whether this peer owns a job, or is about to. The lock is held.
func (js *Jobs) isOwned(id compute.ID) bool {
	_, owned := js.owned[id]
	return owned || js.opening[id]
}

// Owned returns a job at which this peer works; nil if it does not.
func (js *Jobs) Owned(id compute.ID) *Job {
	js.mu.Lock()
	defer js.mu.Unlock()
	return js.owned[id]
}

// Left returns how many tasks of a job have no result yet. It is 0 if this peer does not own the job.
func (js *Jobs) Left(id compute.ID) int {
	js.mu.Lock()
	defer js.mu.Unlock()
	t := js.tracked[id]
	if js.owned[id] == nil || t == nil {
		return 0
	}
	// The ledger counts committed results only.
	return int(t.ledger.Tasks) - t.ledger.Done()
}

// addRun records which job a run belongs to.
func (js *Jobs) addRun(run compute.ID, j *Job) {
	js.mu.Lock()
	defer js.mu.Unlock()
	js.runs[run] = j
}

// removeRun forgets a run.
func (js *Jobs) removeRun(run compute.ID) {
	js.mu.Lock()
	defer js.mu.Unlock()
	delete(js.runs, run)
}

// IsRun reports whether a job of the scheduler's is the run of a durable job. People see the durable
// job in its place.
func (js *Jobs) IsRun(id compute.ID) bool {
	js.mu.Lock()
	defer js.mu.Unlock()
	return js.runs[id] != nil
}

// RunsChanged wakes the durable jobs whose runs are among some jobs of the scheduler's that changed.
// The scheduler's goroutine calls it, so it does not block.
func (js *Jobs) RunsChanged(ids []compute.ID) {
	js.mu.Lock()
	defer js.mu.Unlock()
	if len(js.runs) == 0 {
		return
	}
	for _, id := range ids {
		if j := js.runs[id]; j != nil {
			j.nudge()
		}
	}
}

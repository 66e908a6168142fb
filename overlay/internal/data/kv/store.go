package kv

import (
	"time"

	"github.com/chorus-net/chorus/internal/times"
	"github.com/chorus-net/chorus/overlay/internal/data/repair"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// Store reads and writes keys by quorum, wherever in the ring they are.
type Store struct {
	mesh    *mesh.Peer
	replica *replica.Local
	repair  *repair.Repairer

	batches  *batcher
	fences   *batcher
	reads    *readBatcher
	Hints    *hints
	updates  keyQueues
	Settings *settingsCache
	banks    banks
	Owned    *owned
	Metrics  metrics
	sampling chan struct{} // has room for the one who takes samples
	attempts chan struct{} // holds a token for each call of attempt that has its turn
}

// New returns a Store, which has to be opened.
func New(mesh *mesh.Peer, replica *replica.Local, repair *repair.Repairer) *Store {
	return &Store{
		mesh: mesh, replica: replica, repair: repair, Metrics: unobserved{},
		sampling: make(chan struct{}, 1), attempts: make(chan struct{}, maxAttempts),
	}
}

// Open readies the Store. The disk is open by then.
func (kv *Store) Open() (err error) {
	kv.Owned, kv.Settings = newOwned(kv), newSettingsCache(kv)
	kv.batches, kv.fences = newBatcher(kv), newFenceBatcher(kv)
	kv.reads = newReadBatcher(kv)
	kv.Hints, err = loadHints(kv)
	return mesh.DiskError(err)
}

// Start delivers hints and removes expired registers in the background, until the peer stops.
func (kv *Store) Start() { kv.mesh.Loop(kv.expireRegisters, kv.Hints.Run) }

// ended counts an operation that ends now, with the error *err.
func (kv *Store) ended(op string, stage times.Stage, began time.Time, err *error) {
	kv.mesh.Times.Since(stage, began, 1)
	kv.Metrics.End(op, began, err)
}

// metrics measures operations: Begin returns when one began, and End is told how it ended. It is a call upward,
// into package report.
type metrics interface {
	Begin() time.Time
	End(op string, began time.Time, err *error)
}

// unobserved are the metrics of a Store that has no others.
type unobserved struct{}

func (unobserved) Begin() time.Time              { return time.Time{} }
func (unobserved) End(string, time.Time, *error) {}

package blocks

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

const (
	// DefaultBudget is how many bytes the blocks of a peer have at most, if its configuration says nothing.
	DefaultBudget = 64 << 30
	// leastFree is how many bytes of the disk stay free for the store.
	leastFree = 1 << 30
	// maxHeld bounds the runs of which a peer has blocks.
	maxHeld = wire.MaxRuns
	// maxBlocks bounds the blocks that a peer has of one run.
	maxBlocks = 1 << 18

	askEvery     = 5 * time.Second // how often holders ask owners whether their runs go on
	ownerSilence = time.Minute     // an owner that is silent for longer has lost its runs
)

var (
	// ErrNoRoom means that the budget for blocks is spent, or the disk full. Another peer may have room.
	ErrNoRoom = errors.New("no room for what tasks hand on")
	// ErrGone means that a peer does not have a block any more, or is out of reach.
	ErrGone = errors.New("block is gone")
	// ErrOver means that the run has ended.
	ErrOver = errors.New("the run has ended")
)

// Source is an input that only the owner of a run can read.
type Source interface {
	// ReadRange fills p with the bytes from at on. It fails if there are not so many.
	ReadRange(ctx context.Context, p []byte, at int64) error
}

// Config says where blocks are and how much room they have.
type Config struct {
	Dir    string                          // folder of the files, which is emptied at the start; "": a temporary one
	Budget int64                           // bytes of all files
	Free   func() (free int64, known bool) // bytes that are free on the disk
}

// Blocks are the blocks that this peer has. All methods may be called from any goroutine.
type Blocks struct {
	mesh *mesh.Peer
	cfg  Config

	mu      sync.Mutex
	runs    map[wire.RunID]*run
	lines   map[chord.PeerID]*line // by owner; see ReadSource
	bytes   int64                  // of all files
	files   uint64
	scratch *temporary // nil until it is needed
	opened  time.Time
	ended   map[wire.RunID]bool // runs of this peer that ended while it might still take runs over; see ServeRuns
	closed  bool

	removed  []Key // under the lock as it is held now: see unlock
	watchers []func(Key)
}

// run is a run of which this peer has blocks, or which it owns.
type run struct {
	id      wire.RunID
	owner   chord.PeerID
	heard   time.Time    // when the owner last said that it goes on
	gaveUp  time.Time    // when this peer gave the run up to another owner; zero if it did not
	latest  chord.PeerID // whose task used the run last here; it may be the next owner, who does not know yet that there are blocks
	blocks  map[wire.BlockName]*block
	sources map[wire.BlockName]Source // inputs, at the owner
	over    bool
}

// block is a file that readers may read.
type block struct {
	path string
	size int64
}

// New returns an empty set, for which Open has yet to be called.
func New(mesh *mesh.Peer) *Blocks {
	return &Blocks{mesh: mesh, runs: make(map[wire.RunID]*run), lines: make(map[chord.PeerID]*line)}
}

// Open removes what an earlier process has left.
func (b *Blocks) Open(cfg Config) error {
	b.cfg, b.opened = cfg, time.Now()
	if cfg.Dir == "" {
		removeAbandoned(os.TempDir())
		return nil
	}
	if err := os.RemoveAll(cfg.Dir); err != nil {
		return fmt.Errorf("remove blocks of an earlier process: %w", err)
	}
	return nil
}

// Start looks after the runs of other peers in the background.
func (b *Blocks) Start() { b.mesh.Loop(b.askOwners) }

// Close removes all files.
func (b *Blocks) Close() error {
	b.mu.Lock()
	defer b.unlock()
	b.closed = true
	for _, r := range b.runs {
		b.drop(r)
	}
	scratch := b.scratch
	if b.scratch = nil; scratch == nil {
		return nil
	}
	return scratch.remove()
}

// Begin starts a run that this peer owns.
func (b *Blocks) Begin() (id wire.RunID) {
	rand.Read(id[:]) // it does not fail
	b.mu.Lock()
	defer b.mu.Unlock()
	b.runs[id] = &run{id: id, owner: b.mesh.Self.Peer, blocks: make(map[wire.BlockName]*block), sources: make(map[wire.BlockName]Source)}
	return id
}

// AddSource lets the tasks of a run of this peer read an input.
func (b *Blocks) AddSource(id wire.RunID, name wire.BlockName, s Source) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if r := b.runs[id]; r != nil && r.sources != nil {
		r.sources[name] = s
	}
}

// End ends a run of this peer, and has the others that took part remove its blocks. It does nothing if another peer owns
// the run.
func (b *Blocks) End(id wire.RunID, others []chord.PeerID) {
	b.mu.Lock()
	if r := b.runs[id]; r != nil {
		if r.owner != b.mesh.Self.Peer {
			b.mu.Unlock()
			return
		}
		b.drop(r)
	}
	b.noteEnd(id)
	b.unlock()
	b.tell(others, wire.MethodRunEnded, wire.AppendRuns(nil, []wire.RunID{id})) // who does not hear this asks by itself
}

// Local returns the file of a block of this peer, for a task of a peer that owns the run. It is there until the run ends.
func (b *Blocks) Local(id wire.RunID, owner chord.PeerID, name wire.BlockName) (path string, ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if r := b.runs[id]; r != nil && r.blocks[name] != nil {
		r.latest = owner
		return r.blocks[name].path, true
	}
	return "", false
}

// drop removes a run with its files. The caller holds the lock, and releases it by unlock.
func (b *Blocks) drop(r *run) {
	r.over = true
	delete(b.runs, r.id)
	for name := range r.blocks {
		b.removeFrom(r, name)
	}
}

// remove deletes the file of a block. The caller holds the lock.
func (b *Blocks) remove(x *block) {
	if err := os.Remove(x.path); err != nil {
		b.mesh.Log.Warn("remove a block", "err", err) // the next start removes it
	}
	b.bytes -= x.size
}

// join returns a run of which a task writes a block here.
func (b *Blocks) join(id wire.RunID, owner chord.PeerID) (*run, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	r := b.runs[id]
	switch {
	case b.closed:
		return nil, ErrOver
	case r != nil:
		r.latest = owner
		return r, nil
	case owner == b.mesh.Self.Peer:
		return nil, ErrOver
	case len(b.runs) >= maxHeld:
		return nil, fmt.Errorf("%w: %d runs have blocks here", ErrNoRoom, len(b.runs))
	}
	r = &run{id: id, owner: owner, latest: owner, heard: time.Now(), blocks: make(map[wire.BlockName]*block)}
	b.runs[id] = r
	return r, nil
}

// Dir returns the folder of blocks, for files that a task needs only while it runs.
func (b *Blocks) Dir() (string, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.dir()
}

// dir makes the folder, unless it is there. The caller holds the lock.
func (b *Blocks) dir() (string, error) {
	switch {
	case b.closed:
		return "", ErrOver
	case b.cfg.Dir != "":
		return b.cfg.Dir, noRoom(os.MkdirAll(b.cfg.Dir, 0o700))
	case b.scratch != nil:
		return b.scratch.blocks(), nil
	}
	scratch, err := newTemporary(os.TempDir())
	if err != nil {
		return "", noRoom(err)
	}
	b.scratch = scratch
	return scratch.blocks(), nil
}

// newFile makes a file in the folder of blocks.
func (b *Blocks) newFile() (*os.File, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	dir, err := b.dir()
	if err != nil {
		return nil, err
	}
	b.files++
	return os.OpenFile(filepath.Join(dir, fmt.Sprintf("%d", b.files)), os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
}

// CheckDisk returns ErrNoRoom if so many more bytes would leave too little of the disk free.
func (b *Blocks) CheckDisk(bytes int64) error {
	if b.cfg.Free != nil {
		if free, known := b.cfg.Free(); known && free-bytes < leastFree {
			return fmt.Errorf("%w: the disk of this peer has %d MiB left", ErrNoRoom, free>>20)
		}
	}
	return nil
}

// reserve counts bytes that are about to be written.
func (b *Blocks) reserve(bytes int64) error {
	if err := b.CheckDisk(bytes); err != nil {
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.bytes+bytes > b.cfg.Budget {
		return fmt.Errorf("%w: the budget of this peer is %d MiB", ErrNoRoom, b.cfg.Budget>>20)
	}
	b.bytes += bytes
	return nil
}

// release gives back what reserve counted.
func (b *Blocks) release(bytes int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.bytes -= bytes
}

// Size returns how many runs this peer owns or has blocks of, and the bytes of all files.
func (b *Blocks) Size() (runs int, bytes int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.runs), b.bytes
}

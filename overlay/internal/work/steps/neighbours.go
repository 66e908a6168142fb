package steps

import (
	"context"
	"io"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/compute/wasm"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/kv"
	"github.com/chorus-net/chorus/overlay/internal/work/blocks"
	"github.com/chorus-net/chorus/overlay/internal/work/durable"
)

// Keys lists the keys that a run reads. Package kv implements it.
type Keys interface {
	ListInputs(ctx context.Context, prefix string) ([][]byte, error)
	NewKeyIterator(prefix, after string, page int) *kv.KeyIterator
}

// Values reads values of any size. Package blob implements it.
type Values interface {
	GetStream(ctx context.Context, key string, opts ...client.GetOption) (*client.Stream, error)
}

// Jobs runs the tasks of a run. Package job implements it.
type Jobs interface {
	Scheduler
	Modules
}

// Scheduler runs each step as a job.
type Scheduler interface {
	RequireFunction(ctx context.Context, name string) error
	SubmitAs(ctx context.Context, spec client.JobSpec, by chord.PeerID) (compute.ID, error)
	WaitPart(ctx context.Context, q client.JobQuery) (client.JobPart, error)
	ResultsPart(ctx context.Context, q client.ResultsQuery) (client.ResultsPart, error)
	CancelJob(ctx context.Context, id string) error
}

// Modules stores and runs functions that are WebAssembly modules.
type Modules interface {
	StoreModule(ctx context.Context, code client.Code) (compute.Code, error)
	RunModule(ctx context.Context, code compute.Code, input []byte) (wasm.Result, error)
	ModuleRows(code compute.Code) *wasm.Rows
}

// Durable keeps the runs that outlive their owner. Package durable implements it.
type Durable interface {
	DurableJobs
	DurableSteps
	DurableRecords
	DurableFiles
}

// DurableJobs submits the durable job of a run, and reads what the ring has of it.
type DurableJobs interface {
	SubmitLed(ctx context.Context, id compute.ID, function string, input []byte, by chord.PeerID) error
	Read(ctx context.Context, id compute.ID) (durable.Summary, error)
	Spec(ctx context.Context, id compute.ID) (wire.DurableSpec, error)
	SpecAndInputs(ctx context.Context, id compute.ID) (spec wire.DurableSpec, inputs [][]byte, err error)
}

// DurableSteps notes which jobs are steps of a durable job.
type DurableSteps interface {
	AddStep(led, step compute.ID)
	RemoveStep(step compute.ID)
}

// DurableRecords keeps small values with a durable job.
type DurableRecords interface {
	Put(ctx context.Context, id compute.ID, name string, value []byte, expires time.Time) error
	Get(ctx context.Context, id compute.ID, name string) ([]byte, error)
	Remove(ctx context.Context, id compute.ID, name string) error
}

// DurableFiles keeps values of any size with a durable job.
type DurableFiles interface {
	WriteFile(ctx context.Context, id compute.ID, name string, r io.Reader, expires time.Time) (size int64, err error)
	ReadFile(ctx context.Context, id compute.ID, name string, p []byte, at int64) error
}

// Blocks keeps the files that tasks hand on. Package blocks implements it.
type Blocks interface {
	BlockRuns
	BlockTakeover
	BlockFiles
	BlockReader
}

// BlockRuns begins and ends the runs that blocks belong to.
type BlockRuns interface {
	Begin() (id wire.RunID)
	AddSource(id wire.RunID, name wire.BlockName, s blocks.Source)
	End(id wire.RunID, others []chord.PeerID)
}

// BlockTakeover passes the blocks of a run from one owner to the next.
type BlockTakeover interface {
	Take(id wire.RunID)
	TakeFrom(ctx context.Context, id wire.RunID, holder chord.PeerID) (has bool, err error)
	Release(id wire.RunID, next chord.PeerID)
}

// BlockFiles makes and finds files on this peer's disk.
type BlockFiles interface {
	Create(id wire.RunID, owner chord.PeerID) (*blocks.File, error)
	Local(id wire.RunID, owner chord.PeerID, name wire.BlockName) (path string, ok bool)
	Dir() (string, error)
	CheckDisk(bytes int64) error
}

// BlockReader reads blocks and inputs from the peers that have them.
type BlockReader interface {
	Read(ctx context.Context, peer chord.PeerID, run wire.RunID, ranges []wire.BlockRange, take func(i int, p []byte) error) error
	ReadFull(ctx context.Context, peer chord.PeerID, run wire.RunID, name wire.BlockName, p []byte, at int64) error
	ReadSource(ctx context.Context, owner chord.PeerID, run wire.RunID, name wire.BlockName, p []byte, at int64) error
}

package steps

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"syscall"

	"github.com/chorus-net/chorus/compute/shuffle"
	"github.com/chorus-net/chorus/compute/worker"
	"github.com/chorus-net/chorus/internal/machine"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/blob"
	"github.com/chorus-net/chorus/overlay/internal/data/kv"
	"github.com/chorus-net/chorus/overlay/internal/data/ordered"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/overlay/internal/work/blocks"
	"github.com/chorus-net/chorus/overlay/internal/work/durable"
	"github.com/chorus-net/chorus/overlay/internal/work/job"
)

// Steps runs jobs of steps, and the tasks of those of other peers.
type Steps struct {
	Sizes  Sizes  // of runs that this peer owns
	Bounds Bounds // of tasks that run here

	room    chan struct{} // has a token for each task that has memory, see memoryOfTask
	copies  copies        // of shared inputs and blocks that are being fetched
	graph   sync.Mutex    // guards the stages of all runs that this peer owns
	mesh    *mesh.Peer
	kv      *kv.Store
	ordered *ordered.Logs
	blob    *blob.Blobs
	job     *job.Driver
	durable *durable.Jobs
	blocks  *blocks.Blocks

	answerFunctions func(*worker.Registry) error // registers FunctionsFunc; nil if this peer has no engine
}

// Bounds say how much of what a task reads and writes is in memory.
type Bounds struct {
	// Sort is how many bytes a task sorts in memory. It is the same at all peers, so that combiners are called at the same points.
	Sort    int64
	Part    int64 // a part of more bytes is fetched to a file
	Sources int   // so many blocks are merged at once, each of which takes 128 KiB; more are made fewer first
}

// New returns what runs jobs of steps at a peer.
func New(mesh *mesh.Peer, kv *kv.Store, ordered *ordered.Logs, blob *blob.Blobs, job *job.Driver, blocks *blocks.Blocks) *Steps {
	memory, _ := machine.Usable()
	tasks := min(max(memory/4/memoryOfTask, 1), 1024)
	bounds := Bounds{Sort: 64 << 20, Part: 32 << 20, Sources: 256}
	return &Steps{Sizes: DefaultSizes, Bounds: bounds, room: make(chan struct{}, tasks), mesh: mesh, kv: kv, ordered: ordered, blob: blob, job: job, durable: job.Durable, blocks: blocks}
}

type contextKey struct{}

// With returns a context in which Of finds s. The contexts of tasks are made of one.
func (s *Steps) With(ctx context.Context) context.Context {
	return context.WithValue(ctx, contextKey{}, s)
}

// Of returns the Steps of the peer that runs a task, from the task's context. It returns nil for any other context.
func Of(ctx context.Context) *Steps {
	s, _ := ctx.Value(contextKey{}).(*Steps)
	return s
}

// taskError returns the error of a task as the scheduler needs it, which runs a task at another peer if this one is at fault.
func (s *Steps) taskError(err error) error {
	var failed *shuffle.FuncError
	switch {
	case errors.As(err, &failed) && failed.Stack != nil:
		return &worker.Panic{Text: fmt.Sprintf("%v, at key %q", failed.Err, failed.Key), Stack: failed.Stack}
	case isOfRing(err): // another peer may reach those that this one does not
		return &worker.Elsewhere{Err: &client.Error{Code: client.CodeNoAnswer, Message: fmt.Sprintf("%s: %v", s.mesh.DisplayName(s.mesh.Self.Peer), err), Err: err}}
	case errors.Is(err, blocks.ErrNoRoom), errors.Is(err, syscall.ENOSPC): // another peer may have room
		return &worker.Elsewhere{Err: fmt.Errorf("%s: %w", s.mesh.DisplayName(s.mesh.Self.Peer), err)}
	}
	return err
}

// isOfRing reports whether a task failed since peers did not answer, or had given up the run while its owner was out of reach.
func isOfRing(err error) bool {
	return errors.Is(err, blocks.ErrGone) || errors.Is(err, blocks.ErrOver) || errors.Is(err, client.ErrQuorum)
}

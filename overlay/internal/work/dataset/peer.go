package dataset

import (
	"context"
	"sync/atomic"

	"github.com/chorus-net/chorus/compute/worker"
	"github.com/chorus-net/chorus/internal/machine"
	ringtable "github.com/chorus-net/chorus/overlay/internal/data/table"
	"github.com/chorus-net/chorus/overlay/internal/work/steps"
)

// PeerOf returns the Peer of an *overlay.Node, or why it has none. Package overlay sets it, so that package data can reach what a node
// does not export.
var PeerOf func(node any) (*Peer, error)

// plain is the family of plans without functions. Every peer has it.
var plain = NewFamily("data/v1")

// Peer runs the plans of its program, and the tasks of any peer's plans.
type Peer struct {
	steps  *steps.Steps
	tables *ringtable.Tables
	values Streams
	cache  *cache
	limits atomic.Pointer[Limits]
}

// Limits bound the memory of datasets at a peer.
type Limits struct {
	Kept int64 // bytes of decoded parts and broadcasts
	Work int   // bytes that one operator of a task holds before it spills
	// CombineKeys is after how many keys a task writes what it has combined. Only tests change it: it shows in sums of floats.
	CombineKeys int
	Rules       *Rules // nil except in tests
}

// NewPeer returns the datasets of a peer. Kept parts get a quarter of its memory.
func NewPeer(s *steps.Steps) *Peer {
	memory, limited := machine.Usable()
	if !limited && memory > 1<<50 { // the system does not tell
		memory = 4 << 30
	}
	p := &Peer{steps: s, cache: newCache(0)}
	p.SetLimits(Limits{Kept: memory / 4, Work: int(min(max(memory/32, 2<<20), 64<<20)), CombineKeys: combineKeys})
	s.OnGone(p.cache.forget)
	return p
}

// Limits returns the present limits.
func (p *Peer) Limits() Limits { return *p.limits.Load() }

// SetLimits changes the limits for later tasks.
func (p *Peer) SetLimits(l Limits) {
	p.limits.Store(&l)
	p.cache.mu.Lock()
	defer p.cache.mu.Unlock()
	p.cache.stats.Budget = l.Kept
	p.cache.makeRoom(new(slot), 0)
}

// Stats returns what the peer holds decoded.
func (p *Peer) Stats() Stats {
	p.cache.mu.Lock()
	defer p.cache.mu.Unlock()
	s := p.cache.stats
	s.Parts = p.cache.recent.Len()
	return s
}

// Register registers the function that runs plans without functions of their own.
func (p *Peer) Register(r *worker.Registry) error {
	return r.Register(plain.name, func(ctx context.Context, input []byte) ([]byte, error) { return p.Task(ctx, plain, input) })
}

// Task runs a task with the functions of a family. The family's registered function calls it.
func (p *Peer) Task(ctx context.Context, family *Family, input []byte) ([]byte, error) {
	return p.steps.Do(ctx, input, func(ctx context.Context, step *steps.Task) error {
		program, err := parseProgram(step.Params, len(step.Reads))
		if err != nil {
			return err
		}
		limits := p.Limits()
		t := &Task{ctx: ctx, step: step, peer: p, family: family, work: limits.Work, combineKeys: limits.CombineKeys}
		return t.run(program)
	})
}

// fill puts a decoded block into the cache, unless the block has left the peer meanwhile.
func (p *Peer) fill(s *slot, value any) {
	p.cache.fill(s, value)
	if !p.steps.Has(s.key.block) {
		p.cache.forget(s.key.block)
	}
}

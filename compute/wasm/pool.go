package wasm

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"runtime"
	"sync"
	"time"

	"github.com/chorus-net/chorus/internal/machine"
)

// Limits are the limits of one run. 0 means the default of the pool.
type Limits struct {
	Time   time.Duration
	Memory int64 // of the module's linear memory, in bytes; at most 4 GiB
	Output int64 // in bytes
	Log    int64 // in bytes; the middle of a longer log is dropped, and the run goes on
}

// Config has the settings of a pool. A zero field means its default.
type Config struct {
	// CacheDir is the folder for compiled code. It is required, and is made if it does not exist. Pools and
	// processes may share it.
	CacheDir string
	// CacheBytes is how large this folder may get. The oldest files are removed first. The default is 1
	// GiB.
	CacheBytes int64
	// Lent says that the main function of this program calls RunIfChild first.
	Lent bool
	// Children is how many modules can run at the same time. The default is runtime.GOMAXPROCS(0).
	Children int
	// Modules is how many compiled modules a child keeps. The default is 8.
	Modules int
	// Idle is how long a child without work is kept. The default is 1 minute.
	Idle time.Duration
	// Compile is how long compiling a module may take. The default is 2 minutes.
	Compile time.Duration
	// Default has the limits for requests that do not set them: by default 1 minute, 256 MiB of memory, 4
	// MiB of output and 64 KiB of log.
	Default Limits
	// Ceiling has the highest limits that a request may set: by default 1 hour, 1 GiB of memory (or half of
	// what the process can use, if that is less), 64 MiB of output and 1 MiB of log.
	Ceiling Limits

	// spare is how much memory a child may use beside the ceiling. Tests change it.
	spare int64
}

// withDefaults returns c with the defaults in place of zeros.
func (c Config) withDefaults() Config {
	def := func(value *int, fallback int) {
		if *value == 0 {
			*value = fallback
		}
	}
	def(&c.Children, runtime.GOMAXPROCS(0))
	def(&c.Modules, 8)
	if c.CacheBytes == 0 {
		c.CacheBytes = 1 << 30
	}
	if c.spare == 0 {
		c.spare = childSpare
	}
	if c.Idle == 0 {
		c.Idle = time.Minute
	}
	if c.Compile == 0 {
		c.Compile = 2 * time.Minute
	}
	memory := int64(1 << 30)
	if whole := machine.Memory(); whole > 0 {
		memory = min(memory, whole/2/pageSize*pageSize)
	}
	c.Ceiling = c.Ceiling.or(Limits{Time: time.Hour, Memory: memory, Output: 64 << 20, Log: 1 << 20})
	c.Default = c.Default.or(Limits{
		Time:   min(time.Minute, c.Ceiling.Time),
		Memory: min(256<<20, c.Ceiling.Memory),
		Output: min(4<<20, c.Ceiling.Output),
		Log:    min(64<<10, c.Ceiling.Log),
	})
	return c
}

// validate returns an error if a setting is impossible.
func (c Config) validate() error {
	switch {
	case c.CacheDir == "":
		return errors.New("wasm: Config.CacheDir is empty")
	case c.CacheBytes < 0 || c.Children < 0 || c.Modules < 0 || c.Idle < 0 || c.Compile < 0:
		return errors.New("wasm: a field of Config is negative")
	case c.Ceiling.Memory > 4<<30:
		return errors.New("wasm: Config.Ceiling.Memory is over 4 GiB")
	}
	return c.Default.within(c.Ceiling)
}

// or returns l with the values of fallback in place of zeros.
func (l Limits) or(fallback Limits) Limits {
	if l.Time == 0 {
		l.Time = fallback.Time
	}
	if l.Memory == 0 {
		l.Memory = fallback.Memory
	}
	if l.Output == 0 {
		l.Output = fallback.Output
	}
	if l.Log == 0 {
		l.Log = fallback.Log
	}
	return l
}

// within returns an error if a limit is negative, or over that in ceiling.
func (l Limits) within(ceiling Limits) error {
	for _, field := range []struct {
		name       string
		value, max int64
	}{
		{"time (ns)", int64(l.Time), int64(ceiling.Time)},
		{"memory", l.Memory, ceiling.Memory},
		{"output", l.Output, ceiling.Output},
		{"log", l.Log, ceiling.Log},
	} {
		if field.value < 0 || field.value > field.max {
			return failure(KindLimits, "it asks for a %s limit of %d; this peer grants %d", field.name, field.value, field.max)
		}
	}
	return nil
}

// Stats are the counters of a pool.
type Stats struct {
	Children int    // processes that exist now
	Idle     int    // how many of them have no work
	Started  uint64 // processes that were ever started
	Loaded   uint64 // how often a child has compiled a module, or read it from the cache
	Runs     uint64
	Warm     uint64          // runs that found a reactor ready
	Failed   map[Kind]uint64 // requests and runs that failed, by the reason
}

// Pool runs modules in child processes. Its methods may be called from any goroutine.
type Pool struct {
	config   Config
	slots    chan struct{}      // holds a value for each run at a time
	starter  sync.Once          // starts startAll
	starts   chan *startRequest // requests for startAll
	ctx      context.Context    // ends with Close
	cancel   context.CancelFunc
	compiles compiles

	mu       sync.Mutex
	closed   bool
	idle     []*child // children without work, the least recently used first
	children map[*child]struct{}
	stats    Stats
	tasks    sync.WaitGroup // goroutines to wait for in Close
}

// New returns a pool. It starts no child before the first run.
func New(config Config) (*Pool, error) {
	config = config.withDefaults()
	if err := config.validate(); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(config.CacheDir, 0o700); err != nil {
		return nil, fmt.Errorf("wasm: make cache directory: %w", err)
	}
	ctx, cancel := context.WithCancelCause(context.Background())
	p := &Pool{
		config:   config,
		slots:    make(chan struct{}, config.Children),
		starts:   make(chan *startRequest),
		ctx:      ctx,
		cancel:   func() { cancel(ErrClosed) },
		children: make(map[*child]struct{}),
		stats:    Stats{Failed: make(map[Kind]uint64)},
	}
	return p, nil
}

// Close ends all runs with ErrClosed, and all child processes. It may be called again.
func (p *Pool) Close() error {
	p.mu.Lock()
	p.closed = true
	for c := range p.children {
		if c.idle != nil {
			c.idle.Stop()
		}
		c.kill(ErrClosed)
	}
	p.idle = nil
	p.mu.Unlock()
	p.cancel()
	p.tasks.Wait()
	return nil
}

// Stats returns the present counters.
func (p *Pool) Stats() Stats {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := p.stats
	s.Failed = maps.Clone(p.stats.Failed)
	s.Children, s.Idle = len(p.children), len(p.idle)
	return s
}

// Run runs a module once. It waits until a child is free, and the time limit begins after that. If ctx ends
// first, the child is killed, and the error is the cause of the context. Other errors are an [Error],
// [ErrNotLent] or [ErrClosed].
func (p *Pool) Run(ctx context.Context, req Request) (Result, error) {
	result, err := p.run(ctx, req)
	p.count(func(s *Stats) {
		if result.Warm {
			s.Warm++
		}
		if f := (*Error)(nil); errors.As(err, &f) {
			s.Failed[f.Kind]++
		}
	})
	return result, err
}

// run is Run without the counters.
func (p *Pool) run(ctx context.Context, req Request) (Result, error) {
	if !p.config.Lent {
		return Result{}, ErrNotLent
	}
	limits := req.Limits.or(p.config.Default)
	if err := limits.within(p.config.Ceiling); err != nil {
		return Result{}, err
	}
	if err := req.check(); err != nil {
		return Result{}, err
	}
	if !p.enter() {
		return Result{}, ErrClosed
	}
	defer p.tasks.Done()
	ctx, done := mergeContexts(ctx, p.ctx)
	defer done()

	facts, err := p.compiles.ensure(ctx, req.Hash, func() (facts, error) { return p.compile(ctx, &req) })
	if err != nil {
		return Result{}, err
	}
	if facts.memory > limits.Memory {
		return Result{}, failure(KindMemory, "it needs %d MiB to start; the limit is %d MiB",
			mebibytes(uint64(facts.memory)), limits.Memory>>20)
	}
	c, err := p.acquire(ctx, req.Hash)
	if err != nil {
		return Result{}, err
	}
	defer p.release(c)
	if !c.has(req.Hash) {
		code, _, err := req.read(ctx)
		if err != nil {
			return Result{}, err
		}
		if err := p.load(ctx, c, req.Hash, code); err != nil {
			return Result{}, err
		}
	}
	p.count(func(s *Stats) { s.Runs++ })
	return c.run(ctx, req.Hash, &req, limits)
}

// compile lets a child compile a module that is not in the cache directory yet.
func (p *Pool) compile(ctx context.Context, req *Request) (facts, error) {
	code, f, err := req.read(ctx)
	if err != nil {
		return facts{}, err
	}
	if f.memory > p.config.Ceiling.Memory {
		return f, nil // no limit is enough for it, so Run will refuse it
	}
	c, err := p.acquire(ctx, req.Hash)
	if err != nil {
		return facts{}, err
	}
	defer p.release(c)
	if c.has(req.Hash) {
		return f, nil // only the parent had forgotten that it is compiled
	}
	if err := p.load(ctx, c, req.Hash, code); err != nil {
		return facts{}, err
	}
	TrimCache(p.config.CacheDir, p.config.CacheBytes)
	return f, nil
}

// load lets a child load a module.
func (p *Pool) load(ctx context.Context, c *child, hash [32]byte, code []byte) error {
	p.count(func(s *Stats) { s.Loaded++ })
	return c.load(ctx, hash, code, p.config.Compile, p.config.Modules)
}

// enter reports whether the pool is open. If so, the caller has to call tasks.Done.
func (p *Pool) enter() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return false
	}
	p.tasks.Add(1)
	return true
}

// count changes the counters.
func (p *Pool) count(change func(*Stats)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change(&p.stats)
}

// mergeContexts returns a context that also ends when other does, with the same cause.
func mergeContexts(ctx, other context.Context) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(other, func() { cancel(context.Cause(other)) })
	return ctx, func() {
		stop()
		cancel(nil)
	}
}

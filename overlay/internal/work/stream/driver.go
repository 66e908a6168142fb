package stream

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/data/table"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

const (
	// existEvery is how often a peer looks into its own fences whether the ring has streams.
	existEvery = time.Second
	// lockTime is the time to live of a stream's lock. Another peer takes over this long after its holder died.
	lockTime = 3 * time.Second
	// tryEvery is how often a peer looks whether a lock is free although nothing says so.
	tryEvery = 30 * time.Second
	// stopTime is how long a stopping peer waits for its streams to end.
	stopTime = 1500 * time.Millisecond
	// Before it tries a lock, a peer waits yieldTime for each stream that it runs, and at most maxYield.
	yieldTime = 50 * time.Millisecond
	maxYield  = 500 * time.Millisecond
	// maxPause bounds the pause after a failure. It begins with a second.
	maxPause = time.Minute
)

// Driver runs streams at this peer. It imports nothing of how a query is answered.
type Driver struct {
	// Room bounds the rows that a stream holds in memory, in bytes. The default is that of package window. It is set before Start.
	Room int64

	mesh    *mesh.Peer
	replica *replica.Local
	ring    Ring
	catalog *Catalog
	engine  Engine
	clock   clock
	running atomic.Int64 // streams whose locks this peer holds

	streams map[string]*candidate // by name; the goroutine of run alone uses it
	stop    context.CancelFunc    // set by Start
	done    chan struct{}         // closed when run has ended
}

// candidate is a stream that this peer would run.
type candidate struct {
	stop context.CancelFunc
	free chan struct{}                     // has a token when the lock may be free
	done chan struct{}                     // closed when its goroutine has ended
	spec atomic.Pointer[client.StreamSpec] // the last one that this peer has run; nil: none
}

// Ring is what running streams need of the ring's keys.
type Ring interface {
	table.Keys
	GetStream(ctx context.Context, key string, opts ...client.GetOption) (*client.Stream, error)
	TryLock(ctx context.Context, name string, opts ...client.PutOption) (*client.Lock, error)
}

// New returns a driver.
func New(m *mesh.Peer, r *replica.Local, ring Ring, tables *table.Tables, engine Engine) *Driver {
	d := &Driver{mesh: m, replica: r, ring: ring, catalog: NewCatalog(ring, tables), engine: engine, streams: make(map[string]*candidate)}
	d.clock.mesh = m
	return d
}

// Start begins to run streams.
func (d *Driver) Start() {
	ctx, stop := context.WithCancel(d.mesh.Ctx)
	d.stop, d.done = stop, make(chan struct{})
	if !d.mesh.Group.Start(func() {
		defer close(d.done)
		d.run(ctx)
	}) {
		close(d.done)
	}
}

// Close gives the streams of this peer back, so that others go on at once. It may be called before Start, and again.
func (d *Driver) Close() {
	if d.stop == nil {
		return
	}
	d.stop()
	select {
	case <-d.done:
	case <-time.After(stopTime):
	}
	d.engine.Close()
}

// run waits until the ring has streams, and then follows which.
func (d *Driver) run(ctx context.Context) {
	for !d.replica.Fences.Has(client.StreamsNamespace) || !d.engine.Ready() {
		if !mesh.Sleep(ctx, existEvery) {
			return
		}
	}
	// The fence comes before the namespace is ordered. A watch that begins in between lapses.
	for ctx.Err() == nil {
		if err := d.watch(ctx); err != nil && ctx.Err() == nil && !passes(err) && !errors.Is(err, client.ErrLapsed) {
			d.mesh.Log.Warn("follow the list of streams", "err", err)
		}
		mesh.Sleep(ctx, existEvery)
	}
	var all sync.WaitGroup
	for _, c := range d.streams {
		all.Go(func() { <-c.done })
	}
	all.Wait()
}

// watch keeps a candidate for each stream, and tells it when its lock may be free.
func (d *Driver) watch(ctx context.Context) error {
	w, err := d.ring.Watch(ctx, client.WatchSpec{Prefix: client.StreamsNamespace + "/"})
	if err != nil {
		return err
	}
	defer w.Close()
	list, err := d.catalog.list(ctx)
	if err != nil {
		return err
	}
	there := make(map[string]bool)
	for _, s := range list {
		there[s.Into] = true
		if c := d.streams[s.Into]; c != nil {
			if ran := c.spec.Load(); ran != nil && ran.ID != s.ID { // another one has got the name while nobody watched
				d.end(s.Into)
			}
		}
		d.begin(ctx, s.Into)
	}
	for name := range d.streams {
		if !there[name] {
			d.end(name)
		}
	}
	for {
		events, err := w.Take(ctx, 1)
		if err != nil {
			return err
		}
		e := events[0]
		name, part, _ := strings.Cut(strings.TrimPrefix(e.Key, client.StreamsNamespace+"/"), "/")
		switch {
		case part == "spec" && e.Kind == client.EventPut:
			d.end(name) // another one may have had the name
			d.begin(ctx, name)
		case part == "spec" && e.Kind == client.EventDelete:
			d.end(name)
		case strings.HasPrefix(part, "run/") && e.Kind == client.EventDelete && d.streams[name] != nil:
			d.streams[name].look()
		}
	}
}

// look has a candidate that waits look for the lock at once.
func (c *candidate) look() {
	select {
	case c.free <- struct{}{}:
	default:
	}
}

// begin makes this peer a candidate for a stream. If it is one, the candidate looks for the lock.
func (d *Driver) begin(ctx context.Context, name string) {
	if c := d.streams[name]; c != nil {
		c.look()
		return
	}
	ctx, stop := context.WithCancel(ctx)
	c := &candidate{stop: stop, free: make(chan struct{}, 1), done: make(chan struct{})}
	if !d.mesh.Group.Start(func() {
		defer close(c.done)
		defer stop()
		d.keep(ctx, name, c)
	}) {
		stop()
		close(c.done)
	}
	d.streams[name] = c
}

// end stops a candidate, and waits for that.
func (d *Driver) end(name string) {
	if c := d.streams[name]; c != nil {
		c.stop()
		<-c.done
		d.forget(c)
		delete(d.streams, name)
	}
}

// forget removes what the engine keeps for the stream that a candidate has run.
func (d *Driver) forget(c *candidate) {
	if ran := c.spec.Swap(nil); ran != nil {
		d.engine.Forget(*ran)
	}
}

// lock takes the lock of a stream. The error is client.ErrConflict if another peer runs the stream, or if there is none that can run. Each
// attempt to take a lock is an entry of the log, so lock looks first.
func (d *Driver) lock(ctx context.Context, name string) (*client.Lock, error) {
	keys, err := d.ring.List(ctx, client.StreamKey(name, ""), "", 0)
	if err != nil {
		return nil, err
	}
	runs := func(key string) bool { return strings.HasPrefix(key, client.StreamKey(name, "run")+"/") }
	if !slices.Contains(keys, client.StreamKey(name, "spec")) || slices.ContainsFunc(keys, runs) {
		return nil, client.ErrConflict
	}
	if _, _, err := d.catalog.spec(ctx, name); errors.Is(err, client.ErrDamaged) { // the list of streams says so
		return nil, client.ErrConflict
	}
	return d.ring.TryLock(ctx, client.StreamKey(name, "run"), client.WithTTL(lockTime))
}

// keep runs a stream whenever this peer gets its lock, until ctx ends. If the stream is stopped, it waits for another one of the
// name: the driver ends it when it learns that there is none.
func (d *Driver) keep(ctx context.Context, name string, c *candidate) {
	wait := func(pause time.Duration) {
		select {
		case <-ctx.Done():
		case <-c.free:
		case <-time.After(pause):
		}
	}
	for pause, trouble := time.Second, existEvery; ctx.Err() == nil; {
		// Peers that run fewer streams are faster, so that the streams spread.
		mesh.Sleep(ctx, min(time.Duration(d.running.Load())*yieldTime, maxYield))
		l, err := d.lock(ctx, name)
		if err != nil && !errors.Is(err, client.ErrConflict) {
			wait(trouble)
			trouble = min(2*trouble, maxPause)
			continue
		}
		if trouble = existEvery; err != nil {
			wait(tryEvery)
			continue
		}
		began := time.Now()
		d.running.Add(1)
		err = d.hold(ctx, name, c, l, pause)
		d.running.Add(-1)
		end, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		_ = l.Unlock(end) // otherwise the lock passes on when its time is over
		cancel()
		if errors.Is(err, errStopped) {
			d.forget(c)
			continue
		}
		if time.Since(began) > maxPause+pause { // hold may have waited for the pause, too
			pause = time.Second
		}
		switch {
		case err == nil || ctx.Err() != nil:
		case errors.Is(err, client.ErrTokenLost): // no failure of the stream, so the pause does not grow
			wait(existEvery)
		default:
			d.mesh.Log.Warn("run a stream", "stream", name, "err", err)
			mesh.Sleep(ctx, pause) // another peer may take the lock meanwhile
			pause = min(2*pause, maxPause)
		}
	}
}

// hold runs a stream while this peer has its lock, and records any error in the stream's note. If any peer would hit the same error, it keeps
// the lock for a pause, so that they do not all try in turn.
func (d *Driver) hold(ctx context.Context, name string, c *candidate, l *client.Lock, pause time.Duration) error {
	ctx = l.Context(ctx)
	spec, version, err := d.catalog.spec(ctx, name)
	if errors.Is(err, client.ErrNotFound) {
		return errStopped
	}
	if err != nil {
		return err
	}
	r := &runner{ring: d.ring, tables: d.catalog.tables, spec: spec, version: version, token: l.Token(), peer: d.mesh.Name(), engine: d.engine}
	r.clock, r.log, r.room = d.clock.now, d.mesh.Log, d.Room
	c.spec.Store(&r.spec)
	err = r.run(ctx)
	if errors.Is(err, errStopped) {
		return err
	}
	if err == nil || ctx.Err() != nil {
		return context.Cause(ctx)
	}
	note := r.noted
	note.Peer = r.peer
	note.Problem, note.Fix = noteOf(err)
	if bad := r.put(ctx, note); errors.Is(bad, errStopped) {
		return bad
	}
	if lasting(err) {
		mesh.Sleep(ctx, pause)
	}
	return err
}

package mvcctest

import (
	"context"
	"errors"
	"math"
	"sync"
	"time"

	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/mvcc/service"
)

// ErrClosed is returned by a Local that was closed.
var ErrClosed = errors.New("closed")

var _ service.Service = (*Local)(nil)

// Local is a service.Service in memory. It behaves as that of a ring in which nothing ever fails.
type Local struct {
	mu      sync.RWMutex
	machine *mvcc.Machine
	changed chan struct{} // closed, and replaced, when something was applied
	leases  map[leaseKey]*countdown
	closed  bool
}

type leaseKey struct {
	ns string
	id int64
}

// countdown is the clock of a lease.
type countdown struct {
	lease mvcc.Lease
	ends  time.Time
	timer *time.Timer
}

// New returns a Local without any namespace. Close ends it.
func New() *Local {
	m, err := mvcc.Open(nothing{})
	if err != nil {
		panic(err) // there is nothing to read that could fail
	}
	return &Local{machine: m, changed: make(chan struct{}), leases: map[leaseKey]*countdown{}}
}

// nothing is an empty mvcc.Storage. The machine is never saved, so it keeps all in memory.
type nothing struct{}

func (nothing) Get([]byte) ([]byte, bool, error) { return nil, false, nil }

func (nothing) Walk(_, _ []byte, _ func(key, value []byte) bool) error { return nil }

// Close stops the clocks of the leases, and ends all calls that wait.
func (l *Local) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.closed {
		l.closed = true
		close(l.changed)
		for _, c := range l.leases {
			c.timer.Stop()
		}
	}
	return nil
}

// Do implements service.Service.
func (l *Local) Do(ctx context.Context, c mvcc.Command) (mvcc.Result, error) {
	if err := ctx.Err(); err != nil {
		return mvcc.Result{}, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	c.Large = true
	res, err := l.apply(c)
	if err != nil {
		return res, err
	}
	err = res.Complete(c.Txn, func(list []mvcc.Range) ([]mvcc.RangeResult, error) {
		page, err := l.machine.Range(c.Namespace, list[0])
		return []mvcc.RangeResult{page}, err
	})
	return res, err
}

// term is that of all entries.
const term = 1

func (l *Local) apply(c mvcc.Command) (mvcc.Result, error) {
	if l.closed {
		return mvcc.Result{}, ErrClosed
	}
	if err := c.Check(); err != nil {
		return mvcc.Result{Err: err}, nil
	}
	res, err := l.machine.Apply(l.machine.Applied()+1, term, c.AppendTo(nil))
	if err != nil {
		return res, err
	}
	if c.Grant != nil && res.Err == nil {
		l.start(c.Namespace, res.Lease)
	}
	if c.Txn != nil && res.Err == nil {
		for _, granted := range c.Txn.Leases {
			l.start(c.Namespace, granted.ID)
		}
	}
	for resume := (mvcc.Command{Namespace: c.Namespace, Large: true, Resume: true}); l.machine.Busy(c.Namespace) && err == nil; {
		_, err = l.machine.Apply(l.machine.Applied()+1, term, resume.AppendTo(nil))
	}
	for more := c.Compact != 0 || c.Drop; more && err == nil; {
		more, err = l.machine.Collect(math.MaxInt)
	}
	close(l.changed)
	l.changed = make(chan struct{})
	return res, err
}

// start has the time of a new lease begin.
func (l *Local) start(ns string, id int64) {
	lease, err := l.machine.Lease(ns, id)
	if err != nil {
		return // no key took it, so it was not granted
	}
	at := leaseKey{ns, id}
	if old := l.leases[at]; old != nil {
		old.timer.Stop()
	}
	c := &countdown{lease: lease}
	c.timer = time.AfterFunc(c.renew(), func() { l.expire(at, c) })
	l.leases[at] = c
}

// renew has the time begin anew, and returns how long it is.
func (c *countdown) renew() time.Duration {
	ttl := time.Duration(min(c.lease.TTL, math.MaxInt64/int64(time.Second))) * time.Second
	c.ends = time.Now().Add(ttl)
	return ttl
}

func (l *Local) expire(at leaseKey, c *countdown) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed || l.leases[at] != c || time.Now().Before(c.ends) {
		return // renewed while the timer went off
	}
	delete(l.leases, at)
	// It may have been revoked, which is as well.
	_, _ = l.apply(mvcc.Command{Namespace: at.ns, Expire: &mvcc.Expiry{Lease: at.id, Granted: c.lease.Granted, Term: term}})
}

// Range implements service.Service.
func (l *Local) Range(ctx context.Context, ns string, r mvcc.Range, _ bool) (mvcc.RangeResult, error) {
	if err := l.rlock(ctx); err != nil {
		return mvcc.RangeResult{}, err
	}
	defer l.mu.RUnlock()
	return l.machine.Range(ns, r)
}

// rlock takes the lock for reading, unless it returns an error.
func (l *Local) rlock(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	l.mu.RLock()
	if l.closed {
		l.mu.RUnlock()
		return ErrClosed
	}
	return nil
}

// Status implements service.Service.
func (l *Local) Status(ctx context.Context, ns string) (mvcc.Status, error) {
	if err := l.rlock(ctx); err != nil {
		return mvcc.Status{}, err
	}
	defer l.mu.RUnlock()
	s, _ := l.machine.Status(ns)
	return s, nil
}

// Renew implements service.Service.
func (l *Local) Renew(ctx context.Context, ns string, id int64) (int64, error) {
	if err := ctx.Err(); err != nil {
		return 0, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return 0, ErrClosed
	}
	lease, err := l.machine.Lease(ns, id)
	if err != nil {
		return 0, err
	}
	c := l.leases[leaseKey{ns, id}]
	c.timer.Reset(c.renew())
	return lease.TTL, nil
}

// TimeToLive implements service.Service.
func (l *Local) TimeToLive(ctx context.Context, ns string, id int64) (mvcc.Lease, int64, [][]byte, error) {
	if err := l.rlock(ctx); err != nil {
		return mvcc.Lease{}, 0, nil, err
	}
	defer l.mu.RUnlock()
	lease, err := l.machine.Lease(ns, id)
	if err != nil {
		return lease, 0, nil, err
	}
	keys, err := l.machine.LeaseKeys(ns, id)
	remaining := time.Until(l.leases[leaseKey{ns, id}].ends)
	return lease, max(int64(remaining/time.Second), 0), keys, err
}

// Leases implements service.Service.
func (l *Local) Leases(ctx context.Context, ns string) ([]int64, error) {
	if err := l.rlock(ctx); err != nil {
		return nil, err
	}
	defer l.mu.RUnlock()
	var ids []int64
	l.machine.Leases(func(of string, lease mvcc.Lease) bool {
		if of == ns {
			ids = append(ids, lease.ID)
		}
		return of <= ns
	})
	return ids, nil
}

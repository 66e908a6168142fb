package disk

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	ds "github.com/ipfs/go-datastore"
)

// MemoryDisk holds the data of the engine Memory. It outlives the Store that is opened on it, as a folder
// does.
type MemoryDisk struct {
	mu     sync.RWMutex
	keys   ordered // the keys of values, in order
	values map[string][]byte
	fault  error                // what every write fails with, see Fail
	delay  func() time.Duration // see Delay

	space   atomic.Pointer[int64] // see SetFree; nil: not known
	crashed atomic.Bool           // the Store that has it open crashed, and will let go soon
	free    chan struct{}         // holds a token while no Store has it open
}

// NewMemoryDisk returns an empty MemoryDisk.
func NewMemoryDisk() *MemoryDisk {
	m := &MemoryDisk{values: make(map[string][]byte), free: make(chan struct{}, 1)}
	m.unlock()
	return m
}

// Fail makes every write fail with err, until Fail(nil). Errors of package syscall are treated like those
// of a real disk: ENOSPC becomes ErrFull.
func (m *MemoryDisk) Fail(err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.fault = err
}

// SetFree says how many bytes are free on the disk, however much is written. The store then refuses what it would refuse on a
// file system with that much space.
func (m *MemoryDisk) SetFree(bytes int64) { m.space.Store(&bytes) }

// freeBytes returns what SetFree has set, if it was called.
func (m *MemoryDisk) freeBytes() (bytes int64, known bool) {
	if p := m.space.Load(); p != nil {
		return *p, true
	}
	return 0, false
}

// Delay makes each commit take as long as delay returns, as the sync of a real disk does. The goroutine that writes calls it. nil is
// no delay.
func (m *MemoryDisk) Delay(delay func() time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.delay = delay
}

// Harm damages a named value (Store.PutMeta), as a fault of a disk would.
func (m *MemoryDisk) Harm(name string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	b := append([]byte{}, m.values[metaKey(name)]...) // readers keep the old one
	b[0] ^= 1
	m.values[metaKey(name)] = b
}

// sync takes as long as Delay says.
func (m *MemoryDisk) sync() {
	m.mu.RLock()
	delay := m.delay
	m.mu.RUnlock()
	if delay != nil {
		time.Sleep(delay())
	}
}

// lock takes the disk for one Store. It returns ErrLocked if another has it open. It waits for one that
// crashed, until ctx ends.
func (m *MemoryDisk) lock(ctx context.Context) error {
	if !m.crashed.Load() {
		select {
		case <-m.free:
			return nil
		default:
			return ErrLocked
		}
	}
	select {
	case <-m.free:
		m.crashed.Store(false)
		return nil
	case <-ctx.Done():
		return fmt.Errorf("%w by a crashed store: %w", ErrLocked, ctx.Err())
	}
}

// unlock lets the next Store open the disk.
func (m *MemoryDisk) unlock() { m.free <- struct{}{} }

// open returns an engine on the disk.
func (m *MemoryDisk) open() engine { return &memoryEngine{m} }

// memoryEngine is the engine on a MemoryDisk.
type memoryEngine struct{ m *MemoryDisk }

var _ engine = (*memoryEngine)(nil)

// commit implements engine.commit.
func (e *memoryEngine) commit(ops []op) error {
	e.m.sync()
	e.m.mu.Lock()
	defer e.m.mu.Unlock()
	if e.m.fault != nil {
		return fmt.Errorf("commit to memory: %w", e.m.fault)
	}
	for _, o := range ops {
		if o.value == nil {
			e.m.keys.remove(o.key)
			delete(e.m.values, o.key)
			continue
		}
		if _, held := e.m.values[o.key]; !held {
			e.m.keys.add(o.key)
		}
		e.m.values[o.key] = append([]byte{}, o.value...) // a new slice: readers keep the old one
	}
	return nil
}

// get returns the value of a key, and whether there is one. The slice is never changed.
func (e *memoryEngine) get(key string) ([]byte, bool) {
	e.m.mu.RLock()
	defer e.m.mu.RUnlock()
	v, ok := e.m.values[key]
	return v, ok
}

// view implements engine.view.
func (e *memoryEngine) view(key string, fn func([]byte) error) (bool, error) {
	v, ok := e.get(key)
	if !ok {
		return false, nil
	}
	return true, fn(v)
}

// walk implements engine.walk. The next commit waits until it returns, so that fn sees the state of one moment.
func (e *memoryEngine) walk(prefix, from string, fn func([]byte, func() ([]byte, error)) bool) error {
	e.m.mu.RLock()
	defer e.m.mu.RUnlock()
	for from = max(prefix, from); ; {
		key, ok := e.m.keys.next(from)
		if !ok || !strings.HasPrefix(key, prefix) {
			return nil
		}
		if !fn([]byte(key), func() ([]byte, error) { return e.m.values[key], nil }) {
			return nil
		}
		from = key + "\x00"
	}
}

// settle implements engine.settle: there is no housekeeping.
func (e *memoryEngine) settle(int) bool { return false }

// needs implements engine.needs.
func (e *memoryEngine) needs() (bytes int64, soon bool) { return 0, false }

// headroom implements engine.headroom.
func (e *memoryEngine) headroom() int64 { return 0 }

// Sync implements engine.Sync: nothing survives the process anyway.
func (e *memoryEngine) Sync(context.Context, ds.Key) error { return nil }

// Close implements io.Closer. The data stays in the MemoryDisk.
func (e *memoryEngine) Close() error { return nil }

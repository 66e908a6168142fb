package etcd

import (
	"bytes"
	"context"
	"errors"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/mvcc/service"
)

// feed delivers the namespace's events to all watches that are up to date. One goroutine runs read while there are watches, and
// for a while longer. Any goroutine may call the other methods.
//
// A watch starts in three steps: reserve gives it an ID, the client is told of it, and begin starts its events. So the client
// hears of the watch before any event.
type feed struct {
	server *Server
	ctx    context.Context // of the server
	run    sync.WaitGroup  // the reader; an old and a new one may overlap briefly

	mu      sync.Mutex
	index   index // watches that are up to date; their streams serve the others
	streams map[*stream]struct{}
	watches int                // how many all streams have
	told    int64              // the watches in the index have all events through this revision
	id      uint32             // of the namespace, see mvcc.Status
	reading bool               // a goroutine reads, and told is valid
	rest    *time.Timer        // stops the reader after idle without watches
	stop    context.CancelFunc // ends the reading
}

const (
	// maxWatches bounds the watches of a server, those of waiters for locks included.
	maxWatches = 200_000
	// idle is how long a feed keeps reading without watches, since the next one may come soon.
	idle = 30 * time.Second
)

// change is an event in etcd's form. All watches share it, so it must not be modified.
type change struct {
	plain, withPrev *mvccpb.Event // without and with the version before, which a watch may ask for
	revision        int64
	size            int // about how much memory it takes, in bytes
}

// newChange copies what it needs: the events of a follower share memory, and a queue would keep all of it.
func newChange(e *mvcc.Event) *change {
	kv := e.KV
	kv.Key, kv.Value = bytes.Clone(kv.Key), bytes.Clone(kv.Value)
	c := &change{plain: eventOf(e.Deleted, &kv), revision: kv.Mod, size: 256 + len(kv.Key) + len(kv.Value)}
	c.withPrev = c.plain
	if e.Prev != nil {
		prev := *e.Prev
		prev.Key, prev.Value = kv.Key, bytes.Clone(prev.Value)
		c.withPrev = &mvccpb.Event{Type: c.plain.Type, Kv: c.plain.Kv, PrevKv: keyValue(&prev)}
		c.size += len(prev.Value)
	}
	return c
}

func newFeed(ctx context.Context, s *Server) *feed {
	return &feed{server: s, ctx: ctx, streams: map[*stream]struct{}{}}
}

// present returns the namespace's ID and the feed's revision, for begin. It asks another peer only if the feed is not reading.
func (f *feed) present(ctx context.Context) (mvcc.Status, error) {
	f.mu.Lock()
	reading, status := f.reading, mvcc.Status{ID: f.id, Revision: f.told}
	f.mu.Unlock()
	if reading {
		return status, nil
	}
	return f.server.current(ctx)
}

// Errors of watches that cannot begin, in etcd's words.
var (
	errEmptyRange  = errors.New("mvcc: watcher range is empty")
	errDuplicateID = errors.New("mvcc: duplicate watch ID provided on the WatchStream")
)

// reserve gives a watch its ID, or a free one if that is 0.
func (f *feed) reserve(w *watch) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	st := w.stream
	if f.watches >= maxWatches {
		return rpctypes.ErrGRPCRequestTooManyRequests
	}
	if st.ctx.Err() != nil || f.ctx.Err() != nil {
		return context.Canceled
	}
	if w.id == 0 {
		for st.watches[st.nextID] != nil {
			st.nextID++
		}
		w.id = st.nextID
		st.nextID++
	} else if st.watches[w.id] != nil {
		return errDuplicateID
	}
	w.behind = true
	st.watches[w.id] = w
	if f.watches++; f.rest != nil {
		f.rest.Stop()
		f.rest = nil
	}
	return nil
}

// begin starts a reserved watch at w.next. If the feed is not reading, it starts at now, which comes from present or current.
func (f *feed) begin(w *watch, now mvcc.Status) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if w.gone.Load() || f.ctx.Err() != nil {
		return
	}
	if !f.reading {
		ctx, stop := context.WithCancel(f.ctx)
		f.reading, f.stop, f.told, f.id = true, stop, now.Revision, now.ID
		f.run.Go(func() { f.read(ctx) })
	}
	f.place(w)
}

// place puts a watch into the index, or hands it to its stream if it is behind. The caller holds the lock.
func (f *feed) place(w *watch) {
	if w.behind = w.next <= f.told; w.behind {
		w.stream.fallBehind(w)
		return
	}
	f.index.add(w)
}

// remove ends a watch, and reports whether it was there.
func (f *feed) remove(w *watch) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.drop(w)
}

// drop is remove with the lock held.
func (f *feed) drop(w *watch) bool {
	if w.stream.watches[w.id] != w {
		return false
	}
	delete(w.stream.watches, w.id)
	w.gone.Store(true)
	if !w.behind {
		f.index.remove(w)
	}
	if f.watches--; f.watches == 0 {
		f.rest = time.AfterFunc(idle, f.sleep)
	}
	return true
}

// sleep ends the reading if there is still no watch.
func (f *feed) sleep() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.watches == 0 && f.reading {
		f.stop()
		f.reading = false
	}
}

// wait returns when the feed has ended. The server's context is done.
func (f *feed) wait() {
	f.mu.Lock()
	if f.rest != nil {
		f.rest.Stop()
	}
	f.mu.Unlock()
	f.run.Wait()
}

// read delivers events until ctx ends. After an error it resumes where it was.
func (f *feed) read(ctx context.Context) {
	// missed is set when undelivered events were compacted.
	for missed := false; ctx.Err() == nil; {
		f.mu.Lock()
		from := f.told + 1
		f.mu.Unlock()
		err := f.follow(ctx, from, missed, func(events []mvcc.Event, upTo int64) bool {
			f.tell(ctx, events, upTo)
			return true
		})
		missed = errors.Is(err, mvcc.ErrCompacted)
		if missed || err == nil || ctx.Err() != nil {
			continue
		}
		f.server.Log.Debug("following the namespace for etcd clients", "err", err)
		pause(ctx)
	}
}

// follow reads from a revision on. If missed is set, it only finds out where to resume.
func (f *feed) follow(ctx context.Context, from int64, missed bool, fn func(events []mvcc.Event, upTo int64) bool) error {
	follower, err := f.server.Service.Follow(ctx, f.server.Namespace, from)
	if err != nil {
		return err
	}
	defer follower.Close()
	// A follower notices if the namespace is created again while it runs. The status shows whether that happened before.
	moved, err := f.settle(ctx, missed)
	if err != nil || moved {
		return err
	}
	return each(ctx, follower, fn)
}

// follow calls fn with the changes from a revision on, until it returns false.
func follow(ctx context.Context, s *Server, from int64, fn func(events []mvcc.Event, upTo int64) bool) error {
	follower, err := s.Service.Follow(ctx, s.Namespace, from)
	if err != nil {
		return err
	}
	defer follower.Close()
	return each(ctx, follower, fn)
}

// each calls fn with what a follower yields, until fn returns false.
func each(ctx context.Context, follower service.Follower, fn func(events []mvcc.Event, upTo int64) bool) error {
	for {
		events, upTo, err := follower.Next(ctx)
		if err != nil {
			return err
		}
		if !fn(events, upTo) {
			return nil
		}
	}
}

// pause waits a little before the namespace is tried again.
func pause(ctx context.Context) {
	select {
	case <-ctx.Done():
	case <-time.After(250 * time.Millisecond):
	}
}

// tell queues events at the streams that watch them. A watch whose queue is full falls behind. ctx is the reader's.
func (f *feed) tell(ctx context.Context, events []mvcc.Event, upTo int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if ctx.Err() != nil { // this reader was stopped, and another one may run already
		return
	}
	m := matchAll(&f.index, events, f.told)
	for _, w := range m.watches {
		if changes := m.events[w]; !w.stream.offer(message{watch: w, changes: changes, revision: upTo}) {
			f.index.remove(w)
			w.next, w.behind = changes[0].revision, true
			w.stream.fallBehind(w)
		}
	}
	f.told = max(f.told, upTo)
	f.server.saw(upTo)
}

// settle reports whether the feed must resume at another revision. If it has missed events, all watches fall behind, and their
// streams find out which have lost any. If the namespace was created again, all watches end.
func (f *feed) settle(ctx context.Context, missed bool) (moved bool, err error) {
	status, err := f.server.Service.Status(ctx, f.server.Namespace)
	if err != nil {
		return false, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := ctx.Err(); err != nil { // as in tell
		return false, err
	}
	anew := f.id != status.ID && f.id != 0 || status.Revision < f.told
	f.id = status.ID
	if !anew && !missed {
		return false, nil
	}
	next := f.told + 1
	f.told = status.Revision
	if anew {
		f.server.revision.Store(status.Revision)
	}
	for st := range f.streams {
		for _, w := range st.watches {
			switch {
			case anew:
				f.drop(w)
				st.tellCompacted(w, &status)
			case !w.behind:
				f.index.remove(w)
				w.next = max(w.next, next)
				f.place(w)
			}
		}
		if anew {
			st.interrupt()
		}
	}
	return true, nil
}

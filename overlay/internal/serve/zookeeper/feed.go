package zookeeper

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/chorus-net/chorus/store/mvcc"
)

// errSilent ends a connection that has waited too long for the feed. The client then tries another peer.
var errSilent = errors.New("namespace does not tell its changes")

const (
	// maxWatches bounds the nodes that a connection watches, and maxAllWatches those of all connections.
	maxWatches    = 1 << 20
	maxAllWatches = 4 << 20
	// maxNotices bounds a client's queued events. With more it is disconnected. It then reconnects, restores its watches, and
	// learns once what it has missed. The events of one revision are queued whole, since no client could have read them sooner.
	maxNotices = 100_000
)

// feed follows the namespace for all connections, and queues each event at those that watch for it. One goroutine runs run
// while there is a connection. Any goroutine may call the other methods.
//
// A connection with watches reads the namespace at revision told, see conn.look. So a read never shows a change whose event is
// still on its way.
type feed struct {
	server *Server

	mu    sync.Mutex
	told  int64         // all events through this revision are queued; 0: not known
	moved chan struct{} // closed, and replaced, when told rises
	conns map[*conn]struct{}
	all   watches[*conn]     // each is in conn.watched, too
	count int                // the sum of the nodes that each connection watches
	stop  context.CancelFunc // ends run
}

func newFeed(s *Server) *feed {
	return &feed{server: s, moved: make(chan struct{}), conns: map[*conn]struct{}{}}
}

// join has the feed run for a connection, until it leaves.
func (f *feed) join(c *conn) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.conns) == 0 {
		var ctx context.Context
		ctx, f.stop = context.WithCancel(f.server.ctx)
		f.told = 0
		f.server.running.Go(func() { f.run(ctx) })
	}
	f.conns[c] = struct{}{}
	c.config = f.server.config(c.net.LocalAddr())
}

// leave ends all watches of a connection.
func (f *feed) leave(c *conn) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for path := range c.watched {
		c.unwatch(path, ^watchKind(0))
	}
	if delete(f.conns, c); len(f.conns) == 0 {
		f.stop()
	}
}

// watches returns how many connections watch nodes, how many nodes they watch, and how many pairs of the two there are.
func (f *feed) watches() (conns, paths, pairs int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for c := range f.conns {
		conns += min(len(c.watched), 1)
	}
	return conns, len(f.all.paths), f.count
}

// connections returns the connections that have a session, the oldest first.
func (f *feed) connections() []*conn {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.SortedFunc(maps.Keys(f.conns), func(a, b *conn) int { return a.opened.Compare(b.opened) })
}

// run reads changes until ctx ends, and begins again after errors.
func (f *feed) run(ctx context.Context) {
	for ctx.Err() == nil {
		err := f.follow(ctx)
		if errors.Is(err, mvcc.ErrCompacted) {
			f.lost(ctx)
		}
		if ctx.Err() == nil {
			f.server.Log.Debug("following the namespace for ZooKeeper clients", "err", err)
			sleep(ctx, 100*time.Millisecond)
		}
	}
}

// follow delivers all events after told, or from now on if told is not known.
func (f *feed) follow(ctx context.Context) error {
	s := f.server
	f.mu.Lock()
	told := f.told
	f.mu.Unlock()
	if told == 0 {
		status, err := s.Service.Status(ctx, s.Namespace)
		if err != nil {
			return err
		}
		told = status.Revision
		f.tell(ctx, nil, told)
	}
	follower, err := s.Service.Follow(ctx, s.Namespace, told+1)
	if err != nil {
		return err
	}
	defer follower.Close()
	for {
		events, upTo, err := follower.Next(ctx)
		if err != nil {
			return err
		}
		f.tell(ctx, events, upTo)
	}
}

// lost disconnects all clients after events were missed, or the namespace was created again. When they return, setWatches finds
// out what they have missed.
func (f *feed) lost(ctx context.Context) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if ctx.Err() != nil {
		return
	}
	f.told = 0
	f.server.hints.clear()
	for c := range f.conns {
		c.end()
	}
}

// tell queues the events through a revision. ctx is the reader's.
func (f *feed) tell(ctx context.Context, events []mvcc.Event, upTo int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if ctx.Err() != nil { // another follower may run already
		return
	}
	for i := range events {
		f.all.match(&events[i], func(c *conn, n notice, spent watchKind) {
			c.unwatch(n.path, spent)
			c.notify(n)
		})
	}
	if upTo > f.told {
		f.told = upTo
		close(f.moved)
		f.moved = make(chan struct{})
	}
}

// at waits until the feed has reached revision least, calls fn, and returns the feed's revision. The feed stands still while fn
// runs, so watches that fn adds get exactly the later events.
func (f *feed) at(ctx context.Context, least int64, fn func()) (int64, error) {
	var over <-chan time.Time
	for {
		f.mu.Lock()
		told, moved := f.told, f.moved
		if told != 0 && told >= least {
			if fn != nil {
				fn()
			}
			f.mu.Unlock()
			return told, nil
		}
		f.mu.Unlock()
		if over == nil {
			over = time.After(patience)
		}
		select {
		case <-moved:
		case <-over:
			return 0, errSilent
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
}

// watch adds watches, and returns which of the kinds are new. It must be called inside feed.at.
func (c *conn) watch(path string, kinds watchKind) (watchKind, error) {
	f := c.server.feed
	if c.watched[path] == 0 {
		if len(c.watched) >= maxWatches || f.count >= maxAllWatches {
			return 0, codeTimeout
		}
		f.count++
	}
	c.watched[path] |= kinds
	return f.all.add(c, path, kinds), nil
}

// unwatch removes watches. It must be called inside feed.at, or under the feed's lock.
func (c *conn) unwatch(path string, kinds watchKind) {
	f := c.server.feed
	if c.watched[path]&kinds == 0 {
		return
	}
	if c.watched[path] &^= kinds; c.watched[path] == 0 {
		delete(c.watched, path)
		f.count--
	}
	f.all.remove(c, path, kinds)
}

// notify queues an event for the client. The feed's lock is held.
func (c *conn) notify(n notice) {
	if len(c.notices) >= maxNotices && c.notices[len(c.notices)-1].zxid != n.zxid {
		c.end()
		return
	}
	c.notices = append(c.notices, n)
	c.memory.claim.Add(n.memory())
	select {
	case c.news <- struct{}{}:
	default:
	}
}

package zookeeper

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/chorus-net/chorus/store/mvcc"
)

// errSilent ends a connection whose answer would have to wait for the feed for too long. The client then tries another peer.
var errSilent = errors.New("namespace does not tell its changes")

const (
	// maxWatches bounds the nodes that a connection watches, and maxAllWatches those of all connections.
	maxWatches    = 1 << 20
	maxAllWatches = 4 << 20
	// maxNotices bounds the events that wait for a client. One that has more is disconnected: it connects again, says
	// which watches it has, and is told once what it has missed.
	maxNotices = 100_000
)

// feed follows the namespace for all connections, and gives each the events that it watches for. One goroutine reads the changes
// (run), as long as there is a connection. All other methods may be called from any goroutine.
//
// It gives out changes in order, and told says how far it is. A connection that watches anything reads the namespace as of
// told, see conn.look. So what it reads never shows a change whose event is still on its way.
type feed struct {
	server *Server

	mu    sync.Mutex
	told  int64         // all changes up to this revision have been given out; 0: not known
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

// watches returns how many nodes are watched, once for each connection that does.
func (f *feed) watches() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.count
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

// follow gives out all changes from where the feed was, or from now on if that is not known.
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

// lost disconnects all clients after changes were missed, or the namespace has begun again. When they come back, setWatches
// finds out what they have missed.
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

// tell gives out the changes up to a revision, which were read under ctx.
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

// at waits until all changes up to a revision have been given out, calls fn, and returns the revision that has been
// reached. Nothing is given out while fn runs. So watches that fn begins are told exactly what comes after that revision.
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

// watch adds a watch of a connection, and returns which of the kinds are new. The caller is in a function of feed.at.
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

// unwatch removes watches. The caller is in a function of feed.at, or has its lock.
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
	if len(c.notices) >= maxNotices {
		c.end()
		return
	}
	c.notices = append(c.notices, n)
	select {
	case c.news <- struct{}{}:
	default:
	}
}

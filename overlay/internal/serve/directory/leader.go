package directory

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/overlay/internal/serve/members"
	"github.com/chorus-net/chorus/store"
)

// The round trips that each step needs come on top of these times.
const (
	// probeEvery is the pause between two reads while somebody requires a leader.
	probeEvery = time.Second
	// validTime is how long a read that the leader has answered lets new calls in.
	validTime = 2 * probeEvery
	// minorityTime is how long reads may fail while most replicas are away. It is as long as etcd waits before it ends streams.
	minorityTime = 3 * time.Second
	// firstTime replaces it until a leader has answered for the first time, since no stream would end.
	firstTime = 500 * time.Millisecond
	// silentTime is how long reads may fail while most replicas seem to be there.
	silentTime = 2 * mesh.OpTimeout
	// tick is the step in which these three are counted, and the pause after a read that has failed.
	tick = 100 * time.Millisecond
)

// monitor finds out whether this peer reaches the leader of a namespace. See The leader in doc.go.
type monitor struct {
	dir       *Directory
	namespace string
	shard     atomic.Pointer[store.ShardID] // nil until the namespace is known to be ordered; then it never changes
	wake      chan struct{}                 // asks for a read now

	mu      sync.Mutex
	led     context.Context //nolint:containedctx // ends when the leader is lost, and is replaced when one is found
	lose    context.CancelFunc
	valid   time.Time     // until when the last answer of the leader counts
	decided chan struct{} // closed, and replaced, when a leader has answered or is lost
	users   int           // the callers of RequireLeader that are not done
	used    bool          // there was one since the last read
}

func newMonitor(d *Directory, namespace string) *monitor {
	m := &monitor{dir: d, namespace: namespace, wake: make(chan struct{}, 1), decided: make(chan struct{})}
	m.led, m.lose = context.WithCancel(context.Background())
	return m
}

// RequireLeader implements members.Cluster.
func (m *monitor) RequireLeader(ctx context.Context) (context.Context, context.CancelFunc, error) {
	m.mu.Lock()
	if m.led.Err() == nil && !time.Now().Before(m.valid) {
		decided := m.decided
		m.mu.Unlock()
		mesh.Signal(m.wake)
		select {
		case <-decided:
		case <-ctx.Done():
			return nil, nil, ctx.Err()
		case <-m.dir.mesh.Done():
			return nil, nil, client.ErrClosed
		}
		m.mu.Lock()
	}
	defer m.mu.Unlock()
	if m.led.Err() != nil {
		return nil, nil, members.ErrNoLeader
	}
	if m.users, m.used = m.users+1, true; m.valid.IsZero() {
		mesh.Signal(m.wake) // run has gone idle since it decided
	}
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(m.led, func() { cancel(members.ErrNoLeader) })
	return ctx, sync.OnceFunc(func() {
		stop()
		cancel(nil)
		m.mu.Lock()
		defer m.mu.Unlock()
		m.users--
	}), nil
}

// isLost reports whether the last decision was that there is no leader.
func (m *monitor) isLost() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.led.Err() != nil
}

// doubt makes new calls wait for another read.
func (m *monitor) doubt() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.valid = time.Time{}
	mesh.Signal(m.wake)
}

// run reads once, and then whenever that is needed, until ctx ends.
func (m *monitor) run(ctx context.Context) {
	for first := true; m.find(ctx, first); first = false {
		select {
		case <-m.wake:
			continue
		case <-time.After(probeEvery):
		case <-ctx.Done():
			return
		}
		if m.isIdle() {
			select {
			case <-m.wake:
			case <-ctx.Done():
				return
			}
		}
	}
}

// isIdle reports whether nobody has required a leader since it was last called. If so, the next caller wakes run.
func (m *monitor) isIdle() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	idle := m.users == 0 && !m.used
	if m.used = false; idle {
		m.valid = time.Time{}
	}
	return idle
}

// find returns true when a leader has answered, and false when ctx ends. Meanwhile it decides that there is none, if that takes
// too long.
func (m *monitor) find(ctx context.Context, first bool) bool {
	var failures atomic.Int32
	found := make(chan struct{})
	if !m.dir.mesh.Group.Start(func() {
		defer close(found)
		for !m.probe(ctx) && mesh.Sleep(ctx, tick) {
			failures.Add(1)
		}
	}) {
		return false
	}
	for waited := tick; ; waited += tick {
		select {
		case <-found:
			if ctx.Err() != nil {
				return false
			}
			m.decide(true)
			return true
		case <-time.After(tick):
		}
		limit := minorityTime
		if first && m.replicas().Epoch > 0 {
			limit = firstTime
		}
		// A read does not fail while bytes arrive over a slow line.
		if trip := m.trip(); waited > limit+10*trip && !m.hasMajority() || waited > silentTime+20*trip && failures.Load() >= 2 {
			m.decide(false)
		}
	}
}

// probe reads through the leader, and reports whether that has answered. A namespace that is not ordered counts as led, so that
// calls get the error which says so.
func (m *monitor) probe(ctx context.Context) bool {
	ctx, cancel := rpc.WithPatience(ctx, mesh.OpTimeout+10*m.trip())
	defer cancel()
	err := m.findShard(ctx)
	if err == nil {
		err = m.dir.logs.Confirm(ctx, *m.shard.Load())
	}
	return !errors.Is(err, client.ErrQuorum) && (err == nil || ctx.Err() == nil)
}

// findShard sets shard, unless that is known already.
func (m *monitor) findShard(ctx context.Context) error {
	if m.shard.Load() != nil {
		return nil
	}
	id, err := m.dir.kv.OrderedShard(ctx, m.namespace)
	if err == nil {
		m.shard.Store(&id)
	}
	return err
}

// decide records whether there is a leader, and logs it if that is news.
func (m *monitor) decide(led bool) {
	valid := time.Now().Add(validTime + 3*m.trip())
	m.mu.Lock()
	changed := led != (m.led.Err() == nil)
	if !led {
		m.lose()
	} else if m.valid = valid; changed {
		m.led, m.lose = context.WithCancel(context.Background())
	}
	close(m.decided)
	m.decided = make(chan struct{})
	m.mu.Unlock()
	if log := m.dir.mesh.Log; changed && led {
		log.Info("a port serves its clients again: the namespace has a leader", "namespace", m.namespace)
	} else if changed {
		log.Warn("a port sends its clients to other peers: this one reaches no leader of the namespace", "namespace", m.namespace,
			"fix", "peer ring (to see who is missing), then start the peers that are down")
	}
}

// replicas returns the configuration of the namespace's shard, or the zero value if this peer does not know it.
func (m *monitor) replicas() store.Config {
	if id := m.shard.Load(); id != nil {
		return m.dir.replica.Shards.Config(*id)
	}
	return store.Config{}
}

func (m *monitor) trip() time.Duration { return m.dir.mesh.Trip(m.replicas().Members()...) }

// hasMajority reports whether most voters are in the ring and not suspected. If the voters are not known, it reports whether any
// other peer is there.
func (m *monitor) hasMajority() bool {
	view, voters, there := m.dir.mesh.View(), m.replicas().Voters, 0
	for _, v := range voters {
		if m.dir.mesh.Present(v) && !view.Suspect(v.Peer) {
			there++
		}
	}
	return there >= store.Majority(len(voters)) || len(voters) == 0 && view.Len() > 1
}

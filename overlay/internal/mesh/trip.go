package mesh

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/store"
)

const (
	// maxTrip bounds the round trip that waits are based on, so that a peer that answers slowly cannot stretch them for ever.
	maxTrip = time.Second
	// measureEvery is the least time between two measurements of the round trip to one peer.
	measureEvery = 10 * time.Second
	// maxMeasured bounds the peers whose round trips are remembered.
	maxMeasured = 4096
)

// trips holds the round trips to other peers, as measured by pings. The times of other calls would not do: they contain
// syncs and long polls, and two followers of a log may never call each other.
type trips struct {
	mu sync.Mutex
	to map[chord.PeerID]measured
}

// measured is the round trip to one peer.
type measured struct {
	trip  time.Duration // 0: no ping was answered yet
	began time.Time     // when the last measurement began
}

// Trip returns the longest TripTo of the voters.
func (m *Peer) Trip(voters ...store.Voter) (longest time.Duration) {
	for _, v := range voters {
		longest = max(longest, m.TripTo(v.Peer))
	}
	return longest
}

// TripTo returns the round trip to a peer, at most a second, or 0 if it is not known. It does not wait. If the measurement is
// old, it starts another one for later callers.
func (m *Peer) TripTo(id chord.PeerID) time.Duration {
	if id == m.Self.Peer || m.Host == nil {
		return 0
	}
	t := &m.trips
	t.mu.Lock()
	last := t.to[id]
	old := time.Since(last.began) >= measureEvery
	if old {
		if t.to == nil || len(t.to) >= maxMeasured {
			t.to = make(map[chord.PeerID]measured)
		}
		t.to[id] = measured{last.trip, time.Now()}
	}
	t.mu.Unlock()
	if old {
		m.Group.Start(func() { m.measure(id) })
	}
	if last.trip == 0 {
		last.trip = m.Host.BestRTT(id)
	}
	return min(last.trip, maxTrip)
}

// measure pings a peer twice, and keeps the shorter time. The first ping may have waited for a connection, or for a pause of
// either process.
func (m *Peer) measure(id chord.PeerID) {
	trip := OpTimeout
	for range 2 {
		took, err := m.RoundTrip(m.Ctx, id, OpTimeout)
		if err != nil {
			return
		}
		trip = min(trip, took)
	}
	m.trips.mu.Lock()
	defer m.trips.mu.Unlock()
	m.trips.to[id] = measured{trip, time.Now()}
}

// A peer is silent if it has sent nothing for quietTime, and then misses two pings. Each has pingTime and a round trip. One
// ping would not do: it also runs out while this process is paused.
const (
	quietTime = time.Second
	pingTime  = 750 * time.Millisecond
)

// ErrSilent is the cause with which a context of UntilSilent ends.
var ErrSilent = errors.New("the peer has fallen silent")

// UntilSilent returns a context that ends when a peer falls silent. It is for calls that may rightly take long, such as long
// polls, and that another peer could answer too. A call that ends within a second causes no ping.
func (m *Peer) UntilSilent(ctx context.Context, id chord.PeerID) (context.Context, context.CancelFunc) {
	if id == m.Self.Peer || m.Host == nil {
		return ctx, func() {}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	start := time.AfterFunc(quietTime, func() {
		m.Group.Start(func() {
			if m.awaitSilence(ctx, id) {
				cancel(ErrSilent)
			}
		})
	})
	return ctx, func() {
		start.Stop()
		cancel(nil)
	}
}

// awaitSilence returns true when a peer has fallen silent, or false when ctx ends or this peer stops. Any byte counts as an
// answer, since on a slow line a ping may wait behind large messages.
func (m *Peer) awaitSilence(ctx context.Context, id chord.PeerID) bool {
	for missed := 0; ctx.Err() == nil && m.Ctx.Err() == nil; {
		switch quiet := time.Since(m.Host.Heard(id)); {
		case quiet < quietTime:
			missed = 0
			Sleep(ctx, quietTime-quiet)
		case missed == 2:
			return true
		default:
			missed++
			_, _ = m.RoundTrip(ctx, id, pingTime+m.TripTo(id)) // Heard tells of an answer
		}
	}
	return false
}

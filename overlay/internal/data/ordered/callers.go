package ordered

import (
	"slices"
	"sync"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/store"
)

const (
	// callsSeen is after how many requests a leader looks by which peers they came.
	callsSeen = 256
	// minTenure is how long a member leads at least to which another one has handed over. So callers who take turns do not have the
	// leader move all the time. One that was elected may be any, and need not stay.
	minTenure = 5 * time.Second
	// followPause is the pause after an attempt to hand over to the callers.
	followPause = 20 * time.Millisecond
)

// callers counts by which peers the requests come that only a leader answers. Any goroutine may call it.
type callers struct {
	mu    sync.Mutex
	total int
	of    map[chord.PeerID]int
}

// note counts a request. ended is true after each callsSeen of them: then most is the peer by which three in four have come, or
// "" if there is none.
func (c *callers) note(from chord.PeerID) (most chord.PeerID, ended bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.of == nil {
		c.of = make(map[chord.PeerID]int)
	}
	c.of[from]++
	if c.total++; c.total < callsSeen {
		return "", false
	}
	for id, n := range c.of {
		if n >= callsSeen*3/4 {
			most = id
		}
	}
	c.total = 0
	clear(c.of)
	return most, true
}

// called notes by which peer a request for the leader has come. If most come by the same member, that one is to take the lead,
// and saves them the way to another peer and back.
func (g *group) called(from chord.PeerID) {
	if most, ended := g.callers.note(from); ended {
		g.do(func() { g.wanted, g.wantedAt = most, time.Now() })
	}
}

// followCallers hands over to the member that is wanted as the leader, unless it lags, or a lease may have lost its owner. That
// can be otherwise a moment later, so follow tries it again and again.
func (g *group) followCallers() error {
	now := time.Now()
	if g.wanted == "" || g.wanted == g.logs.mesh.Self.Peer || now.Sub(g.followed) < followPause {
		return nil
	}
	g.followed = now
	if now.Sub(g.wantedAt) > minTenure {
		g.wanted = "" // the callers have gone, or are too few
		return nil
	}
	if !g.transferring.IsZero() || now.Sub(g.chosen) < minTenure || !g.log.Config().Stable() || !g.leases.canTransfer() {
		return nil
	}
	if len(g.backlog.copiers) > 0 {
		return nil // the next leader would lack the entries behind their copies
	}
	has := g.log.Holds(g.applied())
	i := slices.IndexFunc(has, func(v store.Voter) bool { return v.Peer == g.wanted })
	if i < 0 || !g.isReachable(has[i]) || g.logs.compareDisk(has[i]) < 0 {
		return nil
	}
	g.transferring, g.wanted = now, "" // handOver gives it up if nobody takes over in time
	return g.log.Transfer(has[i])
}

package ordered

import (
	"slices"
	"sync"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/store"
)

const (
	// callsSeen is the number of requests in one sample.
	callsSeen = 256
	// minTenure is how long a leader keeps the lead after a transfer, so that it does not move back and forth. It does not
	// apply to an elected leader.
	minTenure = 5 * time.Second
	// followPause is the least time between two attempts of followCallers.
	followPause = 20 * time.Millisecond
)

// callers counts the requests to a leader by the peer that sent them. Any goroutine may call it.
type callers struct {
	mu    sync.Mutex
	total int
	of    map[chord.PeerID]int
}

// note counts a request. ended is true at the end of each sample. Then most is the peer that sent at least three quarters of
// the sample, or "".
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

// called records the sender of a request. A member that sends most requests should lead, which saves each of them a round trip.
func (g *group) called(from chord.PeerID) {
	if most, ended := g.callers.note(from); ended {
		g.do(func() { g.wanted, g.wantedAt = most, time.Now() })
	}
}

// followCallers transfers the lead to the wanted member, unless that member lags or a lease may have lost its owner. Both can
// change quickly, so it retries for up to minTenure.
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
	if !g.transferring.IsZero() || now.Sub(g.chosen) < minTenure || !g.log.Config().Stable() || !g.leasesCanTransfer() {
		return nil
	}
	if len(g.backlog.copiers) > 0 {
		return nil // the next leader would lack the entries after their snapshots
	}
	has := g.log.Holds(g.applied())
	i := slices.IndexFunc(has, func(v store.Voter) bool { return v.Peer == g.wanted })
	if i < 0 || !g.isReachable(has[i]) || g.logs.compareDisk(has[i]) < 0 {
		return nil
	}
	g.transferring, g.wanted = now, "" // handOver aborts the transfer if it takes too long
	return g.log.Transfer(has[i])
}

package ordered

import (
	"time"

	"github.com/chorus-net/chorus/store/mvcc"
)

const (
	// maxDeferTime is how long a command may wait to share a write with another one.
	maxDeferTime = 2 * time.Millisecond
	// maxDeferred bounds the deferred commands.
	maxDeferred = 1000
)

// proposal is a command that waits to be proposed.
type proposal struct {
	command []byte
	to      chan<- answer
	since   time.Time
}

// joinsQueue reports whether a command only joins a lock's queue, in which others wait already.
//
// Such a command is not urgent. A client that has released a lock often queues again at once, while the next holder is about to
// release it. If queueing started a disk write, that release would have to wait for it.
func (g *group) joinsQueue(c *mvcc.Command) bool {
	t := c.Txn
	if t == nil || len(t.If) != 1 || len(t.If[0].End) > 0 || len(t.Then) == 0 || t.Then[0].Put == nil || t.Then[0].Put.Lease == 0 {
		return false
	}
	return g.turns.isQueue(t.Then[0].Put.Key)
}

// deferProposal proposes a command together with the next one, or after maxDeferTime.
func (g *group) deferProposal(command []byte, to chan<- answer) {
	if g.log == nil || !g.log.Leads() {
		to <- answer{err: errMoved}
		return
	}
	if g.deferred = append(g.deferred, proposal{command, to, time.Now()}); len(g.deferred) >= maxDeferred {
		g.proposeDeferred()
	}
}

// deferredDue returns the time until the deferred commands must be proposed.
func (g *group) deferredDue() time.Duration {
	if len(g.deferred) == 0 {
		return time.Hour
	}
	return maxDeferTime - time.Since(g.deferred[0].since)
}

// proposeDeferred proposes the deferred commands, in order.
func (g *group) proposeDeferred() {
	list := g.deferred
	g.deferred = nil
	for _, p := range list {
		g.propose(p.command, p.to)
	}
}

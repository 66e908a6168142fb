package ordered

import (
	"time"

	"github.com/chorus-net/chorus/store/mvcc"
)

const (
	// maxDeferTime is how long a command may wait for another one that shares its write.
	maxDeferTime = 2 * time.Millisecond
	// maxDeferred bounds the commands that wait so.
	maxDeferred = 1000
)

// proposal is a command that waits to be proposed.
type proposal struct {
	command []byte
	to      chan<- answer
	since   time.Time
}

// joinsQueue reports whether a command only takes a place in the queue of a lock, behind others who wait already.
//
// Who has just given back a lock often wants it again at once. Meanwhile the next holder finishes, and gives it back too. If
// the former began a write to the disk, the latter would have to wait for its end, and the lock with it.
func (g *group) joinsQueue(c *mvcc.Command) bool {
	t := c.Txn
	if t == nil || len(t.If) != 1 || len(t.If[0].End) > 0 || len(t.Then) == 0 || t.Then[0].Put == nil || t.Then[0].Put.Lease == 0 {
		return false
	}
	return g.turns.isQueue(t.Then[0].Put.Key)
}

// deferProposal proposes a command that nobody is in a hurry for, together with the next one, or after maxDeferTime.
func (g *group) deferProposal(command []byte, to chan<- answer) {
	if g.log == nil || !g.log.Leads() {
		to <- answer{err: errMoved}
		return
	}
	if g.deferred = append(g.deferred, proposal{command, to, time.Now()}); len(g.deferred) >= maxDeferred {
		g.proposeDeferred()
	}
}

// deferredDue returns after how long the commands of deferProposal are proposed if no other one comes.
func (g *group) deferredDue() time.Duration {
	if len(g.deferred) == 0 {
		return time.Hour
	}
	return maxDeferTime - time.Since(g.deferred[0].since)
}

// proposeDeferred proposes the commands of deferProposal, in their order.
func (g *group) proposeDeferred() {
	list := g.deferred
	g.deferred = nil
	for _, p := range list {
		g.propose(p.command, p.to)
	}
}

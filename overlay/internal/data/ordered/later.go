package ordered

import (
	"time"

	"github.com/chorus-net/chorus/store/mvcc"
)

const (
	// laterTime is how long a command may wait for another one that shares its write.
	laterTime = 2 * time.Millisecond
	// maxLater bounds the commands that wait so.
	maxLater = 1000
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

// proposeLater proposes a command that nobody is in a hurry for, together with the next one, or after laterTime.
func (g *group) proposeLater(command []byte, to chan<- answer) {
	if g.log == nil || !g.log.Leads() {
		to <- answer{err: errMoved}
		return
	}
	if g.later = append(g.later, proposal{command, to, time.Now()}); len(g.later) >= maxLater {
		g.proposeWaiting()
	}
}

// laterDue returns after how long the commands of proposeLater are proposed if no other one comes.
func (g *group) laterDue() time.Duration {
	if len(g.later) == 0 {
		return time.Hour
	}
	return laterTime - time.Since(g.later[0].since)
}

// proposeWaiting proposes the commands of proposeLater, in their order.
func (g *group) proposeWaiting() {
	list := g.later
	g.later = nil
	for _, p := range list {
		g.propose(p.command, p.to)
	}
}

package ordered

import (
	"time"

	"github.com/chorus-net/chorus/store/raftlog"
)

// maxFresh bounds the reads that wait for the next round. They pile up at a leader that has lost its majority.
const maxFresh = 64 << 10

// reads holds a leader's linearizable reads, by Raft's ReadIndex. A read may proceed when a majority has confirmed the leader,
// and the leader has applied all that was committed before. A read passes three stages:
//
//	fresh      it waits for the next round of heartbeats, which all fresh reads share
//	asked      its round is under way
//	confirmed  it waits until its read index is applied
//
// The loop owns them. A read is a channel that receives nil when its caller may proceed, or an error.
type reads struct {
	fresh     []chan<- error
	number    uint64         // of the round under way, from raftlog.Group.Read; 0: there is none
	begun     time.Time      // when that began
	asked     []chan<- error // the reads of that round
	confirmed []confirmed
}

// confirmed holds reads that may proceed once index is applied.
type confirmed struct {
	index   uint64
	waiting []chan<- error
}

// begin starts a round for all fresh reads, unless one is under way.
func (r *reads) begin(log *raftlog.Group) error {
	if r.number != 0 || len(r.fresh) == 0 {
		return nil
	}
	number, err := log.Read()
	if err != nil {
		return err
	}
	r.number, r.begun, r.asked, r.fresh = number, time.Now(), r.fresh, nil
	return nil
}

// due returns the time until the round's heartbeats are repeated, since they or their replies may be lost.
func (r *reads) due() time.Duration {
	if r.number == 0 {
		return time.Hour
	}
	return tickEvery - time.Since(r.begun)
}

// confirm advances the reads of a round that a majority has answered.
func (r *reads) confirm(list []raftlog.ReadyRead) {
	for _, c := range list {
		if c.Number == r.number {
			r.confirmed = append(r.confirmed, confirmed{c.Index, r.asked})
			r.number, r.asked = 0, nil
		}
	}
}

// release answers the reads whose index is applied.
func (r *reads) release(applied uint64) {
	for len(r.confirmed) > 0 && r.confirmed[0].index <= applied {
		for _, to := range r.confirmed[0].waiting {
			to <- nil
		}
		r.confirmed = r.confirmed[1:]
	}
}

// fail answers all reads with an error, when this member no longer leads.
func (r *reads) fail(err error) {
	for _, c := range append(r.confirmed, confirmed{waiting: r.asked}, confirmed{waiting: r.fresh}) {
		for _, to := range c.waiting {
			to <- err
		}
	}
	*r = reads{}
}

// read queues a linearizable read. The channel must have room for the answer.
func (g *group) read(to chan<- error) {
	if g.log == nil || !g.log.Leads() {
		to <- errMoved
		return
	}
	if len(g.reads.fresh) >= maxFresh {
		to <- raftlog.ErrBusy
		return
	}
	g.reads.fresh = append(g.reads.fresh, to)
}

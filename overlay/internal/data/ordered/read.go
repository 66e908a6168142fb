package ordered

import (
	"time"

	"github.com/chorus-net/chorus/store/raftlog"
)

// maxFresh bounds the reads that wait for the next round. They pile up at a leader that no majority answers.
const maxFresh = 64 << 10

// reads are the linearizable reads of a leader. It may answer one when a majority has confirmed that it still leads, and when
// it has applied all that was committed before. Each read goes through three stages:
//
//	fresh      it waits until the round of messages under way has ended, and shares the next one with all others
//	asked      the members are being asked
//	confirmed  it waits until an entry is applied
//
// The loop owns them. A read is a channel that gets nil when its caller may look, or an error.
type reads struct {
	fresh     []chan<- error
	number    uint64         // of the round under way, by raftlog.Group.Read; 0: there is none
	begun     time.Time      // when that began
	asked     []chan<- error // the reads of that round
	confirmed []confirmed
}

// confirmed are reads that may look once an index is applied.
type confirmed struct {
	index   uint64
	waiting []chan<- error
}

// begin asks the members for all fresh reads, unless a round is under way.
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

// due returns when the leader has to ask again who confirms the reads under way: its heartbeats, or the answers to them,
// may be lost.
func (r *reads) due() time.Duration {
	if r.number == 0 {
		return time.Hour
	}
	return tickEvery - time.Since(r.begun)
}

// confirm takes in which rounds a majority has answered.
func (r *reads) confirm(list []raftlog.ReadyRead) {
	for _, c := range list {
		if c.Number == r.number {
			r.confirmed = append(r.confirmed, confirmed{c.Index, r.asked})
			r.number, r.asked = 0, nil
		}
	}
}

// release answers the reads for which enough entries are applied.
func (r *reads) release(applied uint64) {
	for len(r.confirmed) > 0 && r.confirmed[0].index <= applied {
		for _, to := range r.confirmed[0].waiting {
			to <- nil
		}
		r.confirmed = r.confirmed[1:]
	}
}

// fail answers all reads with an error, since this member leads no more.
func (r *reads) fail(err error) {
	for _, c := range append(r.confirmed, confirmed{waiting: r.asked}, confirmed{waiting: r.fresh}) {
		for _, to := range c.waiting {
			to <- err
		}
	}
	*r = reads{}
}

// read has the channel, which has room for it, told when a linearizable read may look at the machine.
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

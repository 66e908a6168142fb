package ordered

import (
	"errors"
	"slices"
	"time"

	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
	"github.com/chorus-net/chorus/store/raftlog"
)

// A replica that differs from the majority closes its log. So it neither leads nor votes, and it answers no read. It then copies the
// state of a replica of that majority, as a damaged one does. The verdict is on disk, so a restart changes nothing of that.
//
// If no state has a majority, nobody knows which is right. All replicas go on, and report the dispute until a later comparison
// finds a majority.

// verdictKey is the key of the last verdict among a shard's plain values. Earlier releases ignore it.
const verdictKey = "c"

// outcome is what a comparison means for one replica. The numbers are stored, and part of the protocol.
type outcome int64

const (
	agreed   outcome = 0 // a majority has its state, and no replica another one
	outvoted outcome = 1 // a majority has its state, and another replica differs
	disputed outcome = 2 // no state has a majority
	differs  outcome = 3 // a majority has another state
	replaced outcome = 4 // it differed, and has copied a state since
)

// verdict is the outcome of a replica's last comparison. It never changes once a group has published it.
type verdict struct {
	outcome outcome
	at      time.Time
	index   uint64        // of the entry at which the states were hashed
	took    time.Duration // this replica's hash
	gen     byte          // of the state that was hashed
	others  []uint64      // the incarnations of the voters that were not in the majority
}

// encode returns the numbers of a verdict in the order of its fields, in 8 bytes each. Times are in milliseconds.
func (v *verdict) encode() []byte {
	b := appendNumbers(nil, int64(v.outcome), v.at.UnixMilli(), int64(v.index), v.took.Milliseconds(), int64(v.gen))
	for _, n := range v.others {
		b = appendNumbers(b, int64(n))
	}
	return b
}

// readVerdict returns the verdict on disk. It is zero if there is none that can be read: the next comparison then makes a new one.
func (s *storage) readVerdict() verdict {
	b, _, err := s.disk.Value(s.shard, []byte(verdictKey))
	var o, at, index, took, gen int64
	if err == nil {
		b, err = cutNumbers(b, &o, &at, &index, &took, &gen)
	}
	if err != nil {
		return verdict{}
	}
	return verdict{outcome(o), time.UnixMilli(at), uint64(index), time.Duration(took) * time.Millisecond, byte(gen), incarnations(b)}
}

// incarnations reads numbers of 8 bytes.
func incarnations(b []byte) (list []uint64) {
	for len(b) >= 8 {
		var n int64
		b, _ = cutNumbers(b, &n)
		list = append(list, uint64(n))
	}
	return list
}

// judge takes the outcome of the comparison for a command. b has the outcome, and the incarnations of the voters that are not in the
// majority.
func (g *group) judge(command string, b []byte) error {
	var o int64
	b, err := cutNumbers(b, &o)
	if err != nil || o < int64(agreed) || o > int64(differs) {
		return errors.New("malformed outcome of a comparison")
	}
	h := g.hashes.expected[command]
	if h == nil || h.index == 0 || h.gen != g.storage.gen {
		return errors.New("its state is no longer the one that was compared")
	}
	delete(g.hashes.expected, command)
	v := &verdict{outcome(o), time.Now(), h.index, h.took, h.gen, incarnations(b)}
	if last := g.health.verdict.Load(); last != nil && last.index > v.index && v.outcome != differs {
		return nil // two comparisons have run at once
	}
	g.health.comparisons.Add(1)
	if err := g.saveVerdict(v); err != nil {
		g.fail(err)
	}
	switch l := g.leader.Load(); {
	case v.outcome == differs:
		g.logs.mesh.Log.Error("stopping the log of a shard, since its state differs from that of the majority", "shard", g.id, "index", v.index)
		g.health.differences.Add(1)
		g.health.differed.Store(&v.at)
		clear(g.hashes.expected)
		g.log, g.reopen = nil, time.Now()
		g.noteLeader()
		g.failAll(errMoved)
	case v.outcome == outvoted && l != nil && slices.Contains(v.others, l.Incarnation):
		g.elect(l.Incarnation) // callers need not find out that it has stopped
	}
	g.publishHealth() // before the caller asks
	return nil
}

// saveVerdict publishes a verdict, and starts to write it unless the disk is full.
func (g *group) saveVerdict(v *verdict) error {
	g.health.verdict.Store(v)
	if !g.logs.ownRoom().writes {
		return nil
	}
	return g.write(g.logs.mesh.Ctx, []disk.Write{{Key: []byte(verdictKey), Value: v.encode()}}, &pending{})
}

// lastOutcome returns the outcome of this replica's last comparison. Any goroutine may call it.
func (g *group) lastOutcome() outcome {
	if v := g.health.verdict.Load(); v != nil {
		return v.outcome
	}
	return agreed
}

// differs reports whether this replica must answer no read, since its state is not that of the majority.
func (g *group) differs() bool { return g.lastOutcome() == differs }

// mayCopyFrom reports whether a member may give this replica its state. One that has joined since the verdict has copied from the
// majority itself.
func (g *group) mayCopyFrom(member store.Voter) bool {
	v := g.health.verdict.Load()
	return v == nil || v.outcome != differs || !slices.Contains(v.others, member.Incarnation)
}

// heedVerdict is called before the log opens. If the state on disk is the one that differs, it has refill copy another.
func (g *group) heedVerdict() {
	var h raftlog.Head
	found, err := g.storage.readHead(headKey, &h)
	v := g.health.verdict.Load()
	if v == nil {
		saved := g.storage.readVerdict()
		v = &saved
	}
	if err == nil && !found {
		v = &verdict{} // the data was dropped
	}
	g.health.verdict.Store(v)
	g.damaged = g.damaged || v.outcome == differs && (err != nil || v.gen == g.storage.gen)
}

// noteReplaced is called when the log has opened. If the replica differed, it now has another state.
func (g *group) noteReplaced() error {
	if !g.differs() {
		return nil
	}
	v := *g.health.verdict.Load()
	v.outcome, v.others = replaced, nil
	g.health.differed.Store(&v.at)
	g.logs.mesh.Log.Info("replaced the state of a log that differed from the majority", "shard", g.id)
	return g.saveVerdict(&v)
}

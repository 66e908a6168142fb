package raftlog

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/chorus-net/chorus/store"
)

// Limits of a group. Messages are small, since a leader that does not know how far a replica has come repeats its first message
// to it until there is an answer.
const (
	maxMessage       = 64 << 10 // bytes of entries in a message, unless one entry alone has more
	entryOverhead    = 32       // bytes that an entry has in a message beside its data, at most
	maxInflight      = 64       // messages with entries on their way to one replica
	maxInflightBytes = 4 << 20  // of these entries: a connection drops messages when its queue has 16 MiB
	maxUncommitted   = 16 << 20 // bytes of entries that wait to be committed
)

var (
	// ErrNotLeader refuses a proposal or a read: another replica leads the group, or none does.
	ErrNotLeader = errors.New("not the leader of the shard's log")
	// ErrBusy refuses a proposal while too many wait to be committed.
	ErrBusy = errors.New("too many entries wait to be committed")
	// ErrBroken is returned when the library met a state that cannot be. The group does nothing any more: make
	// another one from what is on disk.
	ErrBroken = errors.New("broken Raft group")
	// ErrBadMessage refuses a message that no honest member sends.
	ErrBadMessage = errors.New("bad message of a Raft group")
)

// Group is this peer's part in the Raft group of one shard.
type Group struct {
	self     store.Voter
	config   store.Config
	log      *log
	node     *raft.RawNode     // the library's side; nil while this peer is no member, and after ErrBroken
	applied  uint64            // index of the last entry that Done has confirmed
	applying []*raftpb.Message // what the library gets back when Done is called
	reads    reads
	fetch    *Fetch // for the next Work; nil: nothing to copy
}

// New returns a group that goes on from what is on disk. applied is the index of the last entry whose
// effects are there.
func New(self store.Voter, c store.Config, saved Saved, applied uint64) (*Group, error) {
	l, err := newLog(saved, applied)
	if err != nil {
		return nil, err
	}
	g := &Group{self: self, config: c, log: l, applied: applied}
	return g, g.restart()
}

// restart makes the node anew, as a follower, from what the log has on disk. That is always safe: it is what a crash does.
func (g *Group) restart() (err error) {
	g.node, g.fetch, g.applying, g.reads = nil, nil, nil, reads{last: g.reads.last}
	if !g.config.IsMember(g.self) {
		return nil
	}
	g.log.config = g.config
	g.log.raiseTerm(uint64(g.config.Forces()) << 32) // see Elections in the package's documentation
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("begin Raft group: %v", p)
		}
	}()
	g.node, err = raft.NewRawNode(&raft.Config{
		ID: g.self.Incarnation, Storage: g.log, Applied: g.applied,
		ElectionTick: math.MaxInt32, HeartbeatTick: 1, PreVote: true, // so Tick only sends heartbeats
		MaxSizePerMsg: maxMessage, MaxInflightMsgs: maxInflight, MaxInflightBytes: maxInflightBytes, MaxUncommittedEntriesSize: maxUncommitted,
		AsyncStorageWrites: true, DisableProposalForwarding: true, StepDownOnRemoval: true, Logger: silent{},
	})
	return err
}

// try runs fn. If the library panics, the group is broken.
func (g *Group) try(fn func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			g.node = nil
			err = fmt.Errorf("%w: %v", ErrBroken, p)
		}
	}()
	return fn()
}

// Config returns the configuration that the group goes by.
func (g *Group) Config() store.Config { return g.config }

// Learn has the group go by a later configuration. Before that the configuration and each Save must be on disk, and Saved
// must have been called, since the node may begin anew. Older configurations change nothing.
//
// A leader goes on leading only in the three steps that the library knows: the voters stay, a joint configuration follows, or
// the shard settles on its new voters. After all others it is a follower, and there may be an election.
func (g *Group) Learn(c store.Config) error {
	old := g.config
	if c.Epoch <= old.Epoch {
		return nil
	}
	g.config = c
	if g.node == nil || !c.IsMember(g.self) || c.Epoch != old.Epoch+1 {
		return g.restart()
	}
	g.log.config = c
	same := slices.Equal(old.Voters, c.Voters)
	switch {
	case old.Stable() && c.Stable() && same: // a raised horizon
		return nil
	case old.Stable() && !c.Stable() && same:
		return g.try(func() error { g.node.ApplyConfChange(enter(c)); return nil })
	case !old.Stable() && c.Stable() && slices.Equal(old.Next, c.Voters):
		if err := g.try(func() error { g.node.ApplyConfChange(&raftpb.ConfChangeV2{}); return nil }); err != nil {
			return err
		}
		// The library confirms a read only when another voter answers, and there may be none left.
		g.reads.asked = 0
		return g.askReads()
	default: // given up, or forced
		return g.restart()
	}
}

// enter returns, in the library's terms, the change from a stable configuration to the joint one that follows it.
func enter(c store.Config) *raftpb.ConfChangeV2 {
	cc := &raftpb.ConfChangeV2{Transition: raftpb.ConfChangeTransitionJointExplicit.Enum()}
	add := func(set, others []store.Voter, change raftpb.ConfChangeType) {
		for _, v := range set {
			if !slices.Contains(others, v) {
				cc.Changes = append(cc.Changes, &raftpb.ConfChangeSingle{Type: change.Enum(), NodeId: new(v.Incarnation)})
			}
		}
	}
	add(c.Next, c.Voters, raftpb.ConfChangeAddNode)
	add(c.Voters, c.Next, raftpb.ConfChangeRemoveNode)
	return cc
}

// Propose appends an entry to the log, if this replica leads. It keeps data. Nothing says later that the entry was lost: if
// another replica takes the lead, the caller sees that by Leads, and does not know whether the entry will be committed.
func (g *Group) Propose(data []byte) error {
	_, err := g.ProposeAll([][]byte{data})
	return err
}

// ProposeAll is Propose for many entries, which share their messages. After an error only the first taken of them are in the log.
func (g *Group) ProposeAll(list [][]byte) (taken int, err error) {
	for taken < len(list) {
		if !g.Leads() {
			return taken, ErrNotLeader
		}
		// The library sends one message for a proposal. What that does not take would have to wait for an answer.
		m := &raftpb.Message{Type: raftpb.MsgProp.Enum(), From: new(g.self.Incarnation)}
		size := 0
		for _, data := range list[taken:] {
			if size += len(data) + entryOverhead; size > maxMessage && len(m.Entries) > 0 {
				break
			}
			m.Entries = append(m.Entries, &raftpb.Entry{Data: data})
		}
		err := g.try(func() error { return g.node.Step(m) })
		if errors.Is(err, raft.ErrProposalDropped) {
			err = ErrBusy
		}
		if err != nil {
			return taken, err
		}
		taken += len(m.Entries)
	}
	return taken, nil
}

// Campaign has this replica stand for election, unless it leads. Leads says later whether it has won. It may be called again.
func (g *Group) Campaign() error {
	if g.node == nil || g.Leads() {
		return nil
	}
	return g.try(func() error {
		if err := g.node.ForgetLeader(); err != nil {
			return err
		}
		return g.node.Campaign()
	})
}

// Tick has a leader send heartbeats. Their answers have it send again what was lost, and confirm reads.
func (g *Group) Tick() error {
	if !g.Leads() {
		return nil
	}
	return g.try(func() error { g.node.Tick(); return nil })
}

// Transfer has the leader hand over to another voter. Until that has happened, or Transfer is called
// with this peer itself, which gives it up, the group takes no proposals.
func (g *Group) Transfer(to store.Voter) error {
	if !g.Leads() {
		return ErrNotLeader
	}
	return g.try(func() error { g.node.TransferLeader(to.Incarnation); return nil })
}

// Leads reports whether this replica is the leader, as far as it knows.
func (g *Group) Leads() bool {
	return g.node != nil && g.node.BasicStatus().RaftState == raft.StateLeader
}

// Leader returns the voter that leads, as far as this replica knows. ok is false if it knows of none.
func (g *Group) Leader() (v store.Voter, ok bool) {
	if g.node == nil {
		return v, false
	}
	return g.voter(g.node.BasicStatus().Lead)
}

// Term returns the present term.
func (g *Group) Term() uint64 { return g.log.head.Term }

// voter returns the member with an incarnation.
func (g *Group) voter(id uint64) (store.Voter, bool) {
	for _, set := range [2][]store.Voter{g.config.Voters, g.config.Next} {
		for _, v := range set {
			if v.Incarnation == id {
				return v, true
			}
		}
	}
	return store.Voter{}, false
}

// Lagging returns the members that have not confirmed all entries. It is for a leader: others get none.
func (g *Group) Lagging() (list []store.Voter) {
	if !g.Leads() {
		return nil
	}
	last := g.log.head.Last
	g.node.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		if v, ok := g.voter(id); ok && v != g.self && p.Match < last {
			list = append(list, v)
		}
	})
	return list
}

// Holds returns the other voters that have confirmed all entries up to an index. It is for a leader: others get none. It
// returns none either as long as these entries are not committed.
func (g *Group) Holds(index uint64) (list []store.Voter) {
	if !g.Leads() || g.node.BasicStatus().GetCommit() < index {
		return nil
	}
	g.node.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		if v, ok := g.voter(id); ok && v != g.self && p.Match >= index && !p.IsLearner {
			list = append(list, v)
		}
	})
	return list
}

// RetryCopies has the leader offer its state again to the replicas to which it has offered it. It would wait for ever for one
// whose copy has failed, or whose answer is lost. A replica that still copies ignores the offer.
func (g *Group) RetryCopies() error {
	if !g.Leads() {
		return nil
	}
	var waiting []uint64
	g.node.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		if p.State == tracker.StateSnapshot {
			waiting = append(waiting, id)
		}
	})
	return g.try(func() error {
		for _, id := range waiting {
			g.node.ReportSnapshot(id, raft.SnapshotFailure)
		}
		return nil
	})
}

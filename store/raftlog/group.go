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

// Limits of a group. Messages are small, since a leader that probes a follower repeats its first message until there is an
// answer.
const (
	maxMessage       = 64 << 10 // bytes of entries in a message, unless one entry alone has more
	entryOverhead    = 32       // most bytes of an entry in a message, beside its data
	maxInflight      = 64       // append messages in flight to one replica
	maxInflightBytes = 4 << 20  // bytes of those; a connection drops messages when its queue has 16 MiB
	maxUncommitted   = 16 << 20 // bytes of entries that wait to be committed
)

var (
	// ErrNotLeader refuses a proposal or a read: another replica leads the group, or none does.
	ErrNotLeader = errors.New("not the leader of the shard's log")
	// ErrBusy refuses a proposal while too many wait to be committed.
	ErrBusy = errors.New("too many entries wait to be committed")
	// ErrBroken is returned after the library has panicked. The group is unusable: make a new one from disk.
	ErrBroken = errors.New("broken Raft group")
	// ErrBadMessage refuses a message that no honest member sends.
	ErrBadMessage = errors.New("bad message of a Raft group")
)

// Group is this peer's replica in the Raft group of one shard.
type Group struct {
	self     store.Voter
	config   store.Config
	log      *log
	node     *raft.RawNode     // nil while this peer is not a member, and after ErrBroken
	applied  uint64            // index of the last entry that Done has confirmed
	applying []*raftpb.Message // what the library gets back when Done is called
	reads    reads
	fetch    *Fetch // for the next Work; nil: nothing to copy
	yielded  bool   // it has given way to another candidate since it last campaigned
	ahead    bool   // for the next Work
}

// New returns a group that continues from saved. applied is the index of the last entry whose effects are on disk.
func New(self store.Voter, c store.Config, saved Saved, applied uint64) (*Group, error) {
	l, err := newLog(saved, applied)
	if err != nil {
		return nil, err
	}
	g := &Group{self: self, config: c, log: l, applied: applied}
	return g, g.restart()
}

// restart recreates the node as a follower, from the saved log. That is always safe, since a crash does the same.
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

// Config returns the group's current configuration.
func (g *Group) Config() store.Config { return g.config }

// Learn switches the group to a later configuration, and ignores older ones. The node may restart, so first the configuration
// and every Save must be on disk, and Saved must have been called.
//
// A leader keeps the lead only in the three steps that the library knows: the voters stay the same, a joint configuration is
// entered, or it is completed. After any other step it is a follower.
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
	case old.Stable() && c.Stable() && same: // only the horizon has changed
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
	default: // an abandoned move, or a forced recovery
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

// Propose appends an entry to the log, if this replica leads. The group keeps data. There is no notice if the entry is lost:
// once Leads is false, the caller does not know whether it will be committed.
func (g *Group) Propose(data []byte) error {
	_, err := g.ProposeAll([][]byte{data})
	return err
}

// ProposeAll is Propose for many entries, which share messages. After an error only the first taken entries are in the log.
func (g *Group) ProposeAll(list [][]byte) (taken int, err error) {
	for taken < len(list) {
		if !g.Leads() {
			return taken, ErrNotLeader
		}
		// The library sends one message for each proposal. Entries that do not fit would have to wait for its reply.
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

// Campaign starts an election, unless this replica leads. Leads shows later whether it has won. It may be called again.
func (g *Group) Campaign() error {
	if g.node == nil || g.Leads() {
		return nil
	}
	g.yielded = false
	return g.try(func() error {
		if err := g.node.ForgetLeader(); err != nil {
			return err
		}
		return g.node.Campaign()
	})
}

// notePreVote compares a member that asks for a pre-vote with this one, to find out which of them should campaign.
func (g *Group) notePreVote(from store.Voter, m *raftpb.Message) {
	members, last := g.config.Members(), g.log.head.Last
	term, err := g.log.Term(last)
	switch {
	case err != nil: // that entry is still being saved
	case m.GetLogTerm() < term || m.GetLogTerm() == term && m.GetIndex() < last:
		g.ahead = true
	case m.GetTerm() > g.Term() && slices.Index(members, from) < slices.Index(members, g.self):
		g.yielded = true
	}
}

// Tick makes a leader send heartbeats. Their replies trigger resends, and confirm reads.
func (g *Group) Tick() error {
	if !g.Leads() {
		return nil
	}
	return g.try(func() error { g.node.Tick(); return nil })
}

// Transfer starts to transfer the lead to another voter. The group refuses proposals until that is done. Calling Transfer with
// this peer itself aborts it.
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

// Lagging returns the members that have not acknowledged all entries. It returns none unless this replica leads.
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

// Holds returns the other voters that have acknowledged all entries through index. It returns none unless this replica leads
// and index is committed.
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

// RetryCopies makes the leader repeat its open snapshot offers. Otherwise it would wait for ever for a replica whose copy
// failed, or whose reply was lost. A replica that is still copying ignores the offer.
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

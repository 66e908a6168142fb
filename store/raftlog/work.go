package raftlog

import (
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/chorus-net/chorus/store"
)

// Entry is one entry of the log. One without data begins a term, and does nothing.
type Entry struct {
	Index, Term uint64
	Data        []byte
}

// Message is for another member. The receiver hands Data to Step.
type Message struct {
	To    store.Voter
	Epoch uint64
	Data  []byte
}

// Fetch says that this replica lacks entries that the leader has compacted. It must copy the leader's snapshot, and then call
// Install.
type Fetch struct {
	From store.Voter
	// Index is the least applied index that the snapshot must have.
	Index uint64
	term  uint64
}

// Work is what the driver must do. Its parts may run concurrently, except where a field says otherwise.
type Work struct {
	Messages  []Message // may be sent now
	Save      *Save     // nil: nothing to save
	Committed []Entry   // to be applied in order, before Done is called
	Reads     []ReadyRead
	Fetch     *Fetch // nil: nothing to copy
	// Ahead says that another member campaigns with a shorter log than this one's. If the leader is gone, this member should
	// campaign instead.
	Ahead bool
}

// Save is a write to disk. Several may be in flight, and must complete in order.
type Save struct {
	Head Head
	// Entries replace those of the same and higher indexes.
	Entries []Entry
	// Installed says that the fetched snapshot replaces the state.
	Installed bool
	// Sync asks for a call of Saved. Without it the head may share a later write.
	Sync bool
	// Written says that an earlier Save has everything but a newer commit index. No write is needed: call Saved when the
	// earlier ones are on disk. The head may share a later write. This is the usual case when a leader only announces its
	// commit index.
	Written bool

	stable   []*raftpb.Entry   // Entries, as the library has them
	snapshot *raftpb.Snapshot  // where the snapshot ends; set if Installed is
	then     []*raftpb.Message // the library's messages to deliver after the write, to this replica and others
	after    []Message         // further messages that Work holds back until then
}

// HasWork reports whether there is something to do.
func (g *Group) HasWork() bool { return g.node != nil && (g.fetch != nil || g.node.HasReady()) }

// Work returns the pending work. Done must follow before any other call except Saved.
func (g *Group) Work() (w Work, err error) {
	var rd raft.Ready
	if err := g.try(func() error { rd = g.node.Ready(); return nil }); err != nil {
		return w, err
	}
	leads := g.Leads()
	var wait []Message
	for _, m := range rd.Messages {
		switch m.GetTo() {
		case raft.LocalAppendThread:
			w.Save = g.newSave(m)
			continue
		case raft.LocalApplyThread:
			w.Committed, g.applying = entries(m.GetEntries()), m.GetResponses()
			continue
		}
		msg, ok, err := g.message(m)
		switch {
		case err != nil:
			return w, err
		case !ok:
		case leads && (m.GetType() == raftpb.MsgApp || m.GetType() == raftpb.MsgHeartbeat || m.GetType() == raftpb.MsgTimeoutNow):
			w.Messages = append(w.Messages, msg)
		default:
			wait = append(wait, msg)
		}
	}
	// A candidate's term and vote must be on disk before others hear of them. Otherwise a crash could let it lead one term
	// twice.
	if w.Save != nil && w.Save.Sync {
		w.Save.after = wait
	} else {
		w.Messages = append(w.Messages, wait...)
	}
	if g.fetch != nil && g.fetch.Index > g.log.head.Commit { // otherwise a snapshot was installed since the offer
		w.Fetch = g.fetch
	}
	g.fetch = nil
	w.Ahead, g.ahead = g.ahead, false
	w.Reads = g.reads.confirm(rd.ReadStates)
	return w, nil
}

// message encodes a message of the library. ok is false if its receiver is no member any more.
func (g *Group) message(m *raftpb.Message) (msg Message, ok bool, err error) {
	to, ok := g.voter(m.GetTo())
	if !ok {
		return msg, false, nil
	}
	data, err := proto.Marshal(m)
	return Message{To: to, Epoch: g.config.Epoch, Data: data}, true, err
}

// newSave returns what the library wants written, and brings the head up to date.
func (g *Group) newSave(m *raftpb.Message) *Save {
	s := &Save{stable: m.GetEntries(), Entries: entries(m.GetEntries()), then: m.GetResponses(), snapshot: m.GetSnapshot()}
	h := &g.log.head
	if m.Term != nil {
		h.Term, h.Vote, h.Commit = m.GetTerm(), m.GetVote(), m.GetCommit()
	}
	if s.Installed = !raft.IsEmptySnap(s.snapshot); s.Installed {
		at := s.snapshot.GetMetadata()
		h.StartIndex, h.StartTerm, h.Last = at.GetIndex(), at.GetTerm(), at.GetIndex()
		h.Commit = max(h.Commit, h.StartIndex)
	}
	if n := len(s.Entries); n > 0 {
		h.Last = s.Entries[n-1].Index
	}
	h.Forces = uint64(g.config.Forces())
	s.Head, s.Sync = *h, len(s.then) > 0 || s.Installed
	if s.Sync {
		old := g.log.asked
		s.Written = !s.Installed && len(s.Entries) == 0 &&
			h.Term == old.Term && h.Vote == old.Vote && h.Last == old.Last && h.Forces == old.Forces
		if !s.Written {
			g.log.asked = *h
		}
	}
	return s
}

// Saved reports that a Save and all earlier ones are on disk. It returns the messages that may now be sent.
func (g *Group) Saved(s *Save) (list []Message, err error) {
	if s.Installed {
		if err := g.log.ApplySnapshot(s.snapshot); err != nil {
			return nil, err
		}
		g.applied = s.snapshot.GetMetadata().GetIndex()
	}
	if err := g.log.Append(s.stable); err != nil {
		return nil, err
	}
	list = s.after
	for _, m := range s.then {
		if m.GetTo() == g.self.Incarnation {
			if err := g.try(func() error { return g.node.Step(m) }); err != nil && !errors.Is(err, raft.ErrProposalDropped) {
				return list, err
			}
			continue
		}
		msg, ok, err := g.message(m)
		if err != nil {
			return list, err
		}
		if ok {
			list = append(list, msg)
		}
	}
	return list, nil
}

// Done reports that the last Work's entries are applied.
func (g *Group) Done() error {
	for _, m := range g.applying {
		if list := m.GetEntries(); len(list) > 0 {
			g.applied = list[len(list)-1].GetIndex()
		}
		if err := g.try(func() error { return g.node.Step(m) }); err != nil {
			return err
		}
	}
	g.applying = nil
	return g.askReads()
}

func entries(list []*raftpb.Entry) []Entry {
	if len(list) == 0 {
		return nil
	}
	out := make([]Entry, len(list))
	for i, e := range list {
		out[i] = Entry{e.GetIndex(), e.GetTerm(), e.GetData()}
	}
	return out
}

// Step receives a message from an authenticated member. The caller has checked that its epoch is that of Config.
func (g *Group) Step(from store.Voter, data []byte) error {
	if g.node == nil {
		return nil
	}
	m := new(raftpb.Message)
	if err := proto.Unmarshal(data, m); err != nil {
		return fmt.Errorf("%w: %w", ErrBadMessage, err)
	}
	if m.GetFrom() != from.Incarnation || m.GetTo() != g.self.Incarnation {
		return nil // one of the two has lost its disk since
	}
	if err := g.check(m); err != nil {
		return err
	}
	if m.GetType() == raftpb.MsgSnap && m.GetSnapshot().GetMetadata().GetIndex() > g.log.head.Commit {
		if m.GetTerm() >= g.Term() {
			g.fetch = &Fetch{From: from, Index: m.GetSnapshot().GetMetadata().GetIndex(), term: m.GetTerm()}
		}
		return nil
	}
	if m.GetType() == raftpb.MsgPreVote {
		g.notePreVote(from, m)
	}
	if m.GetType() == raftpb.MsgPreVoteResp && !m.GetReject() && g.yielded {
		return nil
	}
	// The library answers an outdated snapshot offer with its commit index. So a leader that missed the reply to a snapshot
	// learns that it can send entries again.
	return g.try(func() error { return g.node.Step(m) })
}

// check refuses messages that no honest member sends, and that the library would believe or panic at. It also bounds terms, so
// that a lying member cannot use up all numbers.
func (g *Group) check(m *raftpb.Message) error {
	bad := func(format string, args ...any) error {
		return fmt.Errorf("%w: %v: %s", ErrBadMessage, m.GetType(), fmt.Sprintf(format, args...))
	}
	if m.GetTerm() == 0 || m.GetTerm()>>32 > uint64(g.config.Forces()) {
		return bad("term %d", m.GetTerm())
	}
	if n := len(m.GetContext()); n != 0 && n != 8 && m.GetType() != raftpb.MsgVote {
		return bad("context of %d bytes", n)
	}
	switch m.GetType() {
	case raftpb.MsgApp:
		index, term := m.GetIndex(), m.GetLogTerm()
		for _, e := range m.GetEntries() {
			if index++; e.GetIndex() != index || e.GetTerm() < term || e.GetTerm() > m.GetTerm() || e.GetType() != raftpb.EntryNormal {
				return bad("entry %d of term %d behind %d of %d", e.GetIndex(), e.GetTerm(), index-1, term)
			}
			term = e.GetTerm()
		}
	case raftpb.MsgHeartbeat:
		if m.GetCommit() > g.log.head.Last {
			return bad("commits %d, the log ends with %d", m.GetCommit(), g.log.head.Last)
		}
	case raftpb.MsgAppResp:
		if !m.GetReject() && m.GetIndex() > g.log.head.Last {
			return bad("has %d, the log ends with %d", m.GetIndex(), g.log.head.Last)
		}
	case raftpb.MsgSnap, raftpb.MsgVote, raftpb.MsgVoteResp, raftpb.MsgPreVote, raftpb.MsgPreVoteResp, raftpb.MsgHeartbeatResp, raftpb.MsgTimeoutNow:
	default:
		return bad("is no message between members")
	}
	return nil
}

// Install hands the log a snapshot that is on disk beside the old state, and ends at index and term. The next Work says whether
// it is used. It is not if the log has caught up meanwhile.
func (g *Group) Install(f *Fetch, index, term uint64) error {
	if g.node == nil || index < f.Index {
		return nil
	}
	s := &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: new(index), Term: new(term), ConfState: g.log.confState()}}
	m := &raftpb.Message{Type: raftpb.MsgSnap.Enum(), From: new(f.From.Incarnation), To: new(g.self.Incarnation), Term: new(max(f.term, g.Term())), Snapshot: s}
	if g.Leads() || !slices.ContainsFunc(g.config.Members(), func(v store.Voter) bool { return v == f.From }) {
		return nil
	}
	return g.try(func() error { return g.node.Step(m) })
}

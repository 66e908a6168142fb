package raftlog

import (
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/chorus-net/chorus/store"
)

// Head is what is saved of a group beside its entries.
type Head struct {
	// Term, Vote and Commit are Raft's hard state. Vote is the incarnation of the candidate, or 0.
	Term, Vote, Commit uint64
	// The log has the entries from StartIndex+1 to Last. StartTerm is the term of the compacted entry at StartIndex.
	StartIndex, StartTerm, Last uint64
	// Forces is the shard's number of forced recoveries when this was written.
	Forces uint64
}

// MustForget reports whether a replica with head h must drop its log and state, because configuration c comes from a forced
// recovery. Only the survivor from which the shard continues keeps them. The others may have entries that the shard has lost.
func MustForget(self store.Voter, c store.Config, h Head) bool {
	return uint64(c.Forces()) > h.Forces && h != Head{} && (len(c.Voters) != 1 || c.Voters[0] != self)
}

// GoesOnAlone reports whether a forced recovery continues from this replica, and its log does not show that yet. The caller
// must then save the result of Force before it calls New.
func GoesOnAlone(self store.Voter, c store.Config, h Head) bool {
	return uint64(c.Forces()) > h.Forces && len(c.Voters) == 1 && c.Voters[0] == self
}

// Force returns the log for a forced recovery: the entries known to be committed, a new entry with data, and then the rest. The
// lost members may have committed other entries in place of the rest. So the new entry must make all later results distinct
// from theirs. applied is the applied index. Force fails if an entry is missing.
func Force(c store.Config, s Saved, applied uint64, data []byte) (Saved, error) {
	l, err := newLog(s, applied)
	if err != nil {
		return s, err
	}
	h := l.head
	if h.Commit > h.Last {
		return s, fmt.Errorf("entry %d of the log was committed, and the log ends with %d", h.Commit, h.Last)
	}
	known := int(h.Commit - h.StartIndex)
	e := Entry{Index: h.Commit + 1, Term: max(h.StartTerm, 1), Data: data}
	if known > 0 {
		e.Term = s.Entries[known-1].Term
	}
	list := append(slices.Clone(s.Entries[:known]), e)
	for _, e := range s.Entries[known:] {
		e.Index++
		list = append(list, e)
	}
	h.Last++
	h.Forces = uint64(c.Forces())
	return Saved{Head: h, Entries: list}, nil
}

// Saved is a group's state on disk. Entries has exactly those from Head.StartIndex+1 to Head.Last.
type Saved struct {
	Head    Head
	Entries []Entry
}

// log is the raft.Storage of a group. It holds all saved entries in memory: Saved adds them, and Compact drops them.
type log struct {
	*raft.MemoryStorage
	head    Head         // as of the newest Save, which may still be in flight
	asked   Head         // as of the newest Save that needed a write, or as loaded
	config  store.Config // has the voters, which the library asks for
	archive Archive      // has entries before the first one; may be nil
}

// newLog returns the log that is on disk, or an error if entries are missing.
func newLog(s Saved, applied uint64) (*log, error) {
	l := &log{MemoryStorage: raft.NewMemoryStorage(), head: s.Head, asked: s.Head}
	if s.Head.StartIndex > 0 {
		at := &raftpb.SnapshotMetadata{Index: new(s.Head.StartIndex), Term: new(s.Head.StartTerm), ConfState: &raftpb.ConfState{}}
		if err := l.MemoryStorage.ApplySnapshot(&raftpb.Snapshot{Metadata: at}); err != nil {
			return nil, err
		}
	}
	list := make([]*raftpb.Entry, len(s.Entries))
	for i, e := range s.Entries {
		if e.Index != s.Head.StartIndex+1+uint64(i) {
			return nil, fmt.Errorf("entry %d of the log is missing", s.Head.StartIndex+1+uint64(i))
		}
		list[i] = &raftpb.Entry{Index: new(e.Index), Term: new(e.Term), Data: e.Data}
	}
	if err := l.MemoryStorage.Append(list); err != nil {
		return nil, err
	}
	if last := l.last(); last != max(s.Head.Last, s.Head.StartIndex) || applied > last || applied < s.Head.StartIndex {
		return nil, fmt.Errorf("the log has the entries from %d to %d, and not up to %d, and %d is applied", s.Head.StartIndex+1, last, s.Head.Last, applied)
	}
	// The saved commit index may lag, but all applied entries were committed.
	l.head.Commit = max(l.head.Commit, applied, l.head.StartIndex)
	l.head.Last = l.last()
	return l, nil
}

func (l *log) last() uint64 {
	last, _ := l.LastIndex() // it never fails
	return last
}

// raiseTerm raises the term to at least least. A new term has no vote.
func (l *log) raiseTerm(least uint64) {
	if l.head.Term < least {
		l.head.Term, l.head.Vote = least, 0
	}
}

// InitialState implements raft.Storage. The voters are those of the configuration.
func (l *log) InitialState() (*raftpb.HardState, *raftpb.ConfState, error) {
	return &raftpb.HardState{Term: new(l.head.Term), Vote: new(l.head.Vote), Commit: new(l.head.Commit)}, l.confState(), nil
}

func (l *log) confState() *raftpb.ConfState {
	ids := func(set []store.Voter) (list []uint64) {
		for _, v := range set {
			list = append(list, v.Incarnation)
		}
		return list
	}
	if l.config.Stable() {
		return &raftpb.ConfState{Voters: ids(l.config.Voters)}
	}
	return &raftpb.ConfState{Voters: ids(l.config.Next), VotersOutgoing: ids(l.config.Voters)}
}

// Snapshot implements raft.Storage. It says only where the log begins. The receiver fetches the data separately.
func (l *log) Snapshot() (*raftpb.Snapshot, error) {
	index, term, ok := l.archived()
	if !ok {
		index, term = l.head.StartIndex, l.head.StartTerm
	}
	if index == 0 {
		return nil, raft.ErrSnapshotTemporarilyUnavailable
	}
	at := &raftpb.SnapshotMetadata{Index: new(index), Term: new(term), ConfState: l.confState()}
	return &raftpb.Snapshot{Metadata: at}, nil
}

// Compact drops the entries through index from memory, and returns the new head. Their effects must be on disk. The caller
// saves the head, and may then delete them from disk.
func (g *Group) Compact(index uint64) (*Head, error) {
	l := g.log
	if index <= l.head.StartIndex {
		return nil, nil
	}
	if index > g.applied {
		return nil, errors.New("compact entries that are not applied")
	}
	term, err := l.Term(index)
	if err == nil {
		err = l.MemoryStorage.Compact(index)
	}
	if err != nil {
		return nil, err
	}
	l.head.StartIndex, l.head.StartTerm = index, term
	h := l.head
	return &h, nil
}

// TermOf returns the term of an entry that is in the log, or was the last to be compacted.
func (g *Group) TermOf(index uint64) (uint64, error) { return g.log.Term(index) }

// End returns the term and the index of the last entry.
func (g *Group) End() (term, index uint64) {
	index = g.log.last()
	term, _ = g.log.Term(index) // the last entry's term is always known
	return term, index
}

// Head returns what is saved of the group beside its entries.
func (g *Group) Head() Head { return g.log.head }

// Span returns the indexes of the last compacted entry, and of the last entry in the log.
func (g *Group) Span() (start, last uint64) { return g.log.head.StartIndex, g.log.head.Last }

// silent is a raft.Logger that says nothing. The library relies on it to panic.
type silent struct{}

func (silent) Debug(...any)              {}
func (silent) Debugf(string, ...any)     {}
func (silent) Error(...any)              {}
func (silent) Errorf(string, ...any)     {}
func (silent) Info(...any)               {}
func (silent) Infof(string, ...any)      {}
func (silent) Warning(...any)            {}
func (silent) Warningf(string, ...any)   {}
func (silent) Fatal(v ...any)            { panic(fmt.Sprint(v...)) }
func (silent) Fatalf(f string, v ...any) { panic(fmt.Sprintf(f, v...)) }
func (silent) Panic(v ...any)            { panic(fmt.Sprint(v...)) }
func (silent) Panicf(f string, v ...any) { panic(fmt.Sprintf(f, v...)) }

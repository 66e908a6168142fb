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
	// Term is the highest term of which this replica knows, Vote whom it has voted for in that term, by the incarnation (0:
	// nobody), and Commit the index up to which it knows entries to be committed.
	Term, Vote, Commit uint64
	// The log has the entries from StartIndex+1 to Last. StartTerm is the term of the entry at StartIndex, which has left it.
	StartIndex, StartTerm, Last uint64
	// Forces is how often the shard had gone on by force when this was written.
	Forces uint64
}

// MustForget reports whether a replica has to drop its log and its state, since the shard has gone on by
// force without them: c is the shard's configuration, and h what the replica has. Only the survivor from
// which the others begin keeps what it has. All others may have entries that the shard has lost.
func MustForget(self store.Voter, c store.Config, h Head) bool {
	return uint64(c.Forces()) > h.Forces && h != Head{} && (len(c.Voters) != 1 || c.Voters[0] != self)
}

// GoesOnAlone reports whether a shard goes on by force from what this replica has, and the log does not say so yet. Then
// the caller has to save what Force returns before it makes the group.
func GoesOnAlone(self store.Voter, c store.Config, h Head) bool {
	return uint64(c.Forces()) > h.Forces && len(c.Voters) == 1 && c.Voters[0] == self
}

// Force returns the log with which a shard goes on by force: what is known to be committed, an entry with the given data,
// and then the rest. The dead may have committed other entries in place of the rest. So the new entry has to see to it
// that whatever follows is told from what they have answered. applied is the index of the last entry that was applied.
// It fails if an entry is missing.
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

// Saved is what is on disk of a group. Entries that are not from behind Head.StartIndex up to Head.Last
// are left out of it.
type Saved struct {
	Head    Head
	Entries []Entry
}

// log is the raft.Storage of a group. It has in memory all entries that are on disk: Saved adds them, and Compact drops them.
type log struct {
	*raft.MemoryStorage
	head    Head         // as of the newest Save, which may still be on its way to the disk
	asked   Head         // as of the newest Save that had to be written, or as it was on disk at the begin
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
	// The commit index is saved with a later write. What is applied was committed.
	l.head.Commit = max(l.head.Commit, applied, l.head.StartIndex)
	l.head.Last = l.last()
	return l, nil
}

func (l *log) last() uint64 {
	last, _ := l.LastIndex() // it never fails
	return last
}

// raiseTerm has the term be least or more. The vote of an earlier term does not count in a later one.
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

// Snapshot implements raft.Storage. It says from where on the log goes, and has no data: the receiver
// fetches a copy of the state.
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

// Compact drops the entries up to an index from memory, and returns the head that says so. Their
// effects must be on disk. The caller saves the head, and may then drop them there.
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

// TermOf returns the term of an entry that is in the log, or was the last one to leave it.
func (g *Group) TermOf(index uint64) (uint64, error) { return g.log.Term(index) }

// End returns the term and the index of the last entry.
func (g *Group) End() (term, index uint64) {
	index = g.log.last()
	term, _ = g.log.Term(index) // of the last entry it is always known
	return term, index
}

// Head returns what is saved of the group beside its entries.
func (g *Group) Head() Head { return g.log.head }

// Span returns the indexes of the last entry that has left the log, and of the last one in it.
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

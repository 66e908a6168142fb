package raftlog

import (
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/chorus-net/chorus/chord"
)

// Archive holds entries that Compact has dropped, for members that lag beyond the log. It need not survive a restart: such a
// member then copies a new snapshot.
type Archive interface {
	// Span says that the archive has the entries from start+1 to last, and gives the term of entry start. All are 0 if it is
	// empty.
	Span() (start, startTerm, last uint64)
	// From returns one or more consecutive entries, starting at index. If it cannot read them it returns none, and the archive
	// is empty from then on.
	From(index uint64) []Entry
}

// SetArchive lets a leader send entries from an archive, as long as that ends where the log begins.
func (g *Group) SetArchive(a Archive) { g.log.archive = a }

// Entries returns the entries of the log from its first one up to an index, so that the caller can archive them before Compact.
func (g *Group) Entries(upTo uint64) ([]Entry, error) {
	list, err := g.log.MemoryStorage.Entries(g.log.start()+1, upTo+1, 1<<63)
	return entries(list), err
}

// Confirmed returns a member's match index. It returns 0 if this replica does not lead, or if the peer is not a member.
func (g *Group) Confirmed(peer chord.PeerID) (index uint64) {
	if !g.Leads() {
		return 0
	}
	g.node.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		if v, ok := g.voter(id); ok && v.Peer == peer {
			index = max(index, p.Match)
		}
	})
	return index
}

// start returns the index of the last compacted entry.
func (l *log) start() uint64 {
	first, _ := l.MemoryStorage.FirstIndex() // it never fails
	return first - 1
}

// archived returns the index and term of the entry before the archive's first. ok is false if the archive does not end where the
// log begins.
func (l *log) archived() (start, term uint64, ok bool) {
	if l.archive == nil {
		return 0, 0, false
	}
	start, term, last := l.archive.Span()
	return start, term, last > 0 && last == l.start()
}

// FirstIndex implements raft.Storage.
func (l *log) FirstIndex() (uint64, error) {
	if start, _, ok := l.archived(); ok {
		return start + 1, nil
	}
	return l.MemoryStorage.FirstIndex()
}

// Term implements raft.Storage.
func (l *log) Term(index uint64) (uint64, error) {
	start, term, ok := l.archived()
	switch {
	case !ok || index < start || index >= l.start():
		return l.MemoryStorage.Term(index)
	case index == start:
		return term, nil
	}
	list := l.archive.From(index)
	if len(list) == 0 {
		return 0, raft.ErrCompacted
	}
	return list[0].Term, nil
}

// Entries implements raft.Storage. The library accepts fewer entries than it has asked for.
func (l *log) Entries(from, end, maxSize uint64) (list []*raftpb.Entry, err error) {
	if start, _, ok := l.archived(); !ok || from <= start || from > l.start() {
		return l.MemoryStorage.Entries(from, end, maxSize)
	}
	size := uint64(0)
	for _, e := range l.archive.From(from) {
		if size += uint64(len(e.Data)) + entryOverhead; e.Index >= end || size > maxSize && len(list) > 0 {
			break
		}
		list = append(list, &raftpb.Entry{Index: new(e.Index), Term: new(e.Term), Data: e.Data})
	}
	if len(list) == 0 {
		return nil, raft.ErrCompacted
	}
	return list, nil
}

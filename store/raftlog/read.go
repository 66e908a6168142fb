package raftlog

import (
	"encoding/binary"
	"slices"

	"go.etcd.io/raft/v3"
)

// ReadyRead is a confirmed read. It may proceed once entry Index is applied.
type ReadyRead struct{ Number, Index uint64 }

// reads are the linearizable reads that a leader has begun, and that no majority has confirmed yet.
type reads struct {
	last  uint64   // the number of the newest read
	open  []uint64 // their numbers, in order
	asked int      // how many of them, from the front, the library has been given
}

// Read starts a linearizable read at the leader. A later Work has its number and read index in Reads. The read is lost if this
// replica loses the lead before that.
func (g *Group) Read() (number uint64, err error) {
	if !g.Leads() {
		return 0, ErrNotLeader
	}
	g.reads.last++
	g.reads.open = append(g.reads.open, g.reads.last)
	return g.reads.last, g.askReads()
}

// IsCurrent reports whether this replica leads, and has applied an entry of its own term. Only then has it applied all that
// earlier leaders have committed.
func (g *Group) IsCurrent() bool {
	if !g.Leads() {
		return false
	}
	term, err := g.log.Term(g.applied)
	return err == nil && term == g.node.BasicStatus().GetTerm()
}

// askReads hands the waiting reads to the library, once the leader is current. The library lets a lone voter answer from its
// commit index at any time, and after a restart that index can be behind acknowledged writes.
func (g *Group) askReads() error {
	r := &g.reads
	if len(r.open) > 0 && !g.Leads() {
		r.open, r.asked = nil, 0
	}
	if r.asked == len(r.open) || !g.IsCurrent() {
		return nil
	}
	return g.try(func() error {
		for ; r.asked < len(r.open); r.asked++ {
			g.node.ReadIndex(binary.BigEndian.AppendUint64(nil, r.open[r.asked]))
		}
		return nil
	})
}

// confirm returns the open reads among those that the library has confirmed, and forgets them.
func (r *reads) confirm(states []raft.ReadState) (list []ReadyRead) {
	for _, s := range states {
		number := binary.BigEndian.Uint64(s.RequestCtx)
		if i := slices.Index(r.open[:r.asked], number); i >= 0 {
			r.open, r.asked = slices.Delete(r.open, i, i+1), r.asked-1
			list = append(list, ReadyRead{number, s.Index})
		}
	}
	return list
}

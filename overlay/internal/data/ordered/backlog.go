package ordered

import (
	"bufio"
	"encoding/binary"
	"errors"
	"maps"
	"os"
	"sort"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/store/raftlog"
)

const (
	// spareBacklog is how many bytes a backlog may exceed the size of its snapshot. A replica that receives faster than clients
	// write misses less than the snapshot's size while it copies.
	spareBacklog = 64 << 20
	// copierIdle is how long a backlog is kept for a replica that neither reads its snapshot nor acknowledges entries.
	copierIdle = 5 * time.Minute
	// copierEvery is how often the loop checks the progress of the copiers.
	copierEvery = time.Second
	// blockBytes is the size at which a new block of the backlog begins.
	blockBytes = 64 << 10
)

// backlog keeps the entries that are cut from the log while other replicas copy a snapshot and catch up. Without it a replica
// could find each snapshot too old, and copy for ever.
//
// The entries are in an unlinked file, so they take no memory and do not outlast the process. The loop owns the backlog. It
// implements raftlog.Archive.
type backlog struct {
	copiers map[chord.PeerID]*copier
	looked  time.Time // when watchCopiers last ran

	file                   *os.File // nil: there are no entries
	size                   int64    // of the file, in bytes
	start, startTerm, last uint64   // see Span
	blocks                 []block
	cached                 []raftlog.Entry // the block that was read last
}

// copier is a replica that copies a snapshot, or catches up after that.
type copier struct {
	spool uint64    // the number of its snapshot
	size  int64     // of the snapshot, in bytes
	has   uint64    // index of the last entry that it or its snapshot has
	heard time.Time // when it last read its snapshot, or acknowledged entries
}

// block is the unit in which the file is read. Each entry in it is its term and length as varints, then its data.
type block struct {
	first  uint64 // index of its first entry
	offset int64
}

// Span implements raftlog.Archive.
func (b *backlog) Span() (start, startTerm, last uint64) { return b.start, b.startTerm, b.last }

// From implements raftlog.Archive.
func (b *backlog) From(index uint64) []raftlog.Entry {
	if index <= b.start || index > b.last {
		return nil
	}
	if len(b.cached) == 0 || index < b.cached[0].Index || index > b.cached[len(b.cached)-1].Index {
		i := sort.Search(len(b.blocks), func(i int) bool { return b.blocks[i].first > index }) - 1
		if b.cached = b.read(i); index-b.blocks[i].first >= uint64(len(b.cached)) {
			b.clear()
			return nil
		}
	}
	return b.cached[index-b.cached[0].Index:]
}

// read returns the entries of a block, or nil if it cannot be read.
func (b *backlog) read(i int) (list []raftlog.Entry) {
	end := b.size
	if i+1 < len(b.blocks) {
		end = b.blocks[i+1].offset
	}
	data := make([]byte, end-b.blocks[i].offset)
	if _, err := b.file.ReadAt(data, b.blocks[i].offset); err != nil {
		return nil
	}
	for index := b.blocks[i].first; len(data) > 0; index++ {
		term, k := binary.Uvarint(data)
		if k <= 0 {
			return nil
		}
		size, n := binary.Uvarint(data[k:])
		if n <= 0 || size > uint64(len(data)-k-n) {
			return nil
		}
		data = data[k+n:]
		list = append(list, raftlog.Entry{Index: index, Term: term, Data: data[:size:size]})
		data = data[size:]
	}
	return list
}

// add appends entries that follow the last one.
func (b *backlog) add(list []raftlog.Entry) error {
	out := bufio.NewWriterSize(b.file, blockBytes)
	for i, e := range list {
		if i == 0 || b.size-b.blocks[len(b.blocks)-1].offset >= blockBytes {
			b.blocks = append(b.blocks, block{e.Index, b.size})
		}
		head := binary.AppendUvarint(binary.AppendUvarint(out.AvailableBuffer(), e.Term), uint64(len(e.Data)))
		_, _ = out.Write(head) // Flush returns the first error
		_, _ = out.Write(e.Data)
		b.size, b.last = b.size+int64(len(head)+len(e.Data)), e.Index
	}
	return out.Flush()
}

// clear drops all entries, and forgets the copiers. Those that still lag need a new snapshot.
func (b *backlog) clear() {
	if b.file != nil {
		_ = b.file.Close() // nothing is lost with it
	}
	*b = backlog{}
}

// keepFor starts to keep the entries after index for a peer that reads a snapshot.
func (b *backlog) keepFor(peer chord.PeerID, spool, index uint64) {
	if b.copiers == nil {
		b.copiers = make(map[chord.PeerID]*copier)
	}
	b.copiers[peer] = &copier{spool: spool, has: index, heard: time.Now()}
}

// due returns the time until watchCopiers must run.
func (b *backlog) due() time.Duration {
	if len(b.copiers) == 0 {
		return time.Hour
	}
	return copierEvery - time.Since(b.looked)
}

// watchCopiers updates the progress of the copiers. It forgets those that have caught up or seem gone, and drops the backlog
// when none is left.
func (g *group) watchCopiers() {
	b, now := &g.backlog, time.Now()
	b.looked = now
	maps.DeleteFunc(b.copiers, func(peer chord.PeerID, c *copier) bool {
		if size, ok := g.logs.spoolSize(c.spool); ok {
			c.size, c.heard = size, now
			return false
		}
		has := g.log.Confirmed(peer)
		if has > c.has {
			c.has, c.heard = has, now
		}
		return has >= g.applied() || now.Sub(c.heard) > copierIdle
	})
	if len(b.copiers) == 0 {
		b.clear()
	}
}

// keepBacklog moves the entries through upTo into the backlog if a copier lacks some. The caller then cuts the log there.
func (g *group) keepBacklog(upTo uint64) {
	b := &g.backlog
	g.watchCopiers()
	limit := int64(0)
	for peer, c := range b.copiers {
		switch {
		case c.has < upTo:
			limit = max(limit, c.size+spareBacklog)
		case g.log.Confirmed(peer) >= upTo: // the log itself has all that it lacks
			delete(b.copiers, peer)
		}
	}
	if limit == 0 {
		copiers := b.copiers // their snapshots are newer than these entries
		b.clear()
		b.copiers = copiers
		return
	}
	if err := g.extendBacklog(upTo, limit); err != nil {
		g.logs.mesh.Log.Warn("a replica that catches up has to copy the state again", "shard", g.id, "err", err)
		b.clear()
	}
}

// extendBacklog adds the entries through upTo. It fails if the backlog has more than limit bytes already.
func (g *group) extendBacklog(upTo uint64, limit int64) error {
	b, h := &g.backlog, g.log.Head()
	switch {
	case b.size > limit:
		return errors.New("more is written than the replica receives: give it a faster connection, or write less")
	case g.logs.ownRoom().Disk <= 0:
		return errors.New("this disk has no room for the entries that the replica lacks")
	case b.file == nil:
		file, err := g.logs.tempFile()
		if err != nil {
			return err
		}
		b.file, b.start, b.startTerm = file, h.StartIndex, h.StartTerm
	}
	list, err := g.log.Entries(upTo)
	if err != nil {
		return err
	}
	return b.add(list)
}

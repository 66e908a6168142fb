package ordered

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/raftlog"
)

// A replica whose log ends before the leader's begins copies the leader's state. The protocol is this:
//
//  1. Raft offers a snapshot without data. The replica finds that it lacks entries (raftlog.Fetch), and asks for a copy.
//  2. The other member writes its state, as it is at that moment, to a file without a name, and answers with the number and
//     size of the copy, and the index and term of the last entry in it (spoolState).
//  3. The replica reads the file in parts. It writes them to its disk as the next generation of the state, beside the one in
//     use.
//  4. It hands the index to the log (raftlog.Group.Install). If the log has not come that far by itself meanwhile, the head
//     of the log is written with the new generation in it, and the old one is deleted (install). A crash before that leaves
//     all as it was.
//  5. The leader sends the entries behind the copy. It has kept them meanwhile, see backlog.
const (
	copyPart  = 512 << 10        // bytes of a copy that one answer has
	copyMade  = 10 * time.Minute // for how long a replica waits until another one has written its state to a file
	copyKept  = time.Minute      // for how long a copy is kept that nobody reads
	maxSpools = 4                // copies that are kept at a time
)

// spool is a copy of a shard's state in a file, which another replica reads in parts. The namespaces go on meanwhile.
type spool struct {
	file        *os.File // has no name any more, so the system frees it when it is closed
	size        int64    // in bytes
	index, term uint64   // of the last entry that the state has applied
	expiry      *time.Timer
	ready       chan struct{} // closed when the file is whole, or err is set
	err         error
}

// spoolState writes the state as it is now to a file for a peer, and returns its number.
func (g *group) spoolState(ctx context.Context, peer chord.PeerID) (uint64, *spool, error) {
	lg := g.logs
	select {
	case lg.spooling <- struct{}{}: // dropSpool takes it out
	case <-ctx.Done():
		return 0, nil, fmt.Errorf("wait for other copies that are being read: %w", ctx.Err())
	}
	s, number := &spool{ready: make(chan struct{})}, rand.Uint64()
	lg.mu.Lock()
	lg.spools[number] = s
	lg.mu.Unlock()
	begun := make(chan error, 1)
	g.do(func() {
		// The loop waits only until the walk has begun: it shows the state of that moment.
		if g.log == nil {
			begun <- errMoved
			return
		}
		if err := ctx.Err(); err != nil {
			begun <- err
			return
		}
		// The group needs these writes, whatever becomes of the caller.
		if err := errors.Join(g.save(lg.mesh.Ctx, nil), g.settle(lg.mesh.Ctx, true)); err != nil {
			begun <- err
			return
		}
		s.index = g.applied()
		term, err := g.log.TermOf(s.index)
		if err != nil {
			begun <- err
			return
		}
		s.term = term
		started := make(chan struct{})
		if !lg.mesh.Group.Start(func() { s.err = s.fill(g, g.storage.gen, started); close(s.ready) }) {
			begun <- errMoved
			return
		}
		<-started
		g.backlog.keepFor(peer, number, s.index)
		begun <- nil
	})
	var err error
	select {
	case err = <-begun:
	case <-lg.mesh.Ctx.Done(): // the loop has ended, and may not have begun
		return 0, nil, lg.mesh.Ctx.Err()
	}
	if err == nil {
		<-s.ready
		err = s.err
	}
	if err != nil {
		lg.dropSpool(number)
		return 0, nil, err
	}
	s.expiry = time.AfterFunc(copyKept, func() { lg.dropSpool(number) })
	return number, s, nil
}

func (lg *Logs) dropSpool(number uint64) {
	lg.mu.Lock()
	s := lg.spools[number]
	delete(lg.spools, number)
	lg.mu.Unlock()
	if s == nil {
		return
	}
	<-lg.spooling
	if s.file != nil {
		_ = s.file.Close() // nothing is lost with it
	}
}

// spoolSize returns the bytes of a copy, and whether it is still kept. The size is 0 while the copy is being written.
func (lg *Logs) spoolSize(number uint64) (size int64, ok bool) {
	lg.mu.Lock()
	s := lg.spools[number]
	lg.mu.Unlock()
	if s == nil {
		return 0, false
	}
	select {
	case <-s.ready:
		return s.size, true
	default:
		return 0, true
	}
}

// tempFile returns a file without a name, which the system frees when it is closed.
func (lg *Logs) tempFile() (*os.File, error) {
	folder := "" // the system's for temporary files, which may lie in memory, as a peer without a folder does
	if home := lg.mesh.Home; home != nil && !home.InMemory() {
		folder = home.Dir()
	}
	f, err := os.CreateTemp(folder, ".copy-*")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(f.Name()); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// fill writes all keys and values of a generation of the state to the file, each with its length in front. It closes started
// when its walk has begun: from then on the loop may change the state.
func (s *spool) fill(g *group, gen byte, started chan struct{}) error {
	begin := func() {
		if started != nil {
			close(started)
			started = nil
		}
	}
	defer begin()
	f, err := g.logs.tempFile()
	if err != nil {
		return err
	}
	s.file = f
	out := bufio.NewWriterSize(f, 256<<10)
	var failed error
	err = g.storage.disk.CopyValues(g.id, []byte{stateKey[0], gen}, func(key, value []byte) bool {
		key = key[2:]
		begin()
		if failed = g.logs.mesh.Ctx.Err(); failed != nil {
			return false
		}
		var head [2 * binary.MaxVarintLen64]byte
		b := binary.AppendUvarint(head[:0], uint64(len(key)))
		b = binary.AppendUvarint(b, uint64(len(value)))
		for _, part := range [3][]byte{b, key, value} {
			if _, failed = out.Write(part); failed != nil {
				return false
			}
		}
		s.size += int64(len(b) + len(key) + len(value))
		return true
	})
	return errors.Join(err, failed, out.Flush())
}

// ServeCopy answers a replica that fetches a copy: with the number, size, index and term of a new one if
// the request names none, and else with a part of it. A request for what is behind the last part says that the copy is
// not needed any more.
func (lg *Logs) ServeCopy(ctx context.Context, req *rpc.Request) ([]byte, error) {
	id, err := lg.replica.ShardNamed(req)
	if err != nil {
		return nil, err
	}
	var number, offset int64
	if _, err := cutNumbers(req.Payload, &number, &offset); err != nil {
		return nil, err
	}
	req.Park()
	if number == 0 {
		g := lg.group(id)
		if g == nil || !lg.replica.Shards.Config(id).IsMember(lg.mesh.Self) {
			return nil, errMoved
		}
		number, s, err := g.spoolState(ctx, req.From)
		if err != nil {
			return nil, err
		}
		return appendNumbers(nil, int64(number), s.size, int64(s.index), int64(s.term)), nil
	}
	lg.mu.Lock()
	s := lg.spools[uint64(number)]
	lg.mu.Unlock()
	if s == nil || offset < 0 || offset > s.size {
		return nil, errors.New("no such copy, or not any more")
	}
	if offset == s.size {
		s.expiry.Stop()
		lg.dropSpool(uint64(number))
		return nil, nil
	}
	s.expiry.Reset(copyKept)
	part := make([]byte, min(copyPart, s.size-offset))
	_, err = s.file.ReadAt(part, offset)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return part, err
}

// copied is another replica's state that is on disk whole, but not in use yet.
type copied struct {
	gen byte // generation of the state
}

// fetching is a copy of another replica's state that is being made beside this one's.
type fetching struct {
	from   store.Voter
	cancel context.CancelFunc
	done   chan struct{} // closed when it writes nothing any more
}

// fetch begins to copy the state of another replica. The loop goes on meanwhile, and fetched ends it.
func (g *group) fetch(f *raftlog.Fetch) {
	ctx, cancel := context.WithCancel(g.logs.mesh.Ctx)
	w := &fetching{f.From, cancel, make(chan struct{})}
	gen := g.storage.gen + 1
	g.fetching = w
	started := g.logs.mesh.Group.Start(func() {
		defer cancel()
		index, term, err := g.copyFrom(ctx, f.From.Peer, gen, 0)
		close(w.done)
		if err != nil {
			g.logs.mesh.Log.Info("copy the state of a log", "shard", g.id, "peer", g.logs.mesh.FormatID(f.From.Peer), "err", err)
		}
		g.do(func() { g.fetched(w, f, gen, index, term, err) })
	})
	if !started {
		cancel()
		close(w.done)
	}
}

// fetched has the log go on behind a copy. A copy that was begun before the group began anew does not count: what it had
// written by then was dropped as the rest of an interrupted one.
func (g *group) fetched(w *fetching, f *raftlog.Fetch, gen byte, index, term uint64, err error) {
	if g.fetching != w {
		return
	}
	g.fetching = nil
	if g.log == nil || err != nil {
		return
	}
	g.copied = &copied{gen}
	if err := g.log.Install(f, index, term); err != nil {
		g.fail(err)
	}
}

// copyFrom writes a copy as a generation of the state. It fails if the other member has yet to apply the entry at the index
// least. When it returns, no write of the copy is under way.
func (g *group) copyFrom(ctx context.Context, from chord.PeerID, gen byte, least uint64) (index, term uint64, err error) {
	life := g.logs.mesh.Ctx // a write whose context ends may still happen
	if err := g.storage.drop(life, []byte{stateKey[0], gen}); err != nil {
		return 0, 0, err
	}
	call := func(number, offset int64) ([]byte, error) {
		limit := copyKept
		if number == 0 {
			limit = copyMade
		}
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		h := rpc.Header{Method: wire.MethodCopy, Shard: uint32(g.id)}
		return g.logs.mesh.Host.Call(ctx, from, h, appendNumbers(nil, number, offset))
	}
	b, err := call(0, 0)
	if err != nil {
		return 0, 0, err
	}
	var number, size, i, t int64
	if _, err := cutNumbers(b, &number, &size, &i, &t); err != nil {
		return 0, 0, err
	}
	if uint64(i) < least {
		_, _ = call(number, size)
		return 0, 0, fmt.Errorf("it has applied %d entries of %d", i, least)
	}
	if err := g.checkRoomForCopy(size); err != nil {
		_, _ = call(number, size)
		return 0, 0, err
	}
	var rest []byte
	for offset := int64(0); offset < size; {
		part, err := call(number, offset)
		if err != nil || len(part) == 0 {
			return 0, 0, fmt.Errorf("part at %d of %d: %w", offset, size, err)
		}
		offset += int64(len(part))
		g.chargeCopy(offset)
		rest = append(rest, part...)
		var writes []disk.Write
		if writes, rest, err = cutChanges(gen, rest); err != nil {
			return 0, 0, err
		}
		if err := inBatches(writes, func(w []disk.Write) error { return g.storage.put(life, w) }); err != nil {
			return 0, 0, err
		}
	}
	if len(rest) > 0 {
		return 0, 0, errors.New("the copy ends in the middle of a value")
	}
	_, _ = call(number, size) // if it is lost, the copy goes after copyKept
	return uint64(i), uint64(t), nil
}

// cutChanges takes a part of a copy apart. The last value may go on in the next part: it returns the begin of that as the rest.
func cutChanges(gen byte, b []byte) (writes []disk.Write, rest []byte, err error) {
	for {
		key, k := binary.Uvarint(b)
		if k < 0 || key > mvcc.MaxCommand {
			return nil, nil, errors.New("malformed copy")
		}
		value, v := uint64(0), 0
		if k > 0 {
			value, v = binary.Uvarint(b[k:])
		}
		if v < 0 || value > 4*mvcc.MaxCommand {
			return nil, nil, errors.New("malformed copy")
		}
		if v == 0 || uint64(len(b)-k-v) < key+value {
			return writes, b, nil
		}
		b = b[k+v:]
		writes = append(writes, stateWrite(gen, mvcc.Change{Key: b[:key], Value: b[key : key+value : key+value]}))
		b = b[key+value:]
	}
}

// install has the copy that was fetched take the place of the state, as the log wants it.
func (g *group) install(ctx context.Context, s *raftlog.Save) error {
	if err := g.settle(ctx, true); err != nil {
		return err
	}
	h := &s.Head
	if g.copied == nil {
		return errors.New("a snapshot without a copy")
	}
	g.storage.gen, g.copied = g.copied.gen, nil
	g.backlog.clear() // the log no longer begins where that ends
	m, err := mvcc.Open(machineStorage{g.storage.disk, g.id, g.storage.gen})
	if err != nil {
		return err
	}
	if m.Applied() != h.StartIndex { // the log would go on behind another entry
		return fmt.Errorf("the copy has applied %d, and not %d", m.Applied(), h.StartIndex)
	}
	if g.ages, err = loadAges(machineStorage{g.storage.disk, g.id, g.storage.gen}, m, h.StartTerm); err != nil {
		return err
	}
	writes := []disk.Write{g.storage.encodeHead(h)}
	for _, e := range s.Entries { // the leader may have sent some behind the copy already
		writes = append(writes, encodeEntry(e))
	}
	if err := g.storage.write(ctx, writes); err != nil {
		return err
	}
	g.state.Lock()
	g.machine = m
	close(g.news)
	g.news = make(chan struct{})
	g.turns.wakeAll() // some of the keys may be gone
	g.state.Unlock()
	g.epoch.Store(m.Epoch())
	g.head, g.unsaved, g.large, g.bytes, g.saved = nil, time.Time{}, nil, 0, m.Applied()
	for _, e := range s.Entries {
		g.note(e)
	}
	list, err := g.log.Saved(s)
	g.send(list)
	return errors.Join(err, g.storage.dropOthers(ctx))
}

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

// A replica whose log ends before the leader's begins needs a snapshot, which this package also calls a copy:
//
//  1. Raft offers a snapshot without data. The replica finds that it lacks entries (raftlog.Fetch), and asks for the data.
//  2. The other member writes its current state to an unlinked file. It answers with the snapshot's number and size, the
//     index and term of its last entry, and how much of it counts against a quota (spoolState).
//  3. The replica reads the file in parts, and stores them as the next generation of its state, beside the one in use.
//  4. It hands the index to the log (raftlog.Group.Install). Unless the log has caught up by itself, it writes a head that
//     names the new generation, and deletes the old one (install). A crash before that changes nothing.
//  5. The leader sends the entries after the snapshot, which it has kept in its backlog.
const (
	copyPart  = 512 << 10        // bytes of a snapshot in one reply
	copyMade  = 10 * time.Minute // how long a replica waits for another one to write a snapshot
	copyKept  = time.Minute      // how long a snapshot is kept that nobody reads
	maxSpools = 4                // snapshots that a peer keeps at a time
)

// spool is a snapshot of a shard's state in a file, which another replica reads in parts. Writes continue meanwhile.
type spool struct {
	file        *os.File // unlinked, so closing it frees the space
	size        int64    // in bytes
	kept        int64    // the bytes that count against a quota, which history does not
	index, term uint64   // of the last entry that the state has applied
	expiry      *time.Timer
	ready       chan struct{} // closed when the file is whole, or err is set
	err         error
}

// spoolState writes a snapshot for a peer, and returns its number.
func (g *group) spoolState(ctx context.Context, peer chord.PeerID) (uint64, *spool, error) {
	lg := g.logs
	select {
	case lg.spooling <- struct{}{}: // dropSpool frees the slot
	case <-ctx.Done():
		return 0, nil, fmt.Errorf("wait for other copies that are being read: %w", ctx.Err())
	}
	s, number := &spool{ready: make(chan struct{})}, rand.Uint64()
	lg.mu.Lock()
	lg.spools[number] = s
	lg.mu.Unlock()
	begun := make(chan error, 1)
	g.do(func() {
		// The loop waits only until the walk has begun, since the walk sees the state of that moment.
		if g.log == nil {
			begun <- errMoved
			return
		}
		if err := ctx.Err(); err != nil {
			begun <- err
			return
		}
		if len(stateHoles(holesOf(g.storage.doubts()), g.storage.gen)) > 0 {
			begun <- errors.New("its state is damaged")
			return
		}
		// These writes must not end with the caller's context.
		if err := errors.Join(g.save(lg.mesh.Ctx, nil), g.settle(lg.mesh.Ctx, true)); err != nil {
			begun <- err
			return
		}
		s.index, s.kept = g.applied(), g.machine.Size()
		term, err := g.log.TermOf(s.index)
		if err != nil {
			begun <- err
			return
		}
		s.term = term
		started, layout := make(chan struct{}), g.machine.Expander()
		if !lg.mesh.Group.Start(func() { s.err = s.fill(g, g.storage.gen, layout, started); close(s.ready) }) {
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
	case <-lg.mesh.Ctx.Done(): // the loop has ended, and may never run the function
		return 0, nil, lg.mesh.Ctx.Err()
	}
	if err == nil {
		<-s.ready
		err = s.err
	}
	if err != nil {
		g.found(err)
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

// spoolSize returns the bytes of a snapshot, and whether it is still kept. The size is 0 while it is being written.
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

// tempFile returns an unlinked file, which the system frees when it is closed.
func (lg *Logs) tempFile() (*os.File, error) {
	folder, _ := lg.Scratch()
	f, err := os.CreateTemp(folder, ".copy-*")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(f.Name()); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// fill writes a generation of the state to the file: for each key, both lengths as varints, the key and the value. It expands
// the blocks of history, so that all releases read the file. It closes started when its walk has begun. From then on the loop may
// change the state.
func (s *spool) fill(g *group, gen byte, layout *mvcc.Expander, started chan struct{}) error {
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
	var failed, full error
	write := func(key, value []byte) {
		head := binary.AppendUvarint(binary.AppendUvarint(out.AvailableBuffer(), uint64(len(key))), uint64(len(value)))
		for _, part := range [3][]byte{head, key, value} {
			_, full = out.Write(part) // after an error each write returns it, and so does Flush
			s.size += int64(len(part))
		}
	}
	err = g.storage.disk.CopyValues(g.id, []byte{stateKey[0], gen}, func(key, value []byte) bool {
		begin()
		if failed = g.logs.mesh.Ctx.Err(); failed == nil {
			failed = layout.Expand(key[2:], value, write)
		}
		return failed == nil && full == nil
	})
	return errors.Join(err, failed, out.Flush())
}

// ServeCopy answers a replica that fetches a snapshot. A request with number 0 makes a new one, and gets its number, size,
// index, term and kept bytes. Any other request gets the part at its offset. An offset at the end releases the snapshot.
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
		return appendNumbers(nil, int64(number), s.size, int64(s.index), int64(s.term), s.kept), nil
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

// copied is a snapshot that is completely on disk, but not in use yet.
type copied struct {
	gen byte // generation of the state
}

// fetching is a snapshot that is being copied from another replica.
type fetching struct {
	from   store.Voter
	cancel context.CancelFunc
	done   chan struct{} // closed when its writes have ended

	repairs bool // it is a step of a repair, see inBackground
}

// fetch starts to copy a snapshot in the background. The loop calls fetched when that has ended.
func (g *group) fetch(f *raftlog.Fetch) {
	ctx, cancel := context.WithCancel(g.logs.mesh.Ctx)
	w := &fetching{from: f.From, cancel: cancel, done: make(chan struct{})}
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

// fetched hands a copied snapshot to the log. It ignores one that was begun before the group reopened, since reopening dropped
// what had been written of it.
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

// copyFrom fetches a snapshot and stores it as generation gen. It fails if the snapshot ends before index least. When it
// returns, none of its writes is in flight.
func (g *group) copyFrom(ctx context.Context, from chord.PeerID, gen byte, least uint64) (index, term uint64, err error) {
	life := g.logs.mesh.Ctx // not ctx: a cancelled write may still happen
	if err := g.storage.dropState(life, gen); err != nil {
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
	if b, err = cutNumbers(b, &number, &size, &i, &t); err != nil {
		return 0, 0, err
	}
	kept := size
	_, _ = cutNumbers(b, &kept) // earlier releases do not send it
	if uint64(i) < least {
		_, _ = call(number, size)
		return 0, 0, fmt.Errorf("it has applied %d entries of %d", i, least)
	}
	if err := g.checkRoomForCopy(size, kept); err != nil {
		_, _ = call(number, size)
		return 0, 0, err
	}
	var rest []byte
	var header []disk.Write
	for offset := int64(0); offset < size; {
		part, err := call(number, offset)
		if err == nil && len(part) == 0 {
			err = errors.New("it is empty")
		}
		if err != nil {
			return 0, 0, fmt.Errorf("part at %d of %d: %w", offset, size, err)
		}
		offset += int64(len(part))
		g.chargeCopy(int64(float64(max(kept, 0)) * float64(offset) / float64(size)))
		rest = append(rest, part...)
		var writes []disk.Write
		if writes, rest, err = cutChanges(gen, rest); err != nil {
			return 0, 0, err
		}
		g.health.borrowed.Add(uint64(len(part)))
		writes, found := cutHeader(gen, writes)
		header = append(header, found...)
		if err := g.storage.putState(life, gen, writes); err != nil {
			return 0, 0, err
		}
	}
	if len(rest) > 0 {
		return 0, 0, errors.New("the copy ends in the middle of a value")
	}
	_, _ = call(number, size) // releases the snapshot; if the call is lost, it expires after copyKept
	return uint64(i), uint64(t), g.storage.putState(life, gen, header)
}

// cutChanges parses a part of a snapshot. If the last item continues in the next part, its beginning is returned as rest.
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

// openMachine opens the state that is in use.
func (g *group) openMachine() (*mvcc.Machine, error) {
	m, err := mvcc.Open(machineStorage{g.storage.disk, g.id, g.storage.gen})
	if err == nil {
		m.Lean() // entries never change, and watches read the history
		m.UseBlocks()
	}
	return m, err
}

// install replaces the state with the snapshot that was fetched.
func (g *group) install(ctx context.Context, s *raftlog.Save) error {
	if err := g.settle(ctx, true); err != nil {
		return err
	}
	h := &s.Head
	if g.copied == nil {
		return errors.New("a snapshot without a copy")
	}
	g.storage.gen, g.copied = g.copied.gen, nil
	g.backlog.clear() // it no longer joins up with the log
	m, err := g.openMachine()
	if err != nil {
		return err
	}
	if m.Applied() != h.StartIndex { // the log would continue at the wrong entry
		return fmt.Errorf("the copy has applied %d, and not %d", m.Applied(), h.StartIndex)
	}
	if g.ages, err = loadAges(machineStorage{g.storage.disk, g.id, g.storage.gen}, m, h.StartTerm); err != nil {
		return err
	}
	writes := g.storage.appendClear([]disk.Write{g.storage.encodeHead(h)})
	writes = g.storage.appendEntries(writes, s.Entries) // the leader may have sent entries after the snapshot already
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
	g.storage.disk.Charge(g.id, m.Size())
	g.head, g.unsaved, g.bytes, g.saved, g.repair.malformed = nil, time.Time{}, 0, m.Applied(), false
	for _, e := range s.Entries {
		g.note(e)
	}
	list, err := g.log.Saved(s)
	g.send(list)
	defer g.noteDoubts()
	return errors.Join(err, g.storage.dropOthers(ctx))
}

package disk

import (
	"bytes"
	"errors"
	"hash/crc32"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
)

// splitEngine is an engine that keeps large values in a value log, and pointers to them in the engine below it. There
// is one for records, and one for plain values, see engine_plain.go.
//
// It collects garbage as part of its commits. A segment is collected once half of it is garbage: its live
// values are appended to another segment, and then its file is removed. So moving the live values costs no
// more than it frees.
//
// A commit moves only about as many bytes as it appended or made garbage of, so that no commit waits until
// a whole segment is collected. The rest is moved when there is nothing else to write, see tidy.
type splitEngine struct {
	engine   // holds the pointers and the small records
	valueLog *valueLog
	room     func() bool // reports whether the disk has room for moving values
	space    string      // the values of this key space lie in the value log,
	from     int         // from this size on, in bytes
	plain    bool        // it is for plain values, see engine_plain.go
	journal  *copies     // of the engine below; nil if that has no journal
	counts   *counts     // for the next opening
	missing  missing     // what count has found
	// pointed has the keys at which the engine may have a pointer, for plain values. Without it each change would have to look
	// for one, since the writer of a plain value does not know what it replaces.
	pointed *keyFilter

	// These belong to the commit that is being written: its changes, the pointers that it adds, and those
	// that it removes or replaces.
	ops      []op
	size     int // of ops, as op.size counts it
	added    []keyedPointer
	released []keyedPointer
	source   keyedSource // the value in which find has looked last
	compared []byte      // reused for what find reads

	credit     int      // how many bytes may be moved now
	collecting *segment // the segment that is being collected; nil if there is none
	scanned    int64    // offset in collecting up to which its entries were looked at
}

// keyedPointer is a pointer and the length of the key that has it.
type keyedPointer struct {
	pointer
	key int
}

// errGone means that a key was removed while its value was being read.
var errGone = errors.New("key is gone")

// openSplitEngine opens the value log in dir for the engine inner. It reads all records of inner, to count how many
// live bytes each segment has.
func openSplitEngine(inner engine, dir string, o Options) (_ engine, err error) {
	e := &splitEngine{engine: inner, space: recordSpace, from: minLargeRecord}
	if err := e.open(dir, o); err != nil {
		return nil, errors.Join(err, inner.Close())
	}
	return e, nil
}

// counts has the segments of value logs by their key spaces, as they were when an engine closed without an error. A Store
// opens its engine anew while callers wait, and to count what is live takes long if there are many keys.
type counts struct {
	segments map[string][]segment
	pointed  *keyFilter  // of the plain values
	squeeze  atomic.Bool // see Store.Squeeze
	short    atomic.Bool // the disk was short of room when that was looked at last, see shortMargin
}

// keep notes what is live, for the next opening.
func (e *splitEngine) keep() {
	if e.plain {
		e.counts.pointed = e.pointed
	}
	list := make([]segment, 0, len(e.valueLog.segments))
	for _, s := range e.valueLog.segments {
		list = append(list, *s)
	}
	e.counts.segments[e.space] = list
}

// open opens the value log in dir, and counts what is live there.
func (e *splitEngine) open(dir string, o Options) (err error) {
	e.counts = o.counted
	counted := e.counts.segments[e.space]
	delete(e.counts.segments, e.space)
	if e.pointed = newPointed(); e.plain && counted != nil {
		e.pointed = e.counts.pointed
	}
	if e.valueLog, err = openValueLog(dir, o); err != nil {
		return err
	}
	e.room = func() bool {
		free, known := freeBytes(dir)
		return !known || free >= min(o.Reserve/2, openReserve+bulkMargin)
	}
	closed := uint32(0)
	if p, ok := e.engine.(parallelSyncer); ok && p.copies() != nil {
		e.journal = p.copies()
		closed = e.journal.restored[e.kind()]
	}
	for _, was := range counted {
		s := e.valueLog.segment(was.number)
		s.live, s.size, s.stuck = was.live, was.size, was.stuck
	}
	// Pointers may be left of segments that were all lost. If they were not counted, new segments would get their numbers, and
	// seem to lose a value whenever such a pointer is replaced. A filter that is complete has met none of a record, see learnTable.
	if counted == nil && (e.plain || !e.valueLog.empty() || !o.filter.isComplete()) {
		if err := e.count(o.filter); err != nil {
			e.valueLog.close()
			return err
		}
	}
	if e.plain { // an entry without a value may lie after the last value that is live
		for _, s := range e.valueLog.segments {
			s.size, closed = max(s.size, s.fileSize), max(closed, s.number)
		}
	}
	e.valueLog.endCount(closed)
	return nil
}

// count finds what is live in each segment, by reading all pointers. The keys of records go into filter on the way, see
// countsRecords.
func (e *splitEngine) count(filter *keyFilter) error {
	var bad error
	err := e.engine.walk(e.space, "", func(key []byte, value func() ([]byte, error)) bool {
		b, err := value()
		if p, ok := e.decode(b); ok {
			e.valueLog.countPointer(p, len(key))
			e.checkPointer(key, p)
			if e.plain {
				e.pointed.addBytes(key)
			}
		}
		if !e.plain {
			filter.addBytes(key)
		}
		bad = err
		return err == nil
	})
	if err = errors.Join(err, bad); err == nil && !e.plain {
		filter.learnedAll()
	}
	return err
}

// countsRecords reports whether the opening of the store in dir will read the keys of all records, to count what is live
// in their value log. The key filter learns them then, and need not read the tables before.
func countsRecords(dir string) bool {
	segments, _ := filesIn(filepath.Join(dir, valueLogDir), ".seg") // an error shows when the value log is opened
	return len(segments) > 0
}

// isLarge reports whether a change writes a value that belongs into the value log.
func (e *splitEngine) isLarge(o op) bool {
	return (len(o.value) >= e.from || o.medium && e.journal != nil) && strings.HasPrefix(o.key, e.space)
}

// commit implements engine.commit.
func (e *splitEngine) commit(ops []op) error { return e.write(ops, 0, nil) }

// commitWith implements parallelSyncer.
func (e *splitEngine) commitWith(ops []op, flush func() error) error { return e.write(ops, 0, flush) }

// copies implements parallelSyncer.
func (e *splitEngine) copies() *copies { return e.journal }

// write commits ops, and moves up to credit bytes more than other commits do. flush is nil, or as for commitWith. In this order:
//
//  1. Large values are appended to the value log, unless it has their bytes, and their changes write pointers instead.
//  2. Some live values are moved out of a segment that is mostly garbage.
//  3. The changes are committed, and the value log is synced.
//  4. The live bytes of the segments are brought up to date, and empty segments removed.
//
// After an error the values that were to be moved are still where they were, so the collector looks at them again.
func (e *splitEngine) write(ops []op, credit int, flush func() error) (err error) {
	a, collecting, scanned := e.valueLog, e.collecting, e.scanned
	defer func() {
		if err != nil {
			e.collecting, e.scanned = collecting, scanned
		}
		clear(e.ops) // they may refer to large buffers
	}()
	e.ops, e.size, e.added, e.released = append(e.ops[:0], ops...), 0, e.added[:0], e.released[:0]
	a.extents, e.source = a.extents[:0], keyedSource{}
	if which := e.spent(credit > 0); which >= 0 {
		a.seal(which)
	}
	large := !a.empty()
	for i := range e.ops {
		o := &e.ops[i]
		if large && !e.plain && o.replaced != (pointer{}) {
			e.released = append(e.released, keyedPointer{o.replaced, len(o.key)})
		} else if large && strings.HasPrefix(o.key, e.space) && (o.replacesLarge || e.plain && !e.pointed.lacks(o.key)) {
			if p, ok, err := e.lookup(o.key); err != nil {
				return err
			} else if ok {
				e.released = append(e.released, keyedPointer{p, len(o.key)})
			}
		}
		if e.isLarge(*o) {
			if err := e.appendValue(o); err != nil {
				return err
			}
		}
		e.size += o.size()
	}
	e.addCredit(credit)
	if err := e.collect(credit > 0); err != nil {
		return err
	}
	if err := a.writeOut(); err != nil {
		return err
	}
	if !e.plain || len(e.added) > 0 {
		if err := a.step("commit"); err != nil {
			return err
		}
	}
	if err := e.commitSynced(flush); err != nil {
		return err
	}
	for _, p := range e.added {
		a.addLive(p.pointer, p.key)
	}
	for _, p := range e.released {
		a.removeLive(p.pointer, p.key)
		if s := a.segments[p.segment]; s != nil && !e.plain {
			s.gone.add(p.pointer)
		}
	}
	if e.collecting != nil && e.scanned >= e.collecting.size {
		// Either everything was moved and the segment is removed below, or some value could not be read.
		e.collecting.stuck, e.collecting = true, nil // or empty, and gone in a moment
	}
	if !a.settled {
		a.settled = !a.removeEmpty() && e.next() == nil
	}
	return nil
}

// commitSynced commits the changes, and has what was appended to the value log on disk with them: see extent.go. It also calls
// flush, unless that is nil.
func (e *splitEngine) commitSynced(flush func() error) error {
	syncs := false
	for i := range e.valueLog.extents {
		x := &e.valueLog.extents[i]
		if e.journal != nil {
			e.ops = append(e.ops, e.journal.describe(e.kind(), x))
		}
		syncs = syncs || !x.copied
	}
	if other := flush; syncs && other != nil {
		flush = func() error { return errors.Join(other(), e.valueLog.flush()) }
	} else if syncs {
		flush = e.valueLog.flush
	}
	if flush == nil {
		return e.engine.commit(e.ops)
	}
	if p, ok := e.engine.(parallelSyncer); ok {
		return p.commitWith(e.ops, flush)
	}
	if err := flush(); err != nil {
		return err
	}
	return e.engine.commit(e.ops)
}

// appendValue appends the value of a change to the value log, and lets the change write a pointer to it.
func (e *splitEngine) appendValue(o *op) (err error) {
	var p pointer
	if e.plain {
		p, err = e.appendPlain(*o)
		e.pointed.add(o.key)
	} else {
		p, err = e.valueLog.append(0, o.key, o.value, crc32.Checksum(o.value, castagnoli))
	}
	if err != nil {
		return err
	}
	o.value, o.within = p.encode(), nil
	e.added = append(e.added, keyedPointer{p, len(o.key)})
	return nil
}

// lookup returns the pointer at a key. ok is false if there is none, or a small record.
func (e *splitEngine) lookup(key string) (p pointer, ok bool, err error) {
	_, err = e.engine.view(key, func(b []byte) error {
		p, ok = e.decode(b)
		return nil
	})
	return p, ok, err
}

// resolve returns the value that p points to, and p was read at key. If a collection removed the segment
// meanwhile, it reads the key again and follows the new pointer. The value is put into buf if that is large
// enough.
func (e *splitEngine) resolve(key string, p pointer, buf []byte) ([]byte, error) {
	for {
		b, err := e.valueLog.read(p, buf)
		if !errors.Is(err, errNoSegment) {
			return b, err
		}
		now, far, value := pointer{}, false, []byte(nil)
		found, err := e.engine.view(key, func(b []byte) error {
			if now, far = e.decode(b); !far {
				value = bytes.Clone(b)
			}
			return nil
		})
		switch {
		case err != nil:
			return nil, err
		case !found:
			return nil, errGone
		case !far:
			return value, nil
		case now == p:
			return nil, errors.Join(ErrCorrupt, errNoSegment)
		}
		p = now
	}
}

// view implements engine.view.
func (e *splitEngine) view(key string, fn func([]byte) error) (bool, error) {
	if !strings.HasPrefix(key, e.space) {
		return e.engine.view(key, fn)
	}
	_, found, err := e.follow(key, fn)
	return found, err
}

// follow is view for a key of the value log's space. It also returns the pointer that it has found, or zero.
func (e *splitEngine) follow(key string, fn func([]byte) error) (_ pointer, found bool, err error) {
	var p pointer
	far := false
	found, err = e.engine.view(key, func(b []byte) error {
		if p, far = e.decode(b); far {
			return nil
		}
		return fn(b)
	})
	if !far || err != nil {
		return pointer{}, found, err
	}
	b, err := e.resolve(key, p, buffers.get(int(p.length)+crc32.Size))
	if errors.Is(err, errGone) {
		return pointer{}, false, nil
	}
	if err != nil {
		return p, true, err
	}
	defer buffers.put(b)
	return p, true, fn(b)
}

// walk implements engine.walk. A large value is read only if fn asks for it.
func (e *splitEngine) walk(prefix, from string, fn func([]byte, func() ([]byte, error)) bool) error {
	defer e.valueLog.beginWalk()()
	return e.engine.walk(prefix, from, e.whole(fn))
}

// whole returns a function for a walk through the engine below, which calls fn with values in place of pointers. The
// caller has called beginWalk before.
func (e *splitEngine) whole(fn func([]byte, func() ([]byte, error)) bool) func([]byte, func() ([]byte, error)) bool {
	var (
		key   []byte
		value func() ([]byte, error)
		room  []byte // of one value after the other
	)
	whole := func() ([]byte, error) {
		b, err := value()
		p, far := e.decode(b)
		if err != nil || !far || !strings.HasPrefix(string(key), e.space) {
			return b, err
		}
		if b, err = e.valueLog.read(p, room); errors.Is(err, errNoSegment) {
			return nil, errors.Join(ErrCorrupt, err)
		}
		if err == nil {
			room = b
		}
		return b, err
	}
	return func(k []byte, v func() ([]byte, error)) bool {
		key, value = k, v
		return fn(key, whole)
	}
}

// buffers keeps large buffers for reuse.
var buffers bufferPool

// bufferPool is a pool of byte slices.
type bufferPool struct{ pool sync.Pool }

// get returns an empty slice with room for n bytes.
func (p *bufferPool) get(n int) []byte {
	if b, ok := p.pool.Get().(*[]byte); ok && cap(*b) >= n {
		return (*b)[:0]
	}
	return make([]byte, 0, (n+minMove-1)/minMove*minMove)
}

// put gives a slice back. The caller must not use it after that.
func (p *bufferPool) put(b []byte) { p.pool.Put(&b) }

// Close closes the engine, then the value log.
func (e *splitEngine) Close() error {
	e.valueLog.releaseAll() // while the engine's lock keeps others out
	err := e.engine.Close()
	e.valueLog.close()
	if err == nil {
		e.keep()
	}
	return err
}

var (
	_ engine         = (*splitEngine)(nil)
	_ parallelSyncer = (*splitEngine)(nil)
)

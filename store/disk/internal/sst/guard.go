package sst

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"runtime/debug"
	"sort"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"
)

// ErrDamaged means that a read has met a damaged table. Badger has to be closed, and its folder mended.
var ErrDamaged = errors.New("a table is damaged")

// Guard checks what an open Badger reads of its tables. Its methods may be called from any goroutine.
type Guard struct {
	folder  *Folder
	log     *slog.Logger
	damaged func() // is told of damage, and must not wait

	// These point into Badger.
	levels     []level
	busyMu     *sync.RWMutex
	compacting *map[uint64]struct{} // the numbers of the tables that compactions read

	opened  sync.WaitGroup // until the fields above are set
	undoing sync.Once
	undone  atomic.Bool // a compaction has read a damaged table, so that any answer may be wrong

	mu   sync.RWMutex
	sums map[uint64]*sums // by the numbers of tables
}

// level is the tables of one of Badger's levels, and their lock. Below level 0 they are in order.
type level struct {
	mu     *sync.RWMutex
	tables *[]*table.Table
}

// Open opens Badger in the folder, with a Guard. Mend must have checked the folder, unless this process has just closed it.
func (f *Folder) Open(opts badger.Options, log *slog.Logger, damaged func()) (*badger.DB, *Guard, error) {
	g := &Guard{folder: f, log: log, damaged: damaged, sums: make(map[uint64]*sums)}
	opts.Dir, opts.ValueDir, opts.Logger = f.Dir, f.Dir, logger{g}
	g.opened.Add(1)
	db, err := badger.Open(opts)
	found := err == nil && try(func() bool { return g.attach(db) })
	g.opened.Done()
	if err == nil && !found {
		return nil, nil, errors.Join(errors.New("cannot check the tables of this version of Badger: build with the one in go.mod"), db.Close())
	}
	return db, g, err
}

// attach finds Badger's lists of tables. It panics if they are not as in Badger 4.9.
func (g *Guard) attach(db *badger.DB) bool {
	all := reflect.ValueOf(db).Elem().FieldByName("lc").Elem()
	var levels []level
	for _, l := range all.FieldByName("levels").Seq2() {
		levels = append(levels, level{field[sync.RWMutex](l.Elem(), "RWMutex"), field[[]*table.Table](l.Elem(), "tables")})
	}
	status := all.FieldByName("cstatus")
	g.busyMu, g.compacting, g.levels = field[sync.RWMutex](status, "RWMutex"), field[map[uint64]struct{}](status, "tables"), levels
	return true
}

// field returns the address of a field of a struct. It panics if there is none of this name and type.
func field[T any](of reflect.Value, name string) *T {
	f := of.FieldByName(name)
	return reflect.NewAt(f.Type(), f.Addr().UnsafePointer()).Interface().(*T)
}

// hold appends the tables of level n to list that may have keys which begin with prefix and are not below from. With only set, it takes
// those that may have the key from itself. The caller has to release them.
func (g *Guard) hold(list []*table.Table, n int, prefix, from []byte, only bool) []*table.Table {
	l := g.levels[n]
	l.mu.RLock()
	defer l.mu.RUnlock()
	tables := *l.tables
	reaches := func(i int) bool { return bytes.Compare(y.ParseKey(tables[i].Biggest()), from) >= 0 }
	i := 0
	if n > 0 {
		i = sort.Search(len(tables), reaches)
	}
	for ; i < len(tables); i++ {
		first := y.ParseKey(tables[i].Smallest())
		beyond := bytes.Compare(first, from) > 0 && (only || !bytes.HasPrefix(first, prefix))
		if beyond && n > 0 {
			break
		}
		if !beyond && reaches(i) {
			tables[i].IncrRef()
			list = append(list, tables[i])
		}
	}
	return list
}

// holdAll returns all tables. The caller has to release them.
func (g *Guard) holdAll() (list []*table.Table) {
	for n := range g.levels {
		list = g.hold(list, n, nil, nil, false)
	}
	return list
}

func release(tables []*table.Table) {
	for _, t := range tables {
		_ = t.DecrRef() // a file that is not removed now goes at the next opening
	}
}

// fail reports damage.
func (g *Guard) fail() error {
	g.damaged()
	return ErrDamaged
}

// Get calls get, which looks up a key in Badger as of a version, unless that would meet damage.
func (g *Guard) Get(key []byte, version uint64, get func() error) (err error) {
	var room [16]*table.Table
	tables := room[:0]
	for n := range g.levels {
		tables = g.hold(tables, n, nil, key, true)
	}
	defer release(tables)
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer g.explain(&err)
	var buf [256]byte
	seek, hash := binary.BigEndian.AppendUint64(append(buf[:0], key...), math.MaxUint64-version), y.Hash(key)
	for _, t := range tables {
		if s := g.sumsOf(t); s == nil || !s.checkKey(t, seek, hash) {
			return g.fail()
		}
	}
	if err = get(); g.undone.Load() {
		return g.fail()
	}
	return err
}

// explain is deferred. It turns a panic into ErrDamaged if a table is damaged, and lets any other go on.
func (g *Guard) explain(err *error) {
	r := recover()
	if r == nil {
		return
	}
	tables := g.holdAll()
	defer release(tables)
	for _, t := range tables {
		if g.undone.Load() || !whole(t.Data) {
			*err = g.fail()
			return
		}
	}
	panic(r)
}

// Walk calls walk, which iterates in Badger as of a version over the keys that begin with prefix and are not below from. Before walk
// uses a key, it has to call check with it. At the end of the keys it has to call check with nil. If that returns an error, the
// iterator may have left out or made up keys.
func (g *Guard) Walk(prefix, from []byte, version uint64, walk func(check func(key []byte) error) error) (err error) {
	w := &scan{guard: g, prefix: prefix}
	var tables []*table.Table
	defer func() { release(tables) }()
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer g.explain(&err)
	w.seek = y.KeyWithTs(from, version)
	for n := range g.levels {
		first := len(tables)
		tables = g.hold(tables, n, prefix, from, false)
		for i := first; i < len(tables); i++ {
			c := cursor{table: tables[i], next: -1}
			if n > 0 && i > first { // it is begun one table ahead of the iterator, since Badger ends the process at some damage of an index
				c.upTo = y.ParseKey(tables[i-1].Smallest())
			}
			w.cursors = append(w.cursors, c)
		}
	}
	if err := w.advance(from); err != nil {
		return err
	}
	return walk(w.check)
}

// scan checks the blocks that an iterator passes.
type scan struct {
	guard        *Guard
	prefix, seek []byte
	cursors      []cursor // of the tables that have blocks left
	safe         []byte   // the lowest of their upTo
}

// cursor says how far a table is checked.
type cursor struct {
	table *table.Table
	sums  *sums
	next  int    // the first block that is not checked; -1 before the iterator's first block was found
	upTo  []byte // the first key of the last block that is checked, or the key at which checking begins
}

// check checks all blocks that may have keys up to this one, or up to the end for nil.
func (w *scan) check(key []byte) error {
	if w.guard.undone.Load() {
		return w.guard.fail()
	}
	if len(w.cursors) == 0 || key != nil && bytes.Compare(key, w.safe) < 0 {
		return nil
	}
	if key == nil {
		key = append(bytes.Clone(w.prefix), 0xff) // keys are text
	}
	return w.advance(key)
}

// advance checks each table up to and with the first block that begins after key. An iterator has read the next entry of each table.
func (w *scan) advance(key []byte) error {
	left := w.cursors[:0]
	for _, c := range w.cursors {
		if c.next < 0 && bytes.Compare(c.upTo, key) <= 0 {
			if c.sums = w.guard.sumsOf(c.table); c.sums == nil {
				return w.guard.fail()
			}
			after := c.sums.search(w.seek)
			if c.next = max(after-1, 0); after < 0 {
				return w.guard.fail()
			}
		}
		for ; c.next >= 0 && c.next < len(c.sums.blocks) && bytes.Compare(c.upTo, key) <= 0; c.next++ {
			if c.upTo = y.ParseKey(c.sums.first(c.next)); c.upTo == nil || !c.sums.intact(c.next) {
				return w.guard.fail()
			}
		}
		if c.next < 0 || c.next < len(c.sums.blocks) {
			if len(left) == 0 || bytes.Compare(c.upTo, w.safe) < 0 {
				w.safe = c.upTo
			}
			left = append(left, c)
		}
	}
	w.cursors = left
	return nil
}

// sumsOf returns the checksums of a table's index, or nil if that was damaged when they were taken.
func (g *Guard) sumsOf(t *table.Table) *sums {
	g.mu.RLock()
	s := g.sums[t.ID()]
	g.mu.RUnlock()
	if s == nil {
		s = newSums(t.Data)
		g.mu.Lock()
		g.sums[t.ID()] = s
		g.mu.Unlock()
	}
	return s
}

// CheckFiles checks what a walk does not: the manifest, and that each table has its file and a whole index. It writes files again
// that were removed, since Badger still has them mapped.
func (g *Guard) CheckFiles() error {
	tables := g.holdAll()
	defer release(tables)
	manifest, err := readFile(filepath.Join(g.folder.Dir, badger.ManifestFilename))
	if err = errors.Join(err, g.Preserve()); err != nil {
		return err
	}
	_, _, ok := readManifest(manifest, len(manifest))
	for _, t := range tables {
		ok = ok && try(func() bool { return readIndex(t.Data) != nil })
	}
	if !ok {
		return g.fail()
	}
	return nil
}

// Preserve writes the files of tables again that somebody has removed. It is called before Badger is closed.
func (g *Guard) Preserve() error {
	tables := g.holdAll()
	defer release(tables)
	for _, t := range tables {
		path := table.NewFilename(t.ID(), g.folder.Dir)
		if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) && whole(t.Data) {
			if err := errors.Join(g.folder.Write(path, t.Data), g.folder.Note(Harm{File: filepath.Base(path), Corrected: 1})); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkCompaction is called when a part of a compaction has read its tables. See the package's documentation.
func (g *Guard) checkCompaction() {
	g.opened.Wait()
	tables := g.holdAll()
	live, ok := make(map[uint64]*sums), !g.undone.Load()
	for _, t := range tables {
		g.busyMu.RLock()
		_, read := (*g.compacting)[t.ID()]
		g.busyMu.RUnlock()
		ok, live[t.ID()] = ok && (!read || whole(t.Data)), nil
	}
	g.mu.Lock()
	for id := range live {
		live[id] = g.sums[id]
	}
	g.sums = live
	g.mu.Unlock()
	if ok {
		release(tables)
		return
	}
	g.undoing.Do(func() {
		g.undone.Store(true)
		g.holdAll() // with those that were made during the check
		manifest, err := readFile(filepath.Join(g.folder.Dir, badger.ManifestFilename))
		if err == nil {
			err = g.folder.Write(filepath.Join(g.folder.Dir, undoFile), undoMark(manifest))
		}
		if err != nil { // only the end of the process keeps Badger from going on
			panic(fmt.Errorf("stop a compaction of damaged tables in %s: %w", g.folder.Dir, err))
		}
		g.damaged()
	})
}

// logger is Badger's log.
type logger struct{ g *Guard }

func (l logger) Errorf(format string, args ...any) { l.Warningf(format, args...) }
func (l logger) Warningf(format string, args ...any) {
	l.g.log.Debug("storage engine", "says", fmt.Sprintf(format, args...))
}
func (logger) Infof(string, ...any) {}
func (l logger) Debugf(format string, _ ...any) {
	if strings.HasPrefix(format, "Discard stats") { // the last step of each part of a compaction
		l.g.checkCompaction()
	}
}

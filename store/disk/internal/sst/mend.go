package sst

import (
	"bytes"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"
	"github.com/dgraph-io/ristretto/v2/z"
)

// Range is the keys after one, up to and with another. An empty key means that there is no bound.
type Range struct{ After, Last string }

// Harm is what was wrong with one file.
type Harm struct {
	File      string
	Corrected int     // places at which nothing was lost
	Lost      []Range // entries of these keys may be gone, so that older ones count again
}

// Folder is a folder of Badger's files, with what its owner knows of them.
type Folder struct {
	Dir string
	// Write replaces a file. After a crash the file has its old content or the new one.
	Write func(path string, content []byte) error
	// Note is told of damage before the file is changed, and returns when that is on disk.
	Note func(Harm) error
	// Sound reports whether a value passes the checks that it has of its own.
	Sound func(key, value []byte) bool
	// Proven reports whether a value from a damaged block was certainly written at this key.
	Proven func(key, value []byte) bool
	// Each is called with each table, which is whole by then.
	Each func(*table.Table)
}

// Found is what Mend has found.
type Found struct {
	Newest   uint64 // the highest version in the tables
	Lost     bool   // Note was told of lost entries
	Unlisted bool   // there are tables that the manifest does not list; Badger removes them
}

const (
	lastLevel = 6
	// mergedSize is about how many bytes a table has that is merged from others.
	mergedSize = 8 << 20
	// deleted is the bit in the meta byte of an entry that removes its key.
	deleted = 1
)

// tableOptions returns Badger's defaults, without compression.
func tableOptions() *table.Options {
	return &table.Options{BlockSize: 4 << 10, BloomFalsePositive: 0.01, TableSize: mergedSize}
}

// Mend checks the manifest and all tables, and leaves them so that Badger can open them. Badger must be closed. merge says that the
// manifest is known to have lost its end, so that all tables in the folder count.
func (f *Folder) Mend(merge bool) (Found, error) {
	m := &mending{Folder: f, spans: make(map[uint64]Range)}
	err := m.list(merge)
	if err == nil {
		err = m.tables()
	}
	if err == nil && m.merge {
		err = m.mergeAll()
	}
	if err != nil || !m.changed {
		return m.Found, err
	}
	manifest, err := encodeManifest(m.levels)
	if err == nil {
		err = f.Write(filepath.Join(f.Dir, badger.ManifestFilename), manifest)
	}
	if err == nil {
		err = os.RemoveAll(filepath.Join(f.Dir, undoFile))
	}
	return m.Found, err
}

// mending is one call of Mend.
type mending struct {
	*Folder
	Found
	levels  map[uint64]uint32 // of the tables, by their numbers
	spans   map[uint64]Range  // the first and the last key of the tables that were whole
	merge   bool              // the levels are not known
	changed bool              // the manifest is to be written anew
}

func (m *mending) note(h Harm) error {
	m.Lost = m.Lost || len(h.Lost) > 0
	return m.Note(h)
}

// list finds out which tables there should be.
func (m *mending) list(merge bool) error {
	names, err := os.ReadDir(m.Dir)
	if err != nil {
		return err
	}
	files := make(map[uint64]uint32)
	for _, name := range names {
		if id, ok := table.ParseFileID(name.Name()); ok {
			files[id] = 0
		}
	}
	manifest, err := readFile(filepath.Join(m.Dir, badger.ManifestFilename))
	mark, bad := readFile(filepath.Join(m.Dir, undoFile))
	if err = errors.Join(err, bad); err != nil || manifest == nil && len(files) == 0 {
		return err
	}
	undo, known := undoFrom(mark, manifest)
	if !known {
		undo = len(manifest)
	}
	levels, torn, ok := readManifest(manifest, undo)
	listed := 0
	for id := range files {
		if _, is := levels[id]; is {
			listed++
		}
	}
	m.levels, m.Unlisted, m.changed = levels, listed < len(files), mark != nil
	// A manifest that was cut lists tables that compactions have replaced. If it was cut between two sets, that cannot be
	// told from a lost table.
	unsure := ok && m.Unlisted && listed < len(levels) && !known
	h := Harm{File: badger.ManifestFilename, Corrected: 1}
	if unsure && !torn || mark != nil && !(known && ok) {
		h.Corrected, h.Lost = 0, []Range{{}}
	}
	if m.merge = merge || !ok || unsure; m.merge {
		m.levels, m.Unlisted, m.changed = files, false, true
	} else if h.Lost == nil {
		return nil
	}
	return m.note(h)
}

// tables checks each table, and then mends those that are damaged.
func (m *mending) tables() error {
	var damaged []uint64
	for _, id := range slices.Sorted(maps.Keys(m.levels)) {
		file, err := readFile(table.NewFilename(id, m.Dir))
		if err != nil {
			return err
		}
		if !whole(file) {
			damaged = append(damaged, id)
		} else if err := m.take(id, file); err != nil {
			return err
		}
	}
	for _, id := range damaged {
		if err := m.mendTable(id); err != nil {
			return err
		}
	}
	return nil
}

// take takes in a table that is whole.
func (m *mending) take(id uint64, file []byte) error {
	t, err := table.OpenInMemoryTable(file, id, tableOptions())
	if err != nil {
		return err
	}
	m.Newest = max(m.Newest, t.MaxVersion())
	m.spans[id] = Range{string(y.ParseKey(t.Smallest())), string(y.ParseKey(t.Biggest()))}
	m.Each(t)
	return nil
}

// mendTable writes a table anew with what is left of it.
func (m *mending) mendTable(id uint64) error {
	path := table.NewFilename(id, m.Dir)
	file, err := readFile(path)
	if err != nil {
		return err
	}
	kept, h := m.remains(file)
	h.File, h.Lost = filepath.Base(path), m.narrow(h.Lost, m.levels[id])
	if err := m.note(h); err != nil {
		return err
	}
	if len(kept) == 0 {
		delete(m.levels, id)
		m.changed = true
		return nil
	}
	b := table.NewTableBuilder(*tableOptions())
	defer b.Close()
	for _, e := range kept {
		b.Add(e.key, e.value, 0)
	}
	file = b.Finish()
	if err := m.Write(path, file); err != nil {
		return err
	}
	return m.take(id, file)
}

// remains returns the entries of a damaged table that can be trusted, and what was wrong.
func (m *mending) remains(file []byte) (kept []entry, h Harm) {
	var gap bool       // blocks were lost since the last entry of kept
	var proven []entry // from these blocks
	for _, block := range split(file) {
		list, ok := m.read(block, &h)
		last := []byte(nil)
		if len(kept) > 0 {
			last = kept[len(kept)-1].key
		}
		if !ok || last != nil && y.CompareKeys(last, list[0].key) >= 0 {
			if !gap {
				h.Lost = append(h.Lost, Range{After: string(y.ParseKey(last))})
			}
			gap, proven = true, append(proven, slices.DeleteFunc(list, func(e entry) bool { return !m.Proven(y.ParseKey(e.key), e.value.Value) })...)
			continue
		}
		if gap {
			h.Lost[len(h.Lost)-1].Last = string(y.ParseKey(list[0].key))
			kept, gap, proven = insert(kept, proven, list[0].key), false, nil
		}
		kept = append(kept, list...)
	}
	if len(h.Lost) == 0 {
		h.Corrected = max(h.Corrected, 1) // or it was the index
	}
	kept = insert(kept, proven, nil)
	// An entry that has proven itself may have a damaged version. Badger goes on after the highest one.
	if index := readIndex(file); index != nil {
		m.Newest = max(m.Newest, index.MaxVersion())
		kept = slices.DeleteFunc(kept, func(e entry) bool { return y.ParseTs(e.key) > index.MaxVersion() })
	}
	return kept, h
}

// insert appends those entries of more to kept that keep it in order, and come before a key, unless that is nil. They set their
// keys whatever their meta bytes say. A version of more than 40 bits is damaged.
func insert(kept, more []entry, before []byte) []entry {
	for _, e := range more {
		fits := len(kept) == 0 || y.CompareKeys(kept[len(kept)-1].key, e.key) < 0
		if fits && y.ParseTs(e.key)>>40 == 0 && (before == nil || y.CompareKeys(e.key, before) < 0) {
			kept = append(kept, entry{e.key, y.ValueStruct{Value: e.value.Value}})
		}
	}
	return kept
}

// read returns the entries of a block, which it corrects if it can. If ok is false they are what seems to be left.
func (m *mending) read(block []byte, h *Harm) (list []entry, ok bool) {
	body, _, _ := cutTrailer(block)
	if intact(block) {
		return entries(body)
	}
	unsound := func(e entry) bool { return e.value.Meta&deleted == 0 && !m.Sound(y.ParseKey(e.key), e.value.Value) }
	for _, mended := range corrections(block) {
		if list, all := entries(mended); all && !slices.ContainsFunc(list, unsound) {
			h.Corrected++
			return list, true
		}
	}
	list, _ = entries(body)
	return list, false
}

// narrow returns what the whole tables of a level leave of some ranges. Below level 0 no two tables overlap.
func (m *mending) narrow(lost []Range, level uint32) (left []Range) {
	var others []Range
	for id, span := range m.spans {
		if m.levels[id] == level && level > 0 {
			others = append(others, span)
		}
	}
	slices.SortFunc(others, func(a, b Range) int { return bytes.Compare([]byte(a.After), []byte(b.After)) })
	for _, r := range lost {
		switch {
		case r.After == "" && r.Last == "": // the table may have been in any gap
			for _, o := range others {
				left, r.After = append(left, Range{r.After, o.After}), o.Last
			}
		case r.After == "":
			for _, o := range others {
				if o.Last < r.Last {
					r.After = o.Last
				}
			}
		case r.Last == "":
			if i := slices.IndexFunc(others, func(o Range) bool { return o.After > r.After }); i >= 0 {
				r.Last = others[i].After
			}
		}
		left = append(left, r)
	}
	return left
}

// mergeAll replaces the tables by new ones in the last level, which have the newest entry of each key. Without the order of the
// levels a compaction could drop a removal before the value that it hides.
func (m *mending) mergeAll() (err error) {
	var sources []y.Iterator
	next := uint64(1)
	for id := range m.levels {
		file, bad := z.OpenMmapFile(table.NewFilename(id, m.Dir), os.O_RDONLY, 0)
		if bad != nil {
			return bad
		}
		defer func() { err = errors.Join(err, z.Munmap(file.Data), file.Fd.Close()) }()
		t, bad := table.OpenInMemoryTable(file.Data, id, tableOptions())
		if bad != nil {
			return bad
		}
		sources, next = append(sources, t.NewIterator(table.NOCACHE)), max(next, id+1)
	}
	clear(m.levels)
	if len(sources) == 0 {
		return nil
	}
	it := table.NewMergeIterator(sources, false)
	var last []byte
	for it.Rewind(); it.Valid() && err == nil; next++ {
		b := table.NewTableBuilder(*tableOptions())
		for ; it.Valid() && (y.SameKey(last, it.Key()) || !b.ReachedCapacity()); it.Next() {
			if !y.SameKey(last, it.Key()) {
				b.Add(it.Key(), it.Value(), 0)
				last = append(last[:0], it.Key()...)
			}
		}
		m.levels[next], err = lastLevel, m.Write(table.NewFilename(next, m.Dir), b.Finish())
		b.Close()
	}
	return err
}

// readFile returns the content of a file, with zeros for the pages that the disk cannot read. It returns nil if there is no file.
func readFile(path string) ([]byte, error) {
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if !errors.Is(err, syscall.EIO) && !errors.Is(err, syscall.EBADMSG) {
		return b, err
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	b = make([]byte, info.Size())
	for at := 0; at < len(b); at += 4 << 10 {
		_, _ = f.ReadAt(b[at:min(at+4<<10, len(b))], int64(at)) // the checksums tell what is missing
	}
	return b, nil
}

package tabular

import (
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/parquet-go/parquet-go/encoding/thrift"
	"github.com/parquet-go/parquet-go/format"
)

// Slices cuts a Parquet file into smaller ones of about so many bytes each, in the order of its rows. They are read from the
// file, with a description of their own at the end, and nothing is written. A file of one row group cannot be cut.
//
// A reader fails if the file was changed since.
func Slices(path string, size int64) ([]*io.SectionReader, error) {
	return cutFile(path, size, false, Constants{})
}

// KeptSlices is Slices for a file in the cache of [Table.Write]. Such a file never changes. Its time is when it was used last, by
// any process.
func KeptSlices(path string, size int64) ([]*io.SectionReader, error) {
	return cutFile(path, size, true, Constants{})
}

func cutFile(path string, size int64, kept bool, added Constants) (_ []*io.SectionReader, err error) {
	defer damaged(path, &err)
	meta, info, err := describe(path)
	if err != nil {
		return nil, err
	}
	changed := info.ModTime()
	if kept {
		changed = time.Time{}
	}
	var all []*io.SectionReader
	for groups := slices.DeleteFunc(meta.RowGroups, func(g format.RowGroup) bool { return g.NumRows == 0 }); len(groups) > 0; {
		n, start, end := 0, int64(0), int64(0)
		for n < len(groups) {
			from, to := extent(&groups[n])
			if n > 0 && (from < end || to-start > size) {
				break // a group that lies before its predecessor begins a slice of its own
			}
			if n == 0 {
				start = from
			}
			end = to
			n++
		}
		s, err := newSlice(path, changed, meta, groups[:n], start, end, added)
		if err != nil {
			return nil, err
		}
		all, groups = append(all, s), groups[n:]
	}
	if len(all) == 0 && len(added.values) > 0 {
		s, err := newSlice(path, changed, meta, nil, int64(len(magic)), int64(len(magic)), added)
		return []*io.SectionReader{s}, err
	}
	if len(all) < 2 && len(added.values) == 0 {
		if path, err = filepath.Abs(path); err != nil {
			return nil, err
		}
		whole := &Slice{Path: path, Changed: changed, To: info.Size()}
		return []*io.SectionReader{io.NewSectionReader(whole, 0, info.Size())}, nil
	}
	return all, nil
}

// extent returns where the columns of a row group lie.
func extent(g *format.RowGroup) (from, to int64) {
	for i := range g.Columns {
		m := &g.Columns[i].MetaData
		start := startOf(m)
		if i == 0 || start < from {
			from = start
		}
		to = max(to, start+m.TotalCompressedSize)
	}
	return from, to
}

// magic stands at the beginning and at the end of a Parquet file.
const magic = "PAR1"

// Slice is the part of a file from one byte to another, with something before and behind it. It is read by several processes: see
// [Slice.Offer].
type Slice struct {
	Path    string    `json:"path"`
	Changed time.Time `json:"changed"` // when it was changed last; zero: it never changes
	From    int64     `json:"from"`
	To      int64     `json:"to"`
	Head    []byte    `json:"head"`
	Footer  []byte    `json:"footer"`
}

// newSlice returns some row groups of a file as a file.
func newSlice(path string, changed time.Time, meta *format.FileMetaData, groups []format.RowGroup, from, to int64, added Constants) (*io.SectionReader, error) {
	m := *meta
	m.RowGroups, m.NumRows = nil, 0
	addGroups(&m, groups, int64(len(magic))-from)
	doubtNulls(&m)
	pages, err := added.addTo(&m, int64(len(magic))+to-from)
	if err != nil {
		return nil, err
	}
	footer, err := footerOf(&m)
	if err != nil {
		return nil, fmt.Errorf("describe a part of %s: %w", path, err)
	}
	if path, err = filepath.Abs(path); err != nil {
		return nil, err
	}
	s := &Slice{Path: path, Changed: changed, From: from, To: to, Head: []byte(magic), Footer: append(pages, footer...)}
	return io.NewSectionReader(s, 0, s.size()), nil
}

// addGroups adds row groups to the description of a file in which they lie so many bytes further back.
func addGroups(m *format.FileMetaData, groups []format.RowGroup, shift int64) {
	for _, g := range groups {
		g.Columns, g.Ordinal = slices.Clone(g.Columns), int16(len(m.RowGroups))
		if g.FileOffset > 0 {
			g.FileOffset += shift
		}
		m.NumRows += g.NumRows
		for j := range g.Columns {
			moveChunk(&g.Columns[j], shift)
		}
		m.RowGroups = append(m.RowGroups, g)
	}
}

// moveChunk describes a column of a row group as lying so many bytes further back.
func moveChunk(c *format.ColumnChunk, shift int64) {
	c.FileOffset = 0
	// Indexes and filters lie behind all row groups, and are left out.
	c.OffsetIndexOffset, c.OffsetIndexLength, c.ColumnIndexOffset, c.ColumnIndexLength = 0, 0, 0, 0
	c.MetaData.BloomFilterOffset, c.MetaData.BloomFilterLength, c.MetaData.IndexPageOffset = 0, 0, 0
	c.MetaData.DataPageOffset += shift
	if c.MetaData.DictionaryPageOffset > 0 {
		c.MetaData.DictionaryPageOffset += shift
	}
}

// doubtNulls keeps a description from claiming that a column has no nulls. The library reads a missing count as 0 and writes it so, and the
// engine would trust it. The engine takes a negative count as unknown.
func doubtNulls(m *format.FileMetaData) {
	for i := range m.RowGroups {
		for j := range m.RowGroups[i].Columns {
			s := &m.RowGroups[i].Columns[j].MetaData.Statistics
			if s.NullCount == 0 {
				s.NullCount = -1
			}
		}
	}
}

// footerOf returns the end of a Parquet file with a description.
func footerOf(m *format.FileMetaData) ([]byte, error) {
	footer, err := thrift.Marshal(new(thrift.CompactProtocol), m)
	return append(binary.LittleEndian.AppendUint32(footer, uint32(len(footer))), magic...), err
}

func (s *Slice) size() int64 { return int64(len(s.Head)) + s.To - s.From + int64(len(s.Footer)) }

// ReadAt implements io.ReaderAt. It opens the file each time, since there may be more slices than a process has files.
func (s *Slice) ReadAt(p []byte, at int64) (int, error) {
	n := 0
	if at < int64(len(s.Head)) {
		n = copy(p, s.Head[at:])
	}
	if inside := at + int64(n) - int64(len(s.Head)); n < len(p) && inside < s.To-s.From {
		part := p[n:min(int64(len(p)), int64(n)+s.To-s.From-inside)]
		if err := s.read(part, s.From+inside); err != nil {
			return n, err
		}
		n += len(part)
	}
	if behind := at + int64(n) - int64(len(s.Head)) - (s.To - s.From); n < len(p) && behind >= 0 && behind < int64(len(s.Footer)) {
		n += copy(p[n:], s.Footer[behind:])
	}
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

func (s *Slice) read(p []byte, at int64) error {
	f, err := os.Open(s.Path)
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := f.ReadAt(p, at); err != nil || s.Changed.IsZero() {
		return err
	}
	info, err := f.Stat()
	if err == nil && !info.ModTime().Equal(s.Changed) {
		err = &Error{File: s.Path, Problem: "the file was changed while it was read", Fix: "ask again once nobody writes to it"}
	}
	return err
}

package tabular

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"reflect"
	"time"

	"github.com/parquet-go/parquet-go/format"
)

// Divided is a Parquet file that is partitioned by a column. Each partition has its own consecutive row groups. Other programs read it like
// any Parquet file.
type Divided struct {
	Column string
	Groups []int // row groups of each partition
	Size   int64 // of the file, in bytes

	path    string
	changed time.Time
	meta    *format.FileMetaData
}

// divisionKey is the key of the file's metadata that holds a division, as JSON.
const divisionKey = "chorus.division"

type division struct {
	Format int    `json:"format"` // 1
	Column string `json:"column"`
	Groups []int  `json:"groups"`
	// Seal detects a rewritten file: a program that reorders the rows may copy the rest of the metadata.
	Seal string `json:"seal"`
}

// seal returns a fingerprint of the layout of a file's row groups.
func seal(m *format.FileMetaData) string {
	h := sha256.New()
	for i := range m.RowGroups {
		g := &m.RowGroups[i]
		fmt.Fprintln(h, g.NumRows)
		for j := range g.Columns {
			c := &g.Columns[j].MetaData
			fmt.Fprintln(h, c.DataPageOffset, c.TotalCompressedSize)
		}
	}
	return hex.EncodeToString(h.Sum(nil)[:16])
}

// WriteDivided merges Parquet files into one that is partitioned by a column. files has those of each partition. There must be at least one
// file, and all must have the same schema.
func WriteDivided(path, column string, files [][]string) error {
	out, err := os.Create(path)
	if err != nil {
		return err
	}
	return errors.Join(writePartitioned(out, column, files), out.Close())
}

func writePartitioned(out io.Writer, column string, files [][]string) (err error) {
	defer damaged("what the engine wrote", &err)
	var all *format.FileMetaData
	at, err := io.WriteString(out, magic)
	if err != nil {
		return err
	}
	end := int64(at)
	d := division{Format: 1, Column: column, Groups: make([]int, len(files))}
	for part := range files {
		for _, name := range files[part] {
			m, _, err := describe(name)
			if err != nil {
				return err
			}
			if all == nil {
				first := *m
				first.RowGroups, first.NumRows, first.KeyValueMetadata = nil, 0, nil
				all = &first
			}
			if !reflect.DeepEqual(m.Schema, all.Schema) {
				return fmt.Errorf("%s has other columns than the files before it", name)
			}
			if end, err = copyGroups(out, end, name, m, all); err != nil {
				return err
			}
			d.Groups[part] += len(m.RowGroups)
		}
	}
	if all == nil {
		return errors.New("a partitioned file needs rows")
	}
	d.Seal = seal(all)
	b, err := json.Marshal(&d)
	if err != nil {
		return err
	}
	all.KeyValueMetadata = []format.KeyValue{{Key: divisionKey, Value: string(b)}}
	footer, err := footerOf(all)
	if err != nil {
		return fmt.Errorf("describe a partitioned file: %w", err)
	}
	_, err = out.Write(footer)
	return err
}

// copyGroups writes the row groups of a file, and describes them. It returns where the next ones begin.
func copyGroups(out io.Writer, end int64, name string, from, to *format.FileMetaData) (int64, error) {
	f, err := os.Open(name)
	if err != nil {
		return end, err
	}
	defer f.Close()
	for i := range from.RowGroups {
		start, stop := extent(&from.RowGroups[i])
		n, err := io.Copy(out, io.NewSectionReader(f, start, stop-start))
		if err == nil && n < stop-start {
			err = io.ErrUnexpectedEOF
		}
		if err != nil {
			return end, fmt.Errorf("copy the rows of %s: %w", name, err)
		}
		addGroups(to, from.RowGroups[i:i+1], end-start)
		end += n
	}
	return end, nil
}

// OpenDivided returns how a Parquet file is partitioned, or nil if it is not.
func OpenDivided(path string) *Divided {
	m, info, err := describe(path)
	if err != nil {
		return nil // whoever reads the rows says what is wrong
	}
	for _, kv := range m.KeyValueMetadata {
		var d division
		if kv.Key != divisionKey || json.Unmarshal([]byte(kv.Value), &d) != nil || d.Format != 1 || d.Seal != seal(m) {
			continue
		}
		sum := 0
		for _, n := range d.Groups {
			if n < 0 || n > len(m.RowGroups) {
				return nil
			}
			sum += n
		}
		if sum == len(m.RowGroups) && sum > 0 {
			bare := *m
			bare.KeyValueMetadata = nil // so that the file of a part follows from its rows alone
			return &Divided{Column: d.Column, Groups: d.Groups, Size: info.Size(), path: path, changed: info.ModTime(), meta: &bare}
		}
	}
	return nil
}

// Cut returns the rows of each partition as one or more Parquet files. n is the number of partitions, or a divisor of it. Result i then has
// all partitions whose number modulo n is i.
func (d *Divided) Cut(n int) (_ [][]*io.SectionReader, err error) {
	defer damaged(d.path, &err)
	if n < 1 || len(d.Groups)%n != 0 {
		return nil, fmt.Errorf("%d parts of %s cannot be taken as %d", len(d.Groups), d.path, n)
	}
	all := make([][]*io.SectionReader, n)
	add := func(part int, groups []format.RowGroup, from, to int64) error {
		s, err := newSlice(d.path, d.changed, d.meta, groups, from, to, Constants{})
		all[part] = append(all[part], s)
		return err
	}
	first := 0
	for part, count := range d.Groups {
		groups := d.meta.RowGroups[first : first+count]
		first += count
		if count == 0 {
			continue
		}
		from, _ := extent(&groups[0])
		_, to := extent(&groups[count-1])
		if err := add(part%n, groups, from, to); err != nil {
			return nil, err
		}
	}
	for part := range all {
		if len(all[part]) > 0 {
			continue
		}
		if err := add(part, nil, int64(len(magic)), int64(len(magic))); err != nil { // it still tells the columns
			return nil, err
		}
	}
	return all, nil
}

// Common returns the largest number of partitions that all files can be cut into: see Cut. It is 0 without files.
func Common(files ...*Divided) (n int) {
	for _, f := range files {
		a, b := cmp.Or(n, len(f.Groups)), len(f.Groups)
		for b > 0 {
			a, b = b, a%b
		}
		n = a
	}
	return n
}

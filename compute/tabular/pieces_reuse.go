package tabular

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
)

// Run is some Parquet files of a table that follow each other, and have the same columns.
type Run struct {
	Files  int             `json:"files"`
	Filled map[string]bool `json:"filled"` // the columns that have values; the files may lack the others
}

// typedPiece describes the Parquet file that was last made of a piece. The cache has it in JSON.
type typedPiece struct {
	File    string
	Schema  string                     // a hash of all its columns
	Columns map[string]convertedColumn // those with values, by the folded name of their member
}

type convertedColumn struct {
	Title string
	Type  Type   // its exported fields
	Way   string // the others
}

// WriteRuns is [Table.Write] for an engine that casts. For a table from [OpenPieces] it also takes Parquet files from the cache that
// were made before later rows added a column or widened a type. Then it returns runs, and the engine has to cast each to the types of
// the table. Without runs all files have these types.
func (t *Table) WriteRuns(ctx context.Context, cache string) (paths []string, runs []Run, err error) {
	if t.pieces == nil || t.options.Bad != nil || !t.namesFoldApart() {
		paths, err = t.Write(ctx, cache)
		return paths, nil, err
	}
	reused, last, schema := false, "", keyOf([32]byte{}, t.schemaText(0))
	for _, p := range t.pieces {
		now := typedPiece{filepath.Base(t.only(p).cachedName(0, cache)), schema, t.convertedColumns(p)}
		record := filepath.Join(cache, keyOf(p.scan.Hash, t.options.fingerprint("jsonl")+conversionVersion)+".last")
		was, ok := typedPiece{}, false
		if _, err := os.Stat(filepath.Join(cache, now.File)); err != nil {
			was, ok = readTypedPiece(record, p, now)
		}
		if reused = reused || ok; !ok {
			if err := t.convertPiece(ctx, p, cache, record, now); err != nil {
				return nil, nil, err
			}
			was = now
		}
		paths = append(paths, filepath.Join(cache, was.File))
		if was.Schema != last {
			runs, last = append(runs, Run{Filled: make(map[string]bool)}), was.Schema
		}
		run := &runs[len(runs)-1]
		run.Files++
		for _, c := range now.Columns {
			run.Filled[c.Title] = true
		}
	}
	if !reused {
		runs = nil
	}
	return paths, runs, nil
}

// convertPiece writes a piece with the types of the table, unless the cache has that file, and records it.
func (t *Table) convertPiece(ctx context.Context, p filePiece, cache, record string, now typedPiece) error {
	_, missing := os.Stat(filepath.Join(cache, now.File))
	if _, err := t.writePiece(ctx, p, cache); err != nil {
		return err
	}
	if _, err := os.Stat(record); err == nil && missing == nil {
		touch(record)
		return nil
	}
	return writeWhole(record, func(w io.Writer) error { return json.NewEncoder(w).Encode(now) })
}

// namesFoldApart reports whether each member has one column, however its name is spelled. Otherwise later rows may have moved values to
// another column.
func (t *Table) namesFoldApart() bool {
	folded := make(map[string]bool)
	for _, name := range t.scans[0].Names {
		folded[foldName(name)] = true
	}
	return len(folded) == len(t.scans[0].Names)
}

// convertedColumns returns the columns in which a piece has values, with the types of the table.
func (t *Table) convertedColumns(p filePiece) map[string]convertedColumn {
	filled := make(map[string]bool)
	for i, name := range p.scan.Names {
		filled[foldName(name)] = filled[foldName(name)] || p.scan.Columns[i].Cells > 0
	}
	columns := make(map[string]convertedColumn)
	for i := range t.Columns {
		c := &t.Columns[i]
		if member := foldName(t.scans[0].Names[c.sources[0]]); filled[member] {
			way := c.typeIn(0)
			way.Name, way.Scale, way.Wide, way.styled = "", 0, false, false // a style lets more cells in, and reads the others alike
			columns[member] = convertedColumn{c.Name, Type{Name: c.Type.Name, Scale: c.Type.Scale, Wide: c.Type.Wide}, fmt.Sprintf("%#v", way)}
		}
	}
	return columns
}

// readTypedPiece returns the earlier conversion of a piece, if its file is there and casts give the values that a new one would have.
func readTypedPiece(record string, p filePiece, now typedPiece) (was typedPiece, ok bool) {
	b, err := os.ReadFile(record)
	if err != nil || json.Unmarshal(b, &was) != nil || len(was.Columns) != len(now.Columns) {
		return was, false
	}
	for i, name := range p.scan.Names {
		from, to, f := was.Columns[foldName(name)], now.Columns[foldName(name)], &p.scan.Columns[i]
		point, _ := f.PointDigits.most()
		comma, _ := f.CommaDigits.most()
		if from.Title != to.Title || from.Way != to.Way || !from.Type.castsTo(to.Type, max(point, comma)) {
			return was, false
		}
	}
	file := filepath.Join(filepath.Dir(record), was.File)
	if _, err := os.Stat(file); err != nil {
		return was, false
	}
	touch(file)
	touch(record)
	return was, true
}

// castsTo reports whether a cast to another type gives the values that reading the cells as that type would. Numbers have up to so many
// digits before their decimals.
func (t Type) castsTo(to Type, ints int) bool {
	const exact = 15 // a float64 holds so many digits, so that one division gives the nearest value
	switch {
	case t == to, t.Name == day && to.Name == timestamp:
		return true
	case !slices.Contains([]string{bigint, decimal}, t.Name):
		return false
	case to.Name == double:
		return ints+t.Scale <= exact
	}
	return to.Name == decimal && to.Scale >= t.Scale
}

// SQL returns the type that the engine gives a column of the Parquet files.
func (t Type) SQL() string {
	if t.nested {
		return "JSON"
	}
	return t.String()
}

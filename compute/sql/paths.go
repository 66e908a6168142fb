package sql

import (
	"bytes"
	"context"
	"encoding/csv"
	"errors"
	"io"
	"math"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/chorus-net/chorus/compute/tabular"
)

// fileColumn is the column that has the name of each row's file, if the query asks for it.
const fileColumn = "filename"

// paths are the columns of a table that follow from the paths of its files. The engine of this process adds them to the rows. Tasks get them
// as columns of their files, so peers of any release can answer their parts.
type paths struct {
	File     string   `json:"file"`     // Parquet, with a row for each file of the table
	Folders  []string `json:"folders"`  // its columns from folders such as year=2024
	Filename bool     `json:"filename"` // it has fileColumn, after these

	constants []tabular.Constants // for each file; see load
}

// folderValues returns the keys and values of the folders in a path, as Hive writes them. "" stands for null.
func folderValues(path string) (pairs [][2]string) {
	unescape := func(s string) string {
		if plain, err := url.PathUnescape(s); err == nil {
			s = plain
		}
		return strings.ToValidUTF8(s, "\uFFFD")
	}
	for folder := range strings.SplitSeq(filepath.Dir(path), "/") {
		key, value, ok := strings.Cut(folder, "=")
		if value == "__HIVE_DEFAULT_PARTITION__" || value == "NULL" {
			value = ""
		}
		if ok && strings.TrimSpace(key) != "" {
			pairs = append(pairs, [2]string{strings.TrimSpace(unescape(key)), unescape(value)})
		}
	}
	return pairs
}

// pathRows returns a header and a row for each name, with the folders whose keys are no columns of a table. The first column keeps rows from
// being empty.
func pathRows(names []string, t *tabular.Table) [][]string {
	rows := [][]string{{"/"}}
	index := make(map[string]int) // 0 for a column of the table
	for _, name := range names {
		row := append(make([]string, 0, len(rows[0])), "file")
		for _, pair := range folderValues(name) {
			key := strings.ToLower(pair[0])
			if _, known := index[key]; !known {
				if index[key] = 0; !t.Has(key) {
					index[key], rows[0] = len(rows[0]), append(rows[0], pair[0])
				}
			}
			if at := index[key]; at > 0 {
				row = append(row, make([]string, max(0, at+1-len(row)))...)
				row[at] = pair[1] // the inner one of two folders counts
			}
		}
		rows = append(rows, row)
	}
	for i, row := range rows {
		rows[i] = append(row, make([]string, len(rows[0])-len(row))...)
	}
	return rows
}

// readPaths finds the columns that follow from the paths of a table's files, and adds those of folders to Table.Columns. It returns nil if
// there are none. Their values are read as a CSV file, so they get their types by the same rules and options as all cells.
func (q Question) readPaths(ctx context.Context, name string, t *tabular.Table, withName bool) (*paths, error) {
	if q.tables[name] || q.Files != nil { // the query did not name these paths
		return nil, nil
	}
	names := make([]string, len(t.Files))
	for i, f := range t.Files {
		names[i] = q.nameOf(name, f.Path)
	}
	rows := pathRows(names, t)
	p := &paths{Folders: slices.Clone(rows[0][1:])}
	o := q.Options
	if p.Filename = withName && !t.Has(fileColumn) && !slices.ContainsFunc(p.Folders, isFileColumn); p.Filename {
		rows[0], o.Text = append(rows[0], fileColumn), append(slices.Clip(o.Text), fileColumn)
		for i, name := range names {
			rows[i+1] = append(rows[i+1], strings.ToValidUTF8(name, "\uFFFD"))
		}
	}
	if len(rows[0]) == 1 {
		return nil, nil
	}
	o.Format, o.Encoding, o.Separator, o.Quote, o.Header, o.Totals, o.Bad, o.Progress = "csv", "", ",", "", "1", "count", nil, nil
	if use, before := o.Use, len(t.Columns); use != nil {
		o.Use = func(column string, index int) tabular.Use { return use(column, before+index-1) }
	}
	typed, file, err := q.typeRows(ctx, rows, o)
	place := func(e *tabular.Error) {
		if e != nil && e.Line >= 2 && e.Line-2 < int64(len(names)) {
			e.File, e.Line, e.Cell = filepath.Dir(names[e.Line-2]), 0, 0
		}
	}
	if err != nil {
		if e := (*tabular.Error)(nil); errors.As(err, &e) {
			place(e)
		}
		return nil, err
	}
	for _, c := range typed.Columns[1 : 1+len(p.Folders)] {
		place(c.Doubt)
		place(c.Unread)
		c.Why = "it follows from the names of the folders"
		t.Columns = append(t.Columns, c)
	}
	p.File = file
	return p, nil
}

func isFileColumn(name string) bool { return strings.EqualFold(name, fileColumn) }

// typeRows reads some rows as a CSV file, and returns them as a table and as a Parquet file in the query's folder.
func (q Question) typeRows(ctx context.Context, rows [][]string, o tabular.Options) (*tabular.Table, string, error) {
	var text bytes.Buffer
	if err := csv.NewWriter(&text).WriteAll(rows); err != nil {
		return nil, "", err
	}
	file, err := tabular.Save(&text, "paths", q.folder, o)
	if err != nil {
		return nil, "", err
	}
	t, err := tabular.Open(ctx, []string{file}, o, "")
	if err != nil {
		return nil, "", err
	}
	files, err := t.Write(ctx, filepath.Dir(file))
	if err != nil {
		return nil, "", err
	}
	file, err = filepath.Abs(files[0])
	return t, file, err
}

// of returns the values for a file of the table. There are none if p is nil.
func (p *paths) of(file int) tabular.Constants {
	if p == nil {
		return tabular.Constants{}
	}
	return p.constants[file]
}

// load reads the values of the columns.
func (p *paths) load() (err error) {
	columns := p.Folders
	if p.Filename {
		columns = append(slices.Clip(columns), fileColumn)
	}
	p.constants, err = tabular.ReadConstants(p.File, columns)
	return err
}

// attach replaces the files of a table by copies that have the columns from their paths.
func (q Question) attach(in *input) error {
	if in.Paths == nil {
		return nil
	}
	if err := in.Paths.load(); err != nil {
		return err
	}
	var files []string
	for i := range in.Files {
		pieces, err := q.slices(*in, i, math.MaxInt64)
		if err != nil {
			return err
		}
		for _, piece := range pieces {
			f, err := os.CreateTemp(filepath.Dir(in.Paths.File), "*.parquet")
			if err != nil {
				return err
			}
			_, err = io.CopyBuffer(struct{ io.Writer }{f}, piece, make([]byte, min(piece.Size(), 1<<20))) // each read opens the file
			if err = errors.Join(err, f.Close()); err != nil {
				return err
			}
			files = append(files, f.Name())
		}
	}
	in.Files, in.Paths = files, nil
	return nil
}

// bound is the engine's answer to inputs.Bind: which columns from paths the query gets.
type bound struct {
	Folders  bool   `json:"folders"`
	Filename bool   `json:"filename"`
	SQL      string `json:"sql"` // if not "", a text of the query in which * leaves out fileColumn
}

// bindPaths keeps the columns from paths that the query needs, and returns its text for them. A query that has a meaning without them keeps
// that meaning, for example if it gives a value the name year.
func (q Question) bindPaths(ctx context.Context, c *child, need needs, tables []input) (string, error) {
	wanted := func(t input) bool {
		return t.Paths != nil && (t.Paths.Filename || need.Star || !need.Binds || slices.ContainsFunc(t.Paths.Folders, need.mentions))
	}
	var b bound
	if slices.ContainsFunc(tables, wanted) {
		if !need.Binds {
			return "", errOld
		}
		if err := c.call(ctx, inputs{Tables: tables, Bind: true}, &b); err != nil {
			return "", err
		}
	}
	for i := range tables {
		t := &tables[i]
		if t.Paths == nil {
			continue
		}
		var err error
		switch t.Paths.Filename = t.Paths.Filename && b.Filename; {
		case !t.Paths.Filename && (!b.Folders || len(t.Paths.Folders) == 0):
			t.Paths = nil
		case t.hasIndex: // the table hides DuckDB's column file_index, which selects the values
			err = q.attach(t)
		default:
			err = t.Paths.load()
		}
		if err != nil {
			return "", err
		}
	}
	if b.SQL == "" {
		return q.SQL, nil
	}
	return b.SQL, c.call(ctx, q.request(b.SQL, q.folder), new(needs))
}

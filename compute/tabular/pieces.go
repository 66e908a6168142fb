package tabular

import (
	"context"
	"errors"
	"slices"
)

// filePiece is one of the files that together hold the rows of a table from OpenPieces.
type filePiece struct {
	path string
	scan *scan
}

// OpenPieces is [Open] for one text in JSON Lines that lies in several files, such as a table of events. The columns have the types that
// they would have in one file, wherever the text is cut. Only pieces that the cache does not know are examined.
//
// Errors call the text by name, and count its lines from first on. The pieces are in UTF-8, and have no empty lines.
func OpenPieces(ctx context.Context, name string, first int64, paths []string, o Options, cache string) (*Table, error) {
	if err := o.validate(); err != nil {
		return nil, err
	}
	o.Encoding = "" // that is for the other files of a query
	t := &Table{options: o}
	whole := &scan{layout: layout{Format: "jsonl"}, Encoding: "UTF-8"}
	for _, path := range paths {
		above := first - 1 + whole.Rows + whole.Empty
		s, err := remembered(ctx, path, whole.Format, o, cache)
		if err == nil {
			for i := range s.Columns {
				s.Columns[i].shift(above)
			}
			err = whole.merge(&piece{names: s.Names, columns: s.Columns, rows: s.Rows, empty: s.Empty})
		}
		if e := (*Error)(nil); errors.As(err, &e) {
			if e.File = name; e.Line > 0 {
				e.Line += above
			}
		}
		if err != nil {
			return nil, err
		}
		t.pieces = append(t.pieces, filePiece{path, s})
	}
	t.scans = []*scan{whole}
	t.Files = []File{{Path: name, Format: whole.Format, Encoding: whole.Encoding, Rows: whole.Rows, Empty: whole.Empty}}
	return t, t.join()
}

// shift adds to the numbers of all lines.
func (f *facts) shift(lines int64) {
	for i := range f.Seen {
		if f.Seen[i].Line > 0 {
			f.Seen[i].Line += lines
		}
	}
}

// writePieces is Write for a table from OpenPieces. It returns a Parquet file for each piece.
func (t *Table) writePieces(ctx context.Context, cache string) (paths []string, err error) {
	for _, p := range t.pieces {
		s := *p.scan
		s.Names = t.scans[0].Names // the columns refer to these
		one := *t
		one.pieces, one.scans, one.Files = nil, []*scan{&s}, slices.Clone(t.Files)
		one.Files[0].Path = p.path
		written, err := one.Write(ctx, cache)
		if err != nil {
			return nil, err
		}
		paths = append(paths, written...)
	}
	return paths, nil
}

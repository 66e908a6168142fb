package tabular

import (
	"context"
	"errors"
	"slices"
)

// filePiece is one of the files that together hold the rows of a table from OpenPieces.
type filePiece struct {
	path  string
	scan  *scan
	above int64 // lines of the text before it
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
		p := filePiece{path, s, above}
		if err != nil {
			return nil, p.explain(name, err)
		}
		t.pieces = append(t.pieces, p)
	}
	t.scans = []*scan{whole}
	t.Files = []File{{Path: name, Format: whole.Format, Encoding: whole.Encoding, Rows: whole.Rows, Empty: whole.Empty}}
	return t, t.join()
}

// explain makes an error about the piece one about the whole text.
func (p filePiece) explain(name string, err error) error {
	if e := (*Error)(nil); errors.As(err, &e) {
		if e.File = name; e.Line > 0 {
			e.Line += p.above
		}
	}
	return err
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
		written, err := t.writePiece(ctx, p, cache)
		if err != nil {
			return nil, err
		}
		paths = append(paths, written...)
	}
	return paths, nil
}

func (t *Table) writePiece(ctx context.Context, p filePiece, cache string) ([]string, error) {
	written, err := t.only(p).Write(ctx, cache)
	return written, p.explain(t.Files[0].Path, err)
}

// only returns a table with the same columns that has the rows of one piece.
func (t *Table) only(p filePiece) *Table {
	s, one := *p.scan, *t
	s.Names, s.index = t.scans[0].Names, nil // the columns refer to these names
	one.pieces, one.scans, one.Files = nil, []*scan{&s}, slices.Clone(t.Files)
	one.Files[0].Path = p.path
	return &one
}

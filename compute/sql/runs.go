package sql

import (
	"context"

	"github.com/chorus-net/chorus/compute/tabular"
)

// write sets the files to those of a table. If the engine casts, files of earlier types may be among them.
func (in *input) write(ctx context.Context, t *tabular.Table, cache string, casts bool) (err error) {
	if !casts {
		in.Files, err = t.Write(ctx, cache)
		return err
	}
	if in.Files, in.Runs, err = t.WriteRuns(ctx, cache); len(in.Runs) > 0 {
		in.uniform = t
		for _, c := range t.Columns {
			in.Columns = append(in.Columns, Column{c.Name, c.Type.SQL()})
		}
	}
	return err
}

// makeUniform gives all files of each table the same columns. The tasks of peers need that, since each gets only some of them.
func (q Question) makeUniform(ctx context.Context, tables []input) (err error) {
	q.casts = false
	for i, in := range tables {
		if in.uniform != nil && err == nil {
			tables[i], err = q.write(ctx, in.Name, in.uniform, false)
		}
	}
	return err
}

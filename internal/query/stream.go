package query

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"

	"github.com/chorus-net/chorus/compute/live"
	"github.com/chorus-net/chorus/compute/sql"
	"github.com/chorus-net/chorus/compute/tabular"
	"github.com/chorus-net/chorus/overlay/client"
)

// StreamOptions say how StartStream checks a query.
type StreamOptions struct {
	Engine string // as in sql.Question
	Memory int64  // as in sql.Question
	// Copy returns Parquet files with the rows of a name in single quotes.
	Copy func(ctx context.Context, q *live.Question, engine live.Engine, name string) ([]string, error)
	// Note gets what the user should know although the stream starts.
	Note func(text string)
}

// StartStream checks a stream as far as that is possible here, and starts it.
func StartStream(ctx context.Context, cl *client.Client, spec client.StreamSpec, o StreamOptions) (info client.StreamInfo, err error) {
	q, err := live.Parse(spec.Question)
	if err != nil {
		return info, Explain(err)
	}
	note, err := q.Reach()
	if err != nil {
		return info, Explain(err)
	}
	spec.Table, spec.Into = q.Table, cmp.Or(spec.Into, q.Table+"_windows")
	if q.Table == spec.Into || q.Table == spec.LateTable() || q.Table == spec.FailedTable() {
		return info, &client.Error{Code: client.CodeUsage, Message: "--into and --late name other tables than the one that is read", Fix: "peer stream run --help"}
	}
	options := tabular.Options{Text: spec.Text, Types: spec.Types, Null: spec.Null, Dates: spec.Dates, Decimal: spec.Decimal}
	if err := q.Configure(spec.TimeZone, options); err != nil {
		return info, &client.Error{Code: client.CodeUsage, Message: err.Error(), Fix: client.AsError(Explain(err)).Fix}
	}
	folder, err := os.MkdirTemp("", "peer-stream-")
	if err != nil {
		return info, err
	}
	defer os.RemoveAll(folder)
	files := make(map[string][]string)
	engine := live.Engine{Path: o.Engine, Memory: o.Memory, Folder: folder, Files: func(name string) ([]string, error) { return files[name], nil }}
	for _, name := range q.Files {
		if files[name], err = o.Copy(ctx, q, engine, name); err != nil {
			return info, Explain(err)
		}
	}
	if spec.Time, err = checkStream(ctx, cl, spec, q, engine, o.Note); err != nil {
		return info, err
	}
	if spec.Files, err = upload(ctx, cl, files); err == nil {
		info, err = cl.StartStream(ctx, spec)
	}
	if err != nil {
		for _, keys := range spec.Files {
			for _, key := range keys {
				_, _ = cl.Delete(ctx, key) // the first error counts
			}
		}
	} else if note != "" {
		o.Note("note: " + note)
	}
	return info, err
}

// checkStream runs the query of a stream on some events of its table. It returns the column that has their time.
func checkStream(ctx context.Context, cl *client.Client, spec client.StreamSpec, q *live.Question, engine live.Engine, note func(string)) (string, error) {
	first, last, err := sampleEvents(ctx, cl, q.Table)
	if err != nil {
		return "", err
	}
	if err := q.Study(ctx, engine); err != nil && !errors.Is(err, sql.ErrNoEngine) {
		return "", Explain(err)
	}
	columns, err := live.Learn(q, first, spec.Time, spec.Text)
	if err != nil {
		return "", Explain(err)
	}
	var values *live.Misfit
	switch err := q.Prove(ctx, engine, columns, append(first, last...)); {
	case errors.As(err, &values):
		note("the query fails on some events, and their windows will be set aside: " + values.Problem)
	case errors.Is(err, sql.ErrNoEngine):
		note("peer-sql is not installed here, so the query was not checked; peer stream ls shows whether it runs")
	case len(first) == 0 && lacksColumn(err):
		note(q.Table + " has no events yet, so the columns of the query were not checked; peer stream ls shows whether it runs")
	case err != nil:
		return "", Explain(err)
	}
	return columns.Time, nil
}

// lacksColumn reports whether the engine has refused a query for a column that it does not know.
func lacksColumn(err error) bool {
	return err != nil && (strings.Contains(err.Error(), "Referenced column") || strings.Contains(err.Error(), "does not have a column"))
}

// sampleEvents returns the first and the last events of a table. A stream learns its columns from the first; the last may have more columns.
func sampleEvents(ctx context.Context, cl *client.Client, table string) (first, last [][]byte, err error) {
	const most = 1000
	read := func(from int64) (list [][]byte, err error) {
		for e, err := range cl.ReadTable(ctx, client.ReadTableSpec{Table: table, From: from}) {
			if err != nil {
				return nil, err
			}
			if list = append(list, e.Data); len(list) == most {
				break
			}
		}
		return list, nil
	}
	first, err = read(0)
	if errors.Is(err, client.ErrNotFound) {
		err = &client.Error{Code: client.CodeNotFound, Message: fmt.Sprintf("there is no table %s", table), Fix: "peer append " + table + " FILE (makes it)"}
	}
	if err != nil || len(first) < most {
		return first, nil, err
	}
	info, err := cl.TableInfo(ctx, table)
	if err != nil {
		return nil, nil, err
	}
	last, err = read(min(max(info.Next-most, info.First+most), info.Next))
	return first, last, err
}

// upload puts files into the ring, for whichever peer runs a stream. It returns their keys, also after an error.
func upload(ctx context.Context, cl *client.Client, files map[string][]string) (map[string][]string, error) {
	keys := make(map[string][]string)
	for name, paths := range files {
		for _, path := range paths {
			f, err := os.Open(path)
			if err != nil {
				return keys, err
			}
			key := fmt.Sprintf("stream-files/%016x.parquet", rand.Uint64())
			keys[name] = append(keys[name], key)
			_, err = cl.PutStream(ctx, key, f)
			if err = errors.Join(err, f.Close()); err != nil {
				return keys, fmt.Errorf("copy %s into the ring: %w", name, err)
			}
		}
	}
	return keys, nil
}

package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/duckdb/duckdb-go/v2"
)

// rows returns the query that defines a table's view. added is appended to its select list.
func (t *table) rows(added string) string {
	if len(t.Runs) > 0 {
		return t.castRuns()
	}
	if len(t.Files) > 0 || len(t.Columns) == 0 {
		return fmt.Sprintf("select *%s from read_parquet(%s, hive_partitioning = false)", added, list(t.Files))
	}
	all := make([]string, len(t.Columns))
	for i, c := range t.Columns {
		all[i] = fmt.Sprintf("null::%s as %s", c.Type, name(c.Name))
	}
	return "select " + strings.Join(all, ", ") + " where false"
}

// split runs a query whose first column is a hash, and writes each row to the partition that the hash selects. The rows keep their order and
// lose the hash. Partition 3 is in OUT/NAME=3/*.parquet in the folder, where NAME is the name of the hash column.
func (e *engine) split(ctx context.Context, given inputs) (*answer, error) {
	if err := e.setUp(ctx, given); err != nil {
		return nil, err
	}
	if given.Out != filepath.Base(given.Out) {
		return nil, fmt.Errorf("rows cannot go to %q", given.Out)
	}
	query := e.queryText()
	if given.By != "" {
		var err error
		if query, err = e.hashed(ctx, query, given.By); err != nil {
			return nil, err
		}
	}
	return e.splitTo(ctx, query, given.Split, filepath.Join(e.ask.Folder, given.Out), given.Key)
}

func (e *engine) splitTo(ctx context.Context, query string, partitions int, folder, column string) (*answer, error) {
	a, err := e.columns(ctx, query)
	if err != nil {
		return nil, err
	}
	if len(a.Columns) < 2 || a.Columns[0].Type != "UBIGINT" {
		return nil, fmt.Errorf("rows that begin with no hash cannot be split")
	}
	key := name(a.Columns[0].Name)
	// Use the upper half of the hash. DuckDB's hash join picks buckets by the lower half, and would get many collisions.
	written, err := e.db.QueryContext(ctx, fmt.Sprintf("copy (select * replace (((%s >> 32) %% %d)::integer as %s) from (%s\n)) to %s (format parquet, compression zstd, partition_by (%s), return_stats)",
		key, partitions, key, query, literal(folder), key))
	if err != nil {
		return nil, explain(err)
	}
	defer written.Close()
	var largest, first string
	var most int64
	for written.Next() {
		var file string
		var rows int64
		var rest any
		if err := written.Scan(&file, &rows, &rest, &rest, &rest, &rest); err != nil {
			return nil, err
		}
		a.Rows += rows
		if rows > most {
			largest, most = file, rows
		}
		if strings.HasSuffix(filepath.Dir(file), "=0") && first == "" {
			first = file
		}
	}
	if err := errors.Join(written.Err(), written.Close()); err != nil {
		return nil, explain(err)
	}
	a.Columns, a.Spilled = a.Columns[1:], e.spilled(ctx)
	if column != "" && largest != "" {
		a.Keys, err = e.heaviestKey(ctx, column, largest, first)
	}
	return a, err
}

// keys describes the skew of a key column.
type keys struct {
	Heaviest string `json:"heaviest"`
	Rows     int64  `json:"rows"` // rows that have the heaviest key
	// Sample has the hashes of some keys, and how many rows there are of each. They are those with the least hashes in partition 0, so that
	// all tasks count the same keys.
	Sample [][2]uint64 `json:"sample"`
}

// sampled is how many keys are in a sample.
const sampled = 64

// heaviestKey finds the most frequent key, and takes a sample. It searches only the largest file, where a key that causes skew must be.
func (e *engine) heaviestKey(ctx context.Context, column, largest, first string) (*keys, error) {
	column = name(column)
	k := &keys{}
	if err := e.db.QueryRowContext(ctx, fmt.Sprintf("select coalesce(left(%s::varchar, 64), 'NULL'), count(*) as rows from read_parquet(%s, hive_partitioning = false) group by %s order by rows desc, 1 limit 1",
		column, literal(largest), column)).Scan(&k.Heaviest, &k.Rows); err != nil {
		return nil, explain(err)
	}
	if first == "" {
		return k, nil
	}
	rows, err := e.db.QueryContext(ctx, fmt.Sprintf("select hash(%s) as h, count(*) from read_parquet(%s, hive_partitioning = false) where %s is not null group by h order by h limit %d",
		column, literal(first), column, sampled))
	if err != nil {
		return nil, explain(err)
	}
	defer rows.Close()
	for rows.Next() {
		var one [2]uint64
		if err := rows.Scan(&one[0], &one[1]); err != nil {
			return nil, err
		}
		k.Sample = append(k.Sample, one)
	}
	return k, rows.Err()
}

// spilled is DuckDB's profiling metric for the peak size of its temporary files.
const spilled = "SYSTEM_PEAK_TEMP_DIR_SIZE"

// spilled returns the most bytes that the last statement had on disk at a time, or 0 if DuckDB does not say.
func (e *engine) spilled(ctx context.Context) int64 {
	c, err := e.db.Conn(ctx)
	if err != nil {
		return 0
	}
	defer c.Close()
	info, err := duckdb.GetProfilingInfo(c)
	if err != nil {
		return 0
	}
	bytes, _ := strconv.ParseInt(info.Metrics[spilled], 10, 64)
	return bytes
}

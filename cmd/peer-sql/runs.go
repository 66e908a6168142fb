package main

import (
	"fmt"
	"strings"
)

// run is a sequence of consecutive files of a table that have the same schema.
type run struct {
	Files  int             `json:"files"`
	Filled map[string]bool `json:"filled"` // the columns that have values; the files may lack the others
}

// castRuns returns the query for a table with runs. Each run is cast by itself, so that DuckDB chooses no common type that loses digits.
func (t *table) castRuns() string {
	var all []string
	files := t.Files
	for _, r := range t.Runs {
		columns := make([]string, len(t.Columns))
		for i, c := range t.Columns {
			value := "null"
			if r.Filled[c.Name] {
				value = name(c.Name)
			}
			columns[i] = fmt.Sprintf("%s::%s as %s", value, c.Type, name(c.Name))
		}
		n := min(r.Files, len(files))
		all = append(all, fmt.Sprintf("select %s from read_parquet(%s, hive_partitioning = false)", strings.Join(columns, ", "), list(files[:n])))
		files = files[n:]
	}
	return strings.Join(all, " union all ")
}

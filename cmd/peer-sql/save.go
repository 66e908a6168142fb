package main

import (
	"context"
	"fmt"
	"path/filepath"
)

// save writes the rows of a question to a file in the folder, and returns how many there are.
func (e *engine) save(ctx context.Context, question, file string) (int64, error) {
	options := map[string]string{
		".cells":   `format csv, header false, force_quote *, nullstr 'NULL'`,
		".csv":     "format csv, header",
		".jsonl":   "format json",
		".rows":    "format json, dateformat '%Y-%m-%dT00:00:00Z', timestampformat '%Y-%m-%dT%H:%M:%S.%fZ'",
		".parquet": "format parquet, compression zstd",
	}[filepath.Ext(file)]
	if options == "" || file != filepath.Base(file) {
		return 0, fmt.Errorf("rows cannot go to %q", file)
	}
	// The line end is there for questions that end with a comment.
	result, err := e.db.ExecContext(ctx, fmt.Sprintf("copy (%s\n) to %s (%s)", question, literal(filepath.Join(e.ask.Folder, file)), options))
	if err != nil {
		return 0, explain(err)
	}
	return result.RowsAffected()
}

package sql

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/chorus-net/chorus/compute/tabular"
)

// quoteTables puts the names of tables into quotes, so that the engine takes them for files, and remembers which they are. Aliases
// stay as they are: both forms give a table its own name.
func (q Question) quoteTables(need needs) (Question, error) {
	slices.SortFunc(need.Tables, func(a, b place) int { return b.At - a.At }) // the last one first, as places move
	q.tables = make(map[string]bool)
	for _, t := range need.Tables {
		missing := fmt.Sprintf("there is no table %s; the name of a file stands in single quotes: from '%s.csv'", t.Name, t.Name)
		written := t.Name
		if t.At < 0 || t.At >= len(q.SQL) || q.Tables == nil {
			return q, &Error{KindQuestion, missing}
		}
		if q.SQL[t.At] == '"' {
			written = `"` + strings.ReplaceAll(t.Name, `"`, `""`) + `"`
		}
		if end := t.At + len(written); end > len(q.SQL) || !strings.EqualFold(q.SQL[t.At:end], written) {
			return q, &Error{KindQuestion, missing}
		}
		if slices.Contains(need.Files, t.Name) {
			return q, &Error{KindQuestion, fmt.Sprintf("%s is a table and '%s' a file: call the file ./%s", t.Name, t.Name, t.Name)}
		}
		q.SQL = q.SQL[:t.At] + "'" + strings.ReplaceAll(t.Name, "'", "''") + "'" + q.SQL[t.At+len(written):]
		q.tables[t.Name] = true
	}
	return q, nil
}

// checkCase refuses names that differ only in the case of their ASCII letters. The engine would read one of them in place of both.
func (q Question) checkCase(names []string) error {
	seen := make(map[string]string)
	for _, name := range names {
		key := []byte(name)
		for i, b := range key {
			if 'A' <= b && b <= 'Z' {
				key[i] += 'a' - 'A'
			}
		}
		other, ok := seen[string(key)]
		if seen[string(key)] = name; !ok || other == name {
			continue
		}
		fix := "put ./ before the name of one of the files, or / before an absolute path"
		if q.tables[name] && q.tables[other] {
			fix = "copy one of them first, by: create table NAME as from " + name
		}
		return &Error{KindQuestion, fmt.Sprintf("the names %s and %s differ only in case, and one query cannot tell them apart; %s", other, name, fix)}
	}
	return nil
}

// open examines the table that a name stands for.
func (q Question) open(ctx context.Context, name string, o tabular.Options) (*tabular.Table, error) {
	if q.tables[name] && q.Events != nil && (o.Format == "" || o.Format == "jsonl") {
		first, pieces, err := q.Events(ctx, name, q.Cache)
		if err != nil {
			return nil, err
		}
		if len(pieces) > 0 {
			return tabular.OpenPieces(ctx, name, first, pieces, o, q.Cache)
		}
	}
	paths, err := q.files(ctx, name)
	if err != nil {
		return nil, err
	}
	cache := q.Cache
	if len(paths) > 0 {
		cache = q.cacheFor(paths[0])
	}
	if note := o.Note; note != nil {
		o.Note = func(e *tabular.Error) {
			_ = q.saved.rename(e) // it changes e
			note(e)
		}
	}
	return tabular.Open(ctx, paths, o, cache)
}

// files returns the files that a name stands for.
func (q Question) files(ctx context.Context, name string) ([]string, error) {
	if !q.tables[name] {
		return q.find(ctx, name)
	}
	folder, err := os.MkdirTemp(q.folder, "table-")
	if err != nil {
		return nil, err
	}
	files, err := q.Tables(ctx, name, folder)
	if err == nil && len(files) == 0 {
		err = &Error{KindQuestion, fmt.Sprintf("the table %s has no rows yet, and so no columns", filepath.Clean(name))}
	}
	return files, err
}

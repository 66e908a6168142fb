package sql

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/chorus-net/chorus/compute/sql/internal/process"
)

// Part is a query over local Parquet files. A peer runs one for each task of a distributed query.
type Part struct {
	SQL       string
	Engine    string              // path of peer-sql
	Folder    string              // where it works, and leaves the rows
	Memory    int64               // see Question
	Tables    map[string][]string // the files of each name in SQL
	Moves     []Move              // shuffled tables, which have no files if the partition is empty
	Functions map[string]Function // see Question
	Key       string              // for Split: the column that has the key, if Figures.Keys is wanted
	By        string              // for Split: the partition key, if the first column is no hash
	// Figures, if not nil, is filled in by the methods.
	Figures *Figures
}

// Answer returns the Parquet file that has the rows.
func (p Part) Answer(ctx context.Context) (string, error) {
	given := inputs{Out: "rows.parquet"}
	_, err := p.run(ctx, given)
	return filepath.Join(p.Folder, given.Out), err
}

// run has the engine answer the query.
func (p Part) run(ctx context.Context, given inputs) (a answer, err error) {
	c, err := start(ctx, p.Engine, p.Folder, p.Functions)
	if err != nil {
		return a, err
	}
	defer func() {
		c.end()
		_ = process.Prepare(p.Engine) // the next task usually follows soon, so start its engine now
	}()
	var need needs
	zone, text := cutZone(p.SQL)
	if err := c.call(ctx, request{SQL: text, Folder: p.Folder, Memory: p.Memory, Functions: names(p.Functions), TimeZone: zone}, &need); err != nil {
		return a, err
	}
	if zone != "" && !need.Zones {
		return a, errOld
	}
	for _, name := range need.Files {
		t := input{Name: name, Files: p.Tables[name]}
		for _, m := range p.Moves {
			if m.Table == name {
				t.Columns = m.Columns
			}
		}
		if len(t.Files)+len(t.Columns) == 0 {
			return a, fmt.Errorf("a part of a query reads %q, which did not come with it", name)
		}
		given.Tables = append(given.Tables, t)
	}
	err = c.call(ctx, given, &a)
	if p.Figures != nil {
		*p.Figures = Figures{a.Rows, a.Spilled, a.Keys}
	}
	return a, err
}

var errOld = errors.New("peer-sql is of an earlier release than peer: build both, or install both from one package")

// Version returns the version of the engine in a program peer-sql. folder is one that it may write to.
func Version(ctx context.Context, engine, folder string) (string, error) {
	all, err := Versions(ctx, engine, folder)
	if err != nil {
		return "", err
	}
	return all[0], nil
}

// Versions returns all values of Parts.Engine whose parts a program peer-sql can answer. The first is that of Version.
func Versions(ctx context.Context, engine, folder string) ([]string, error) {
	c, err := start(ctx, engine, folder, nil)
	if err != nil {
		return nil, err
	}
	defer c.end()
	var need needs
	err = c.call(ctx, request{SQL: "select 1", Folder: folder, Memory: defaultMemory}, &need)
	switch {
	case err != nil:
		return nil, err
	case !need.Again:
		return nil, errOld
	case need.Zones:
		return []string{need.Engine, need.Engine + withZones}, nil
	}
	return []string{need.Engine}, nil
}

package sql

import (
	"context"
	"os"
	"path/filepath"
	"runtime"
)

// Resume answers a query whose parts peers have answered before: see Question.Durable. fetch writes their rows into files in a folder, and
// returns these with Parts.Join. Of the query only Engine, Cache, Memory and Out count: the time zone is that in which the parts were asked.
func Resume(ctx context.Context, q Question, fetch func(ctx context.Context, folder string) (join string, files []string, err error)) (_ *Answer, err error) {
	if q, err = q.withDefaults(); err != nil {
		return nil, err
	}
	folder, err := newFolder(q.Cache)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			_ = os.RemoveAll(folder)
		}
	}()
	join, files, err := fetch(ctx, folder)
	if err != nil {
		return nil, err
	}
	join, doubts, err := cutDoubts(join)
	if err != nil {
		return nil, err
	}
	c, _, err := q.begin(ctx, join, folder)
	if err != nil {
		return nil, err
	}
	defer c.end()
	given := inputs{Tables: []input{{Name: "parts", Files: files}}, Out: "rows." + q.Out, Threads: runtime.GOMAXPROCS(0)}
	var a answer
	if err := c.call(ctx, given, &a); err != nil {
		return nil, err
	}
	done := &Answer{Columns: a.Columns, Rows: a.Rows, File: filepath.Join(folder, given.Out), Shared: Shared{Parts: len(files), Join: join}, folder: folder}
	return done, done.keepDoubts(doubts, q.Out)
}

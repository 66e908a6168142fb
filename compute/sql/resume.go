package sql

import (
	"context"
	"os"
	"path/filepath"
	"runtime"
)

// Resume finishes a durable query whose tasks peers have run: see Question.Durable. fetch writes the tasks' results into folder, and returns
// Parts.Join and the files. Resume uses only Engine, Cache, Memory and Out of q. The time zone is that of the original query.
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

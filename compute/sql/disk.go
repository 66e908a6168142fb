package sql

import (
	"context"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"
)

// measureEvery is the least pause between two measurements of a query's folder.
const measureEvery = 100 * time.Millisecond

// boundFolder returns a context that ends when the files in a folder take more than limit bytes. The caller must call stop.
func boundFolder(ctx context.Context, folder string, limit int64) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for pause := measureEvery; ; {
			select {
			case <-ctx.Done():
				return
			case <-time.After(pause):
			}
			began := time.Now()
			if folderSize(folder) > limit {
				cancel(&Error{KindDisk, fmt.Sprintf("the rows and the temporary files of the query take more than its %d MiB of disk", limit>>20)})
			}
			pause = max(measureEvery, 4*time.Since(began)) // a folder may have 100,000 files
		}
	}()
	return ctx, func() { cancel(nil); <-done }
}

// folderSize returns the bytes of the files under a folder. It passes over files that go meanwhile.
func folderSize(folder string) (size int64) {
	_ = filepath.WalkDir(folder, func(_ string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			if info, err := d.Info(); err == nil {
				size += info.Size()
			}
		}
		return nil
	})
	return size
}

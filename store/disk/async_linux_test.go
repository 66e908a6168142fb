package disk

import (
	"errors"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"golang.org/x/sys/unix"
)

// Syncs that the kernel makes asynchronously end as others do, also many at a time.
func TestDatasyncAsync(t *testing.T) {
	if a, err := newAsyncSync(); err != nil {
		t.Skip("no asynchronous I/O here: ", err)
	} else {
		a.close()
	}
	var wg sync.WaitGroup
	for i := range 3 * cap(idleAsyncSyncs) {
		wg.Go(func() {
			f, err := os.Create(filepath.Join(t.TempDir(), "f"))
			if err != nil {
				t.Error(err)
				return
			}
			defer f.Close()
			for range 5 {
				if _, err := f.Write(make([]byte, minLargeRecord+i)); err != nil {
					t.Error(err)
				}
				if err := datasyncAsync(f); err != nil {
					t.Error(err)
				}
			}
		})
	}
	wg.Wait()
	if n := len(idleAsyncSyncs); n == 0 {
		t.Error("nothing is left for the next sync")
	}
	defer noAsyncSync.Store(false) // as what cannot be synced looks like a system that cannot sync
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	defer w.Close()
	if err := datasyncAsync(w); !errors.Is(err, unix.EINVAL) {
		t.Errorf("a pipe was synced: %v", err)
	}
}

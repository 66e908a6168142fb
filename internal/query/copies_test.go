package query

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
)

// Old copies make room for those of a query. A query whose own copies do not fit ends, and leaves no more than fits.
func TestCopiesStayInTheirRoom(t *testing.T) {
	r := NewRunner(nil, Config{Cache: t.TempDir(), Room: func() int64 { return 4000 }})
	m, err := r.room()
	if err != nil || m.copies != 2000 || m.query != 500 {
		t.Fatalf("%+v, %v", m, err)
	}
	write := func(name string, size int, age time.Duration) {
		path, at := filepath.Join(m.folder, name), time.Now().Add(-age)
		wait.NoError(t, errors.Join(os.WriteFile(path, make([]byte, size), 0o600), os.Chtimes(path, at, at)))
	}
	names := func() (all []string) {
		files, _ := listCopies(m.folder)
		for _, f := range files {
			all = append(all, f.Name())
		}
		return all
	}
	write("older", 900, time.Hour)
	write("old", 900, time.Minute)
	ctx, stop := r.copies.watch(t.Context(), m)
	write("own", 900, 0)
	wait.For(t, "the oldest copy goes", func() bool { return cmp.Equal(names(), []string{"old", "own"}) })
	if ctx.Err() != nil {
		t.Fatal("the query was ended, though its copies fit")
	}
	write("own-too", 1900, 0)
	wait.Receive(t, "the end of the query", ctx.Done())
	if e := client.AsError(stop()); e == nil || e.Code != client.CodeDiskFull {
		t.Errorf("the query ended with %v", e)
	}
	if _, size := listCopies(m.folder); size > m.copies {
		t.Errorf("%q are left, with %d bytes", names(), size)
	}
}

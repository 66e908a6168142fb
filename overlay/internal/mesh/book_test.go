package mesh

import (
	"bytes"
	"context"
	"log/slog"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chorus-net/chorus/bootstrap"
)

// A book that cannot be saved is tried again and again, and logged once.
func TestUnsavedBookIsLoggedOnce(t *testing.T) {
	dir := t.TempDir() + "/home"
	home, err := bootstrap.OpenHome(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer home.Close()
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		m := New("", time.Now, slog.New(slog.NewTextHandler(&log, nil)))
		m.Home = home
		m.Seen.Init()
		Signal(m.Seen.Dirty)
		ctx, cancel := context.WithTimeout(t.Context(), 10*BookEvery)
		defer cancel()
		m.keepBook(ctx)
		if lines := bytes.Count(log.Bytes(), []byte("\n")); lines != 1 {
			t.Errorf("%d lines about a book that could not be saved for %v:\n%s", lines, 10*BookEvery, &log)
		}
	})
}

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/compute/sql"
	"github.com/chorus-net/chorus/compute/tabular"
)

// Progress shows after a delay, and then at most once in that time.
func TestReadingProgress(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "big.csv")
	if err := os.WriteFile(path, []byte("k,v\n"+strings.Repeat("x,1\n", 1<<18-1)), 0o600); err != nil {
		t.Fatal(err)
	}
	var shown []string
	now := time.Unix(0, 0)
	r := &reading{next: now.Add(readingDelay), passes: map[string]int{}, show: func(format string, args ...any) { shown = append(shown, fmt.Sprintf(format, args...)) }}
	o := tabular.Options{Progress: func(path string, bytes int64) {
		now = now.Add(readingDelay / 2)
		r.tell(now, path, bytes)
	}}
	for range 2 {
		if _, err := sql.Describe(t.Context(), sql.Question{Options: o}, path); err != nil {
			t.Fatal(err)
		}
	}
	o.Progress("", 0)
	half, all := "reading big.csv: 512.0 KiB of 1.0 MiB", "reading big.csv: 1.0 MiB of 1.0 MiB"
	if want := []string{half, all, half + ", pass 2", all + ", pass 2", ""}; !slices.Equal(shown, want) {
		t.Errorf("%q, want %q", shown, want)
	}
}

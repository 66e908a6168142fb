package tabular

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// How fast a CSV file is proven, and made Parquet.
func BenchmarkCSV(b *testing.B) {
	var text strings.Builder
	text.WriteString("id,region,amount,day,note\n")
	for i := range 400_000 {
		fmt.Fprintf(&text, "%d,%s,%d.%02d,2024-%02d-%02d,note %d\n", i, []string{"North", "South"}[i%2], i%10_000, i%100, 1+i%12, 1+i%28, i%1000)
	}
	path := filepath.Join(b.TempDir(), "orders.csv")
	if err := os.WriteFile(path, []byte(text.String()), 0o600); err != nil {
		b.Fatal(err)
	}
	b.Run("prove", func(b *testing.B) {
		b.SetBytes(int64(text.Len()))
		for b.Loop() {
			if _, err := Open(b.Context(), []string{path}, Options{}, ""); err != nil {
				b.Fatal(err)
			}
		}
	})
	b.Run("write", func(b *testing.B) {
		b.SetBytes(int64(text.Len()))
		t, err := Open(b.Context(), []string{path}, Options{}, "")
		if err != nil {
			b.Fatal(err)
		}
		for b.Loop() {
			if _, err := t.Write(b.Context(), b.TempDir()); err != nil {
				b.Fatal(err)
			}
		}
	})
}

// The same number of cells of JSON takes the same time, however many names an object has.
func BenchmarkWideJSON(b *testing.B) {
	for _, names := range []int{40, 400, 4000} {
		var row strings.Builder
		for i := range names {
			fmt.Fprintf(&row, `,"c%04d":%d`, i, i%997)
		}
		path := save(b, "wide.jsonl", strings.Repeat("{"+row.String()[1:]+"}\n", 600_000/names))
		b.Run(fmt.Sprintf("names=%d", names), func(b *testing.B) {
			for b.Loop() {
				t, err := Open(b.Context(), []string{path}, Options{}, "")
				if err == nil {
					_, err = t.Write(b.Context(), b.TempDir())
				}
				if err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

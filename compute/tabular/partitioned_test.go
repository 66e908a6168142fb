package tabular

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/parquet-go/parquet-go"
)

// A partitioned file has the rows of its partitions one after the other. It can be cut into these, and into fewer.
func TestDivided(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	write := func(name string, rows ...sale) string {
		var file bytes.Buffer
		w := parquet.NewGenericWriter[sale](&file, parquet.MaxRowsPerRowGroup(2))
		if _, err := w.Write(rows); err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(folder, name)
		if err := w.Close(); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, file.Bytes(), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	path := filepath.Join(folder, "divided")
	parts := [][]string{{write("a", sale{Amount: 1}, sale{Amount: 2}, sale{Amount: 3}), write("b", sale{Amount: 4})}, nil, {write("c", sale{Amount: 5})}, nil}
	if err := WriteDivided(path, "amount", parts); err != nil {
		t.Fatal(err)
	}
	amounts := func(file io.ReaderAt, size int64) (all []int64) {
		rows, err := parquet.Read[sale](file, size)
		if err != nil {
			t.Fatal(err)
		}
		for _, row := range rows {
			all = append(all, row.Amount)
		}
		return all
	}
	whole, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(amounts(bytes.NewReader(whole), int64(len(whole)))); got != "[1 2 3 4 5]" {
		t.Errorf("as one file it has %s", got)
	}
	d := OpenDivided(path)
	if d == nil || d.Column != "amount" {
		t.Fatalf("%+v, want that it is divided by amount", d)
	}
	for n, want := range map[int]string{4: "[[1 2 3 4] [] [5] []]", 2: "[[1 2 3 4 5] []]", 1: "[[1 2 3 4 5]]"} {
		all, err := d.Cut(n)
		if err != nil {
			t.Fatal(err)
		}
		got := make([][]int64, n)
		for i := range all {
			for _, f := range all[i] {
				got[i] = append(got[i], amounts(f, f.Size())...)
			}
		}
		if fmt.Sprint(got) != want {
			t.Errorf("%d parts: %v, want %s", n, got, want)
		}
	}
	if _, err := d.Cut(3); err == nil {
		t.Error("4 parts were cut into 3")
	}
	if n := Common(&Divided{Groups: make([]int, 24)}, &Divided{Groups: make([]int, 16)}); n != 8 {
		t.Errorf("24 and 16 parts have %d in common", n)
	}

	// A program that writes the rows anew, in another order, may keep what else the file says.
	var again bytes.Buffer
	p, err := parquet.OpenFile(bytes.NewReader(whole), int64(len(whole)))
	if err != nil {
		t.Fatal(err)
	}
	said, _ := p.Lookup(divisionKey)
	w := parquet.NewGenericWriter[sale](&again, parquet.MaxRowsPerRowGroup(2), parquet.KeyValueMetadata(divisionKey, said))
	if _, err := w.Write([]sale{{Amount: 5}, {Amount: 4}, {Amount: 3}, {Amount: 2}, {Amount: 1}}); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, again.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	if said == "" || OpenDivided(path) != nil {
		t.Errorf("a file that says %q was taken for a divided one after its rows had moved", said)
	}
}

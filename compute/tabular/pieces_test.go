package tabular

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// loadPieces returns the rows of a text in pieces, and its Parquet files.
func loadPieces(t *testing.T, cache string, texts ...string) (rows [][]string, files []string, err error) {
	t.Helper()
	var paths []string
	for _, text := range texts {
		paths = append(paths, save(t, "piece.jsonl", text))
	}
	table, err := OpenPieces(t.Context(), "clicks", 101, paths, Options{}, cache)
	if err != nil {
		return nil, nil, err
	}
	for _, c := range table.Columns {
		if c.Doubt != nil {
			return nil, nil, c.Doubt
		}
	}
	if files, err = table.Write(t.Context(), cache); err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		rows = append(rows, readParquet(t, file, table.Columns)...)
	}
	return rows, files, nil
}

// Wherever a text is cut, it has the rows of the whole file.
func TestPiecesAreOneFile(t *testing.T) {
	lines := []string{
		`{"day":"01/02/2024","n":1}` + "\n", `{"n":null}` + "\n", `{"n":2.5,"day":"13/02/2024"}` + "\n", `{"new":true}` + "\n", `{"N":3}` + "\n",
	}
	want, err := load(t, Options{}, save(t, "whole.jsonl", strings.Join(lines, "")))
	if err != nil {
		t.Fatal(err)
	}
	for cut := 1; cut < len(lines); cut++ {
		got, _, err := loadPieces(t, t.TempDir(), strings.Join(lines[:cut], ""), strings.Join(lines[cut:], ""))
		if diff := cmp.Diff(want, got); err != nil || diff != "" {
			t.Errorf("cut behind line %d: %v\n%s", cut, err, diff)
		}
	}
}

func TestPiecesNameThePosition(t *testing.T) {
	_, _, err := loadPieces(t, t.TempDir(), "{\"n\":1}\n{}\n{\"n\":2}\n", "{\"n\":3}\n{\"n\":\"n/a\"}\n")
	if e := (*Error)(nil); !errors.As(err, &e) || e.File != "clicks" || e.Line != 105 {
		t.Errorf("%v, want line 105 of clicks", err)
	}
}

func TestNewPieceIsConvertedAlone(t *testing.T) {
	cache, old := t.TempDir(), []string{"{\"n\":1,\"s\":\"a\"}\n", "{\"n\":2}\n"}
	_, before, err := loadPieces(t, cache, old...)
	if err != nil {
		t.Fatal(err)
	}
	_, after, err := loadPieces(t, cache, append(old, "{\"s\":\"b\",\"n\":3}\n")...)
	if err != nil || len(after) != 3 || !slices.Equal(after[:2], before) {
		t.Errorf("%v: the files are %v, and were %v", err, after, before)
	}
}

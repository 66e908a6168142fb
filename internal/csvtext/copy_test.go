package csvtext

import (
	"bytes"
	"encoding/csv"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/compute/tabular"
)

func TestPlainCSVNeedsNoChange(t *testing.T) {
	t.Parallel()
	rng, plain := rand.New(rand.NewPCG(1, 2)), 0
	pieces := strings.Split("1~1~a~a~-5~-~.~,~\"~\n~\r~ ~=~+~@~;~|~\t", "~")
	for range 2000 {
		cells := make([]string, 2)
		for range rng.IntN(5) {
			cells[rng.IntN(2)] += pieces[rng.IntN(len(pieces))]
		}
		var text bytes.Buffer
		if err := csv.NewWriter(&text).WriteAll([][]string{{"a", "b"}, cells}); err != nil {
			t.Fatal(err)
		}
		if !isPlain(bytes.NewReader(text.Bytes())) {
			continue
		}
		plain++
		if changed, err := Copy(io.Discard, bytes.NewReader(text.Bytes()), make([]bool, 2), &Formulas{Escape: true}); changed || err != nil {
			t.Fatalf("%q counts as plain, and is changed: %v", text.String(), err)
		}
	}
	if plain < 100 {
		t.Errorf("only %d texts count as plain", plain)
	}
}

func TestRowOfNullsIsReadAgain(t *testing.T) {
	name := filepath.Join(t.TempDir(), "rows.csv")
	if err := os.WriteFile(name, []byte("a,b,c\n,,\n1,,\n,,\n,,x\n,,\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	finished, err := Finish(name, make([]bool, 3), &Formulas{})
	if err != nil {
		t.Fatal(err)
	}
	for file, want := range map[string]int64{name: 2, finished: 5} {
		table, err := tabular.Open(t.Context(), []string{file}, tabular.Options{Format: "csv"}, "")
		if err != nil {
			t.Fatal(err)
		}
		if got := table.Files[0].Rows; got != want {
			t.Errorf("%s has %d rows, want %d", file, got, want)
		}
	}
}

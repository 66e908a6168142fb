package typed

import (
	"context"
	"iter"
	"testing"

	"github.com/chorus-net/chorus/compute/shuffle"
)

// An SQL query has texts where the functions have other types.
func TestSQLFunction(t *testing.T) {
	m := MapReduce[int, float64, []float64]{
		Map: func(_ context.Context, _ string, r shuffle.Record, emit func(int, float64)) error {
			emit(-len(r.Data), 0.5)
			return nil
		},
		Reduce: func(_ context.Context, key int, values iter.Seq[float64], emit func([]float64)) error {
			sum := float64(key)
			for v := range values {
				sum += v
			}
			emit([]float64{sum})
			return nil
		},
	}
	for input, want := range map[string]string{
		"M\x03abc":                "\x02-3\x030.5\x80\x00",
		"R\x02-3\x021\x040.5\x00": "\x02-3\x06[-1.5]\x80\x00",
		"R\x02-3\x02x\x00":        "",
	} {
		if out, err := m.SQLFunction().Call(t.Context(), []byte(input)); string(out) != want || (err == nil) != (want != "") {
			t.Errorf("%q: %q %v, want %q", input, out, err, want)
		}
	}
}

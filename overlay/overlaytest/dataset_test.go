package overlaytest

import (
	"context"
	"iter"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/overlay/data"
)

func TestCheckDataset(t *testing.T) { bubble.Parallel(t, testCheckDataset) }

func testCheckDataset(t *testing.T) {
	type ctx = context.Context
	var calls atomic.Int64
	f := data.NewFamily("rules/v1")
	first := data.Map(f, "first", func(_ ctx, _ int, v []float64) (int, float64, error) { return 0, v[0], nil })
	counts := data.Map(f, "counts", func(ctx, int, []float64) (int, float64, error) { return 0, float64(calls.Add(1)), nil })
	countsParts := data.MapParts(f, "parts", func(_ ctx, _ iter.Seq2[int, []float64], emit func(int, float64)) error {
		emit(0, float64(calls.Add(1)))
		return nil
	})
	changes := data.Map(f, "changes", func(_ ctx, _ int, v []float64) (int, float64, error) { v[0]++; return 0, v[0], nil })
	add := data.Reduce(f, "add", func(a, b float64) float64 { return a + b })
	mean := data.Reduce(f, "mean", func(a, b float64) float64 { return (a + b) / 2 })
	last := data.Reduce(f, "last", func(_, b float64) float64 { return b })
	rows := data.From(slices.All([][]float64{{0.1}, {0.2}, {0.7}}))
	for _, tt := range []struct {
		set     data.Set[int, float64]
		ordered bool
		want    string
	}{
		{set: first.Of(rows.Keep()).ReduceByKey(add)},
		{set: first.Of(rows).ReduceByKey(last), ordered: true},
		{set: first.Of(rows).ReduceByKey(last), want: `"last" breaks a rule: it depends on the order`},
		{set: first.Of(rows).ReduceByKey(mean), want: `"mean" breaks a rule: it depends on how values are grouped`},
		{set: counts.Of(rows), want: `"counts" breaks a rule: it depends on more than its arguments`},
		{set: countsParts.Of(rows), want: "in another run"},
		{set: changes.Of(rows.Keep()), want: "changes a value of a kept set"},
	} {
		if err := checkDataset(t, f, tt.set, Rules{Ordered: tt.ordered}); (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%v, want %q", err, tt.want)
		}
	}
}

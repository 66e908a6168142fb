package typed

import (
	"context"
	"errors"
	"iter"
	"math"
	"slices"
	"testing"

	"github.com/chorus-net/chorus/internal/codec"
	"github.com/chorus-net/chorus/overlay/client"
)

// A function may read the values of a key in several ways at once, and each of them gets what it asked for.
func TestValuesReadInTurns(t *testing.T) {
	var got []string
	m := MapReduce[string, string, string]{Reduce: func(_ context.Context, _ string, values iter.Seq[string], emit func(string)) error {
		first, stopFirst := iter.Pull(values)
		defer stopFirst()
		second, stopSecond := iter.Pull(values)
		defer stopSecond()
		for _, next := range []func() (string, bool){first, second, first, second} {
			value, _ := next()
			emit(value)
		}
		for value := range values {
			emit(value)
			value, _ = first()
			emit(value)
		}
		return nil
	}}
	left := []string{"a", "b", "c", "d", "e", "f", "g", "h"}
	values := func(yield func([]byte) bool) { // as those of a merge: each value comes once, whoever asks
		for len(left) > 0 {
			value := left[0]
			left = left[1:]
			if !yield([]byte(value)) {
				return
			}
		}
	}
	reduce := m.With(t.Context()).Reduce
	err := reduce([]byte("key"), values, func(_, value []byte) error {
		got = append(got, string(value))
		return nil
	})
	if want := []string{"a", "b", "c", "d", "e", "f", "g", "h"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("%q %v, want %q", got, err, want)
	}
}

// reduceOne returns the row that a format makes of one key.
func reduceOne[K any](t *testing.T, f *format[K, int, float64], key K, out float64) client.MapReduceRow {
	t.Helper()
	m := MapReduce[K, int, float64]{Reduce: func(_ context.Context, _ K, _ iter.Seq[int], emit func(float64)) error {
		emit(out)
		return nil
	}}
	encoded, err := f.keys.append(nil, key)
	var row client.MapReduceRow
	if err == nil {
		err = m.with(t.Context(), f, false).Reduce(encoded, slices.Values([][]byte{}), func(key, value []byte) error {
			row = client.MapReduceRow{Key: key, Value: value}
			return nil
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	return row
}

func TestRowsHaveText(t *testing.T) {
	for want, row := range map[string]client.MapReduceRow{
		"-7 1.5":            reduceOne(t, exactFormat[int, int, float64](), -7, 1.5),
		`{"A":1,"B":2} 0`:   reduceOne(t, exactFormat[pair, int, float64](), pair{1, 2}, 0),
		"{from:1 to:2} NaN": reduceOne(t, exactFormat[edge, int, float64](), edge{1, 2}, math.NaN()),
	} {
		if key, value := row.Text(); string(key)+" "+string(value) != want {
			t.Errorf("%q and %q, want %s", key, value, want)
		}
	}
}

// A durable run of an earlier release has rows in the text format.
func TestRowsOfBothFormats(t *testing.T) {
	of := func(row client.MapReduceRow) iter.Seq2[client.MapReduceRow, error] {
		return func(yield func(client.MapReduceRow, error) bool) { yield(row, nil) }
	}
	for _, f := range []*format[int32, int, float64]{textFormat[int32, int, float64](), exactFormat[int32, int, float64]()} {
		Rows(of(reduceOne(t, f, 10, 1.5)), func(key int32, value float64, err error) bool {
			if key != 10 || value != 1.5 || err != nil {
				t.Errorf("%v, %v, %v", key, value, err)
			}
			return true
		})
	}
	Rows(of(reduceOne(t, exactFormat[int32, int, float64](), 10, 1.5)), func(key uint32, _ float64, err error) bool {
		if err == nil {
			t.Errorf("the key of another type is read as %d", key)
		}
		return true
	})
	if _, err := AppendKey(nil, edge{1, 2}); !errors.Is(err, codec.ErrValue) {
		t.Errorf("a key with private fields in the run of an older peer: %v", err)
	}
}

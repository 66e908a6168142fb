package overlay

import (
	"context"
	"fmt"
	"iter"

	"github.com/chorus-net/chorus/compute/shuffle"
	"github.com/chorus-net/chorus/compute/sql"
)

// Function returns the functions as one that SQL queries can call, under any name: see [sql.Function]. Keys and values are text there, as in
// the output of peer mapreduce. It runs in this process.
//
//	q := sql.Question{SQL: "select words(title) from 'books.csv'", Functions: map[string]sql.Function{"words": words.Function()}}
func (m *MapReducer[K, V, Out]) Function() sql.Function { return m.functions.SQLFunction() }

// EncodedFunctions are the functions of a [MapReducer] as its tasks run them, over encoded keys and values. They are for
// tests: overlaytest.CheckMapReduce looks for mistakes in them.
type EncodedFunctions struct {
	Map     func(input string, records iter.Seq2[shuffle.Record, error], emit shuffle.Emit) error
	Combine shuffle.Reducer // nil if there is none
	Reduce  shuffle.Reducer
	KeyText func(key []byte) string // returns a key as people read it
}

// Encoded returns the functions as tasks run them with ctx.
func (m *MapReducer[K, V, Out]) Encoded(ctx context.Context) EncodedFunctions {
	f := m.functions.With(ctx)
	mapper := f.Map
	if f.FlushMap != nil {
		mapper = func(input string, records iter.Seq2[shuffle.Record, error], emit shuffle.Emit) error {
			if err := f.Map(input, records, emit); err != nil {
				return err
			}
			return f.FlushMap(emit)
		}
	}
	return EncodedFunctions{Map: mapper, Combine: f.Combine, Reduce: f.Reduce, KeyText: func(key []byte) string {
		return fmt.Sprintf("%.100q", f.KeyText(key))
	}}
}

package sql

import (
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/chorus-net/chorus/compute/wasm/batch"
)

// GoFunc makes a Function of Go functions. A query calls mapper as words(line), and reduce as total(key, list(value)), which should emit one
// value. One of them may be nil. Several goroutines may call them.
func GoFunc(mapper func(ctx context.Context, text string, emit func(key, value string)) error,
	reduce func(ctx context.Context, key string, values iter.Seq[string], emit func(value string)) error,
) Function {
	return Function{Call: func(ctx context.Context, input []byte) (out []byte, err error) {
		if len(input) == 0 {
			return nil, batch.ErrMalformed
		}
		role, in := batch.Role(input[0]), batch.NewReader(input[1:])
		first := "" // text or key that the function is called with
		defer func() {
			if v := recover(); v != nil {
				out, err = nil, fmt.Errorf("panic at %.64q: %v", first, v)
			}
		}()
		emit := func(key, value string) { out = batch.AppendPair(out, []byte(key), []byte(value)) }
		for in.More() {
			first = string(in.Bytes())
			switch {
			case role == batch.MapRows && mapper != nil:
				err = mapper(ctx, first, emit)
			case role == batch.ReduceRows && reduce != nil:
				values := in.Values()
				err = reduce(ctx, first, texts(values), func(value string) { emit(first, value) })
				for range values { // skip the values that reduce did not read
				}
			case role == batch.MapRows:
				return nil, errors.New("it takes a key and a list of values")
			default:
				return nil, errors.New("it takes one text")
			}
			if err == nil {
				err = ctx.Err()
			}
			if err != nil {
				return nil, fmt.Errorf("at %.64q: %w", first, err)
			}
			out = batch.EndRow(out)
		}
		return out, in.Err()
	}}
}

// texts returns values as texts.
func texts(values iter.Seq[[]byte]) iter.Seq[string] {
	return func(yield func(string) bool) {
		for v := range values {
			if !yield(string(v)) {
				return
			}
		}
	}
}

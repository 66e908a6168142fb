package typed

import (
	"cmp"
	"context"
	"iter"

	"github.com/chorus-net/chorus/compute/shuffle"
	"github.com/chorus-net/chorus/compute/sql"
)

// SQLFunction returns the functions as one that SQL queries call. Keys and values are text there, which has the encoding of values.
func (m *MapReduce[K, V, Out]) SQLFunction() sql.Function {
	return sql.GoFunc(func(ctx context.Context, text string, emit func(key, value string)) error {
		var failed error
		err := m.Map(ctx, "", shuffle.Record{Data: []byte(text)}, func(key K, value V) {
			k, wrongKey := AppendValue(nil, key)
			v, wrongValue := AppendValue(nil, value)
			failed = cmp.Or(failed, wrongKey, wrongValue)
			emit(string(k), string(v))
		})
		return cmp.Or(err, failed)
	}, func(ctx context.Context, text string, values iter.Seq[string], emit func(string)) error {
		key, failed := ParserOf[K]()([]byte(text))
		if failed != nil {
			return failed
		}
		parse := ParserOf[V]()
		err := m.Reduce(ctx, key, func(yield func(V) bool) {
			for text := range values {
				value, err := parse([]byte(text))
				if failed = cmp.Or(failed, err); err != nil || !yield(value) {
					return
				}
			}
		}, func(value Out) {
			v, err := AppendValue(nil, value)
			failed = cmp.Or(failed, err)
			emit(string(v))
		})
		return cmp.Or(err, failed)
	})
}

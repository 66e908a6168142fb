package data

import (
	"context"
	"reflect"

	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/internal/work/dataset"
)

// Save runs the plan, and stores its rows in the ring as a materialised table, which SQL queries and [Load] read. It replaces what was
// saved under the name before. Readers see all of the old rows or all of the new ones.
//
// A key or a value that is a struct gives one column for each field, private ones too, named as its JSON tag says. The tag "-" leaves it
// out. Any other gives the column "key" or "value". Strings must be UTF-8. Types with their own encoding, with interfaces, or that hold
// themselves are refused.
func (s Set[K, V]) Save(ctx context.Context, n *overlay.Node, table string, options ...Option) error {
	r, err := newRun[K, V](n, s.node, options)
	if err != nil {
		return err
	}
	return r.peer.Save(ctx, &r.Request, table, reflect.TypeFor[K](), reflect.TypeFor[V]())
}

// Load returns the rows of a table whose columns are those that [Set.Save] makes of K and V. A run reads the table as it is when the run
// begins. Times come in UTC. A table of events is refused: [Table] reads it.
func Load[K, V any](table string) Set[K, V] {
	return Set[K, V]{dataset.ReadTable(table, reflect.TypeFor[K](), reflect.TypeFor[V]())}
}

// Table returns the events or rows of any table of the ring, as it is when a run begins. The key is the position, which starts at 1.
//
// Each field of Row takes the column that its name or JSON tag says, in any case. Methods of Row are not called. Null, or a member that
// an event lacks, gives the zero value. A value that does not fit its field fails the run. With string or []byte for Row, each event of a
// table of events comes whole, so that a function can parse it and [Func.Try] can set it aside.
func Table[Row any](table string) Set[int64, Row] {
	return Set[int64, Row]{dataset.ReadTable(table, nil, reflect.TypeFor[Row]())}
}

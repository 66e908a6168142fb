package data

import (
	"errors"

	"github.com/chorus-net/chorus/overlay/internal/work/dataset"
)

// Set is a dataset: rows with keys of type K and values of type V. Several rows may have the same key.
//
// A Set is a plan, and holds no rows. It runs when a method such as [Set.Rows] asks for its result, and that method returns the errors of
// all its steps. A Set never changes, and any goroutine may use it.
type Set[K, V any] struct{ node *dataset.Node }

// ReduceByKey returns one row for each key, with what a reducer makes of its values. Values are combined before they move, so a key may
// have any number of them.
func (s Set[K, V]) ReduceByKey(r *Reducer[V]) Set[K, V] {
	return Set[K, V]{s.node.Reduce(r.function, keyShape[K]())}
}

// Group returns one row for each key, with its values in the order of their rows. The values of one key may take 64 MiB when they are
// encoded; more is [overlay.ErrTooLarge].
func Group[K, V any](s Set[K, V]) Set[K, []V] { return Set[K, []V]{s.node.Group(keyShape[K]())} }

// keyShape lets errors name a key of an operator that does not know its type.
func keyShape[K any]() uint64 {
	keys, err := dataset.Keys[K]()
	if err != nil {
		return 0 // the set has that error already
	}
	return keys.Shape()
}

// Distinct returns each row once. Two rows are the same if their keys and their values are.
func (s Set[K, V]) Distinct() Set[K, V] { return Set[K, V]{s.node.Distinct()} }

// Union returns the rows of all sets, also those that occur twice. It divides them by key.
func (s Set[K, V]) Union(others ...Set[K, V]) Set[K, V] {
	nodes := []*dataset.Node{s.node}
	for _, other := range others {
		nodes = append(nodes, other.node)
	}
	return Set[K, V]{dataset.Union(nodes...)}
}

// Sort returns the rows in the order of their keys: numbers by value, text by its bytes, structs field by field. Rows with the same key
// keep their order. Functions that follow keep the order, too.
func (s Set[K, V]) Sort() Set[K, V] { return Set[K, V]{s.node.Sort()} }

// Parts returns the same rows in n parts, from 1 to 1,024. One task works on each part.
//
// A source is cut into about n parts. After ReduceByKey, Group, Distinct, Union, Sort or a join, Parts says how many parts that step makes.
// Any other set is moved, and divided by key. A sorted one stays sorted if only MapValues, Filter and Keep have followed the sort.
// Without Parts the number follows from the size of the inputs, and never from the peers.
func (s Set[K, V]) Parts(n int) Set[K, V] { return Set[K, V]{s.node.Parts(n)} }

// Keep returns the same rows, and has the first run that computes them keep them for later runs of the same node. Peers hold their parts
// decoded as far as they fit into memory, and on disk otherwise. A part that is lost with its peer is computed again.
//
// The rows stay until [Set.Drop], or until the node stops. A durable run neither uses nor keeps them.
func (s Set[K, V]) Keep() Set[K, V] { return Set[K, V]{s.node.Keep()} }

// Drop frees the rows of a set that Keep returned. Runs that need the set afterwards compute it anew. On other sets Drop does nothing.
func (s Set[K, V]) Drop() { s.node.Drop() }

// Joined is the value of a row of a join. In an outer join a side may have no row with the key, and then has its zero value.
type Joined[V, W any] struct {
	Left              V
	Right             W
	HasLeft, HasRight bool
}

// Join returns one row for each pair of rows of the two sets that have the same key.
//
// A set that is divided by key into the join's number of parts stays where it is. That holds for the results of ReduceByKey, Group,
// Distinct, Union and joins, and after MapValues, Filter and Keep of those. Neither side has to fit into memory. A key that has most
// of the rows is spread over several tasks, unless the result is kept or has to stay divided by key.
func Join[K, V, W any](left Set[K, V], right Set[K, W]) Set[K, Joined[V, W]] {
	return join(left, right, false, false)
}

// LeftJoin is like [Join], and also returns the left rows that have no match.
func LeftJoin[K, V, W any](left Set[K, V], right Set[K, W]) Set[K, Joined[V, W]] {
	return join(left, right, true, false)
}

// OuterJoin is like [Join], and also returns the rows of both sides that have no match.
func OuterJoin[K, V, W any](left Set[K, V], right Set[K, W]) Set[K, Joined[V, W]] {
	return join(left, right, true, true)
}

func join[K, V, W any](left Set[K, V], right Set[K, W], allLeft, allRight bool) Set[K, Joined[V, W]] {
	var zero [2][]byte
	var errs [2]error
	if allRight {
		zero[0], errs[0] = encodeZero[V]()
	}
	if allLeft {
		zero[1], errs[1] = encodeZero[W]()
	}
	if err := errors.Join(errs[:]...); err != nil {
		return Set[K, Joined[V, W]]{dataset.Failed(err)}
	}
	return Set[K, Joined[V, W]]{dataset.Join(left.node, right.node, [2]bool{allLeft, allRight}, zero)}
}

func encodeZero[V any]() ([]byte, error) {
	values, err := dataset.Values[V]()
	if err != nil {
		return nil, err
	}
	return values.Append(nil, *new(V))
}

// joiner returns what joins values of these types without encoding them. It returns nil if both is the coder of another type, which has
// embedded this one.
func (*Joined[V, W]) joiner(both any) dataset.Joiner {
	pairs, ok := both.(*dataset.Coder[Joined[V, W]])
	left, leftErr := valuesOf[V]()
	right, rightErr := valuesOf[W]()
	if !ok || leftErr != nil || rightErr != nil {
		return nil
	}
	return dataset.JoinOf(left, right, pairs, func(v V, w W, hasLeft, hasRight bool) Joined[V, W] {
		return Joined[V, W]{v, w, hasLeft, hasRight}
	})
}

package dataset

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"sync"

	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/overlay/internal/work/steps"
)

// MaxParts is the largest number of parts that a program can ask for.
const MaxParts = 1024

// kind is what a node does. The planner makes operators and steps of it.
type kind int

const (
	kindSource kind = iota
	kindRows
	kindApply
	kindReduce
	kindGroup
	kindDistinct
	kindUnion
	kindJoin
	kindSort
	kindKeep
	kindCount
	kindFold
	kindTable
	kindSave
	kindPublish
)

// Node is a dataset without its types: an operation, and the nodes that it reads. It does not change once it is made.
type Node struct {
	kind   kind
	inputs []*Node
	parts  int   // 0: the planner chooses
	err    error // why it or one of its inputs cannot run

	source   Source
	rows     []byte // of kindRows, as records
	count    int    // of these
	function *Function
	key      uint64 // the shape of the keys of kindReduce and kindGroup
	param    *Param
	try      Try
	outer    [2]bool
	zero     [2][]byte
	keep     *keep
	table    *tableParam
}

// Source names the files or keys that a dataset reads.
type Source struct {
	Patterns []string
	Prefix   string
	Whole    bool // each input is one row, and not each of its lines
}

// Param is the encoded parameter of a function.
type Param struct {
	Bytes []byte
	Err   error // why it could not be encoded

	reuses sync.Map // has a *reuse for each *Peer that has broadcast it
}

var errNoSet = mesh.Usage("a dataset is the zero Set; make one with Lines, Files, Keys, From, Load or Table")

func newNode(kind kind, inputs ...*Node) *Node {
	n := &Node{kind: kind, inputs: inputs}
	for _, in := range inputs {
		n.err = cmp.Or(n.err, in.check())
	}
	return n
}

func (n *Node) check() error {
	if n == nil {
		return errNoSet
	}
	return n.err
}

// Failed returns a dataset that gives err when it runs.
func Failed(err error) *Node { return &Node{err: err} }

// Read returns the dataset of some files or keys.
func Read(s Source) *Node {
	if len(s.Patterns) == 0 && s.Prefix == "" {
		return Failed(mesh.Usage("a dataset needs inputs: name files, or a prefix of keys that is not empty"))
	}
	return &Node{kind: kindSource, source: s}
}

// From returns a dataset of rows that the program has.
func From[K, V any](rows iter.Seq2[K, V], keys *Coder[K], values *Coder[V]) *Node {
	n := &Node{kind: kindRows}
	var k, v []byte
	for key, value := range rows {
		var keyErr, valueErr error
		k, keyErr = keys.Append(k[:0], key)
		v, valueErr = values.Append(v[:0], value)
		if err := errors.Join(keyErr, valueErr, checkRow(len(k)+len(v))); err != nil {
			return Failed(fmt.Errorf("row %d: %w", n.count, err))
		}
		n.rows, n.count = appendRecord(n.rows, k, v), n.count+1
	}
	return n
}

// Apply returns what a function makes of the rows. param is nil if the function has none.
func (n *Node) Apply(f *Function, param *Param, try Try) *Node {
	next := n.with(kindApply, f)
	next.param, next.try = param, try
	if param != nil && param.Err != nil {
		next.err = cmp.Or(next.err, fmt.Errorf("parameter of %q: %w", f.name, param.Err))
	}
	if try != "" && f.whole {
		next.err = cmp.Or(next.err, mesh.Usage("function %q takes whole parts, so Try cannot tell at which row it fails; use Map or FlatMap", f.name))
	}
	return next
}

func (n *Node) with(kind kind, f *Function) *Node {
	next := newNode(kind, n)
	next.function, next.err = f, cmp.Or(next.err, f.family.Err())
	return next
}

// Reduce returns one row for each key. key is the shape of the keys.
func (n *Node) Reduce(f *Function, key uint64) *Node {
	next := n.with(kindReduce, f)
	next.key = key
	return next
}

// Fold returns one row for each part that has rows, with the sum of its values.
func (n *Node) Fold(f *Function) *Node { return n.with(kindFold, f) }

// Count returns one row for each part, whose value is the number of its rows as a uvarint.
func (n *Node) Count() *Node { return newNode(kindCount, n) }

// Group returns one row for each key, with a slice of its values. key is the shape of the keys.
func (n *Node) Group(key uint64) *Node {
	next := newNode(kindGroup, n)
	next.key = key
	return next
}

// Distinct returns each row once.
func (n *Node) Distinct() *Node { return newNode(kindDistinct, n) }

// Sort returns the rows in the order of their keys.
func (n *Node) Sort() *Node { return newNode(kindSort, n) }

// Union returns the rows of all nodes.
func Union(nodes ...*Node) *Node { return newNode(kindUnion, nodes...) }

// Join returns the pairs of rows with the same key. outer says for each side whether its rows without a match stay, and zero has the
// encoded zero values of both.
func Join(left, right *Node, outer [2]bool, zero [2][]byte) *Node {
	n := newNode(kindJoin, left, right)
	n.outer, n.zero = outer, zero
	return n
}

// Parts returns the same rows in so many parts.
func (n *Node) Parts(parts int) *Node {
	if parts < 1 || parts > MaxParts {
		return Failed(mesh.Usage("a dataset cannot have %d parts: ask for 1 to %d", parts, MaxParts))
	}
	switch {
	case n != nil && n.kind != kindApply && n.kind != kindKeep: // the operation itself makes the parts
	case n.isSorted():
		n = n.Sort()
	default:
		n = Union(n)
	}
	next := *n
	next.parts = parts
	return &next
}

// isSorted reports whether the rows come from a sort, and still have its keys.
func (n *Node) isSorted() bool {
	for n != nil && (n.kind == kindKeep || n.kind == kindApply && (n.function.keepsKeys || n.try == Bad)) {
		n = n.inputs[0]
	}
	return n != nil && n.kind == kindSort
}

// keep is the state of a kept dataset.
type keep struct {
	id uint64 // tells it from the other kept sets in a peer's cache

	mu      sync.Mutex
	dropped bool
	at      map[*Peer]*kept // by the peer that owns the blocks
}

// kept has the blocks of a dataset.
type kept struct {
	blocks *steps.Kept
	layout layout
}

// Keep returns the same rows. The first run that computes them keeps them for later ones.
func (n *Node) Keep() *Node {
	next := newNode(kindKeep, n)
	next.keep = &keep{id: rand.Uint64N(1<<52) + 1, at: make(map[*Peer]*kept)}
	return next
}

// Drop frees the rows of a node that Keep returned. Later runs compute them anew, and do not keep them.
func (n *Node) Drop() {
	if n == nil || n.keep == nil {
		return
	}
	n.keep.mu.Lock()
	all := n.keep.at
	n.keep.at, n.keep.dropped = nil, true
	n.keep.mu.Unlock()
	for _, k := range all {
		k.blocks.Drop()
	}
}

// state returns the blocks that a peer has kept, or nil. wanted is false after Drop.
func (k *keep) state(p *Peer) (blocks *kept, wanted bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.at[p], !k.dropped
}

// set takes the blocks of a run. It drops them if another run was faster, or if the set was dropped meanwhile.
func (k *keep) set(p *Peer, blocks *kept) {
	k.mu.Lock()
	taken := !k.dropped && k.at[p] == nil
	if taken {
		k.at[p] = blocks
	}
	k.mu.Unlock()
	if !taken {
		blocks.blocks.Drop()
	}
}

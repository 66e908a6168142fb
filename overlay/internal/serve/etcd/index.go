package etcd

import (
	"cmp"
	"slices"
	"strings"

	"github.com/chorus-net/chorus/store/mvcc"
)

// index finds the watches of a key: those of single keys in a map, and those of ranges in an interval tree. It has no lock of
// its own.
type index struct {
	keys  map[string]map[*watch]struct{}
	spans map[span]map[*watch]struct{}
	size  int // how many watches there are

	// Building the tree is costly, so new spans wait in fresh, which match scans. A span whose last watch has gone stays until
	// the next build.
	tree  []node
	fresh []node
	empty int // how many of the nodes in both have no watches
}

// maxLoose returns how many nodes may be fresh or empty before the tree is rebuilt. It is a small share of the tree, which
// keeps both match and the amortised rebuild cheap.
func (x *index) maxLoose() int { return 64 + len(x.tree)/16 }

// span is the range of keys [from, to). If it is open, it has no upper end.
type span struct {
	from, to string
	open     bool
}

func spanOf(key, end []byte) span {
	if len(end) == 1 && end[0] == 0 {
		return span{from: string(key), open: true}
	}
	return span{from: string(key), to: string(end)}
}

func (s *span) endsBefore(key string) bool { return !s.open && s.to <= key }

// node is a span in a balanced tree that is stored in a slice, sorted by first key, with each root in the middle of its
// subtree. last is the subtree's span with the highest end. search skips a subtree whose last ends before the key.
type node struct {
	span
	last    span
	watches map[*watch]struct{}
}

func (x *index) add(w *watch) {
	x.size++
	if len(w.end) == 0 {
		put(&x.keys, string(w.key), w)
		return
	}
	if s := spanOf(w.key, w.end); put(&x.spans, s, w) {
		x.fresh = append(x.fresh, node{span: s, watches: x.spans[s]})
		if len(x.fresh)+x.empty > x.maxLoose() {
			x.build()
		}
	}
}

func (x *index) remove(w *watch) {
	if len(w.end) == 0 {
		drop(x, x.keys, string(w.key), w)
	} else if drop(x, x.spans, spanOf(w.key, w.end), w) {
		x.empty++
	}
}

// put reports whether k is new.
func put[K comparable](in *map[K]map[*watch]struct{}, k K, w *watch) bool {
	if *in == nil {
		*in = map[K]map[*watch]struct{}{}
	}
	set, found := (*in)[k]
	if !found {
		set = map[*watch]struct{}{}
		(*in)[k] = set
	}
	set[w] = struct{}{}
	return !found
}

// drop reports whether k has no more watches.
func drop[K comparable](x *index, in map[K]map[*watch]struct{}, k K, w *watch) bool {
	set := in[k]
	if _, found := set[w]; !found {
		return false
	}
	x.size--
	if delete(set, w); len(set) > 0 {
		return false
	}
	delete(in, k)
	return true
}

// match calls fn for each watch that has a key.
func (x *index) match(key []byte, fn func(*watch)) {
	for w := range x.keys[string(key)] {
		fn(w)
	}
	search(x.tree, string(key), fn)
	for i := range x.fresh {
		if n := &x.fresh[i]; n.from <= string(key) && !n.endsBefore(string(key)) {
			for w := range n.watches {
				fn(w)
			}
		}
	}
}

// build makes the tree anew, of all spans that have watches.
func (x *index) build() {
	x.tree = slices.DeleteFunc(append(x.tree, x.fresh...), func(n node) bool { return len(n.watches) == 0 })
	x.fresh, x.empty = nil, 0
	slices.SortFunc(x.tree, func(a, b node) int {
		return cmp.Or(strings.Compare(a.from, b.from), strings.Compare(a.to, b.to))
	})
	extend(x.tree)
}

// extend sets node.last in all nodes of a subtree, and returns that of its root.
func extend(tree []node) span {
	if len(tree) == 0 {
		return span{}
	}
	root := &tree[len(tree)/2]
	root.last = root.span
	for _, side := range [2]span{extend(tree[:len(tree)/2]), extend(tree[len(tree)/2+1:])} {
		if side.open || !root.last.open && side.to > root.last.to {
			root.last = side
		}
	}
	return root.last
}

// search calls fn for the watches of all spans in a subtree that have the key.
func search(tree []node, key string, fn func(*watch)) {
	if len(tree) == 0 {
		return
	}
	root := &tree[len(tree)/2]
	if root.last.endsBefore(key) {
		return
	}
	search(tree[:len(tree)/2], key, fn)
	if root.from > key {
		return
	}
	if !root.endsBefore(key) {
		for w := range root.watches {
			fn(w)
		}
	}
	search(tree[len(tree)/2+1:], key, fn)
}

// matches holds the events for each watch.
type matches struct {
	watches []*watch // in the order in which they were met
	events  map[*watch][]*change
	size    int // about how much memory they take, in bytes
}

// matchAll returns the events for each watch, skipping revisions up to above.
func matchAll(x *index, events []mvcc.Event, above int64) matches {
	m := matches{events: map[*watch][]*change{}}
	for i := range events {
		e := &events[i]
		if e.KV.Mod <= above {
			continue
		}
		var c *change
		x.match(e.KV.Key, func(w *watch) {
			if e.KV.Mod < w.next || e.Deleted && w.noDelete || !e.Deleted && w.noPut {
				return
			}
			if c == nil {
				c = newChange(e)
				m.size += c.size
			}
			if _, met := m.events[w]; !met {
				m.watches = append(m.watches, w)
			}
			m.events[w] = append(m.events[w], c)
			m.size += 8
		})
	}
	return m
}
